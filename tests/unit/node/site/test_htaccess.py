"""Which lines of an owner's .htaccess files have no effect here."""

import pytest

from webha_node.site.apps import DRUPAL, PHP, WORDPRESS
from webha_node.site.htaccess import DRUPAL_TEMPLATE, find_ignored_directives

SCAFFOLD = """# Apache/PHP/Drupal settings:
<FilesMatch "\\.(engine|inc)$">
  Require all denied
</FilesMatch>
<IfModule mod_rewrite.c>
  RewriteEngine on
  RewriteRule ^ index.php [L]
  RewriteRule "/\\.|^\\.(?!well-known/)" - [F]
</IfModule>
"""
PASSWORD_PROTECTED = (
    "AuthType Basic\nAuthName x\nAuthUserFile /etc/x\n<Limit GET>\nRequire valid-user\n</Limit>\nOptions -Indexes\n"
)


@pytest.mark.parametrize(
    ("app", "files", "expected"),
    [
        (DRUPAL, {".htaccess": SCAFFOLD, DRUPAL_TEMPLATE: SCAFFOLD}, []),
        (DRUPAL, {"staff/.htaccess": PASSWORD_PROTECTED, "staff/a/.htaccess": "order deny,allow\nDeny from all"}, []),
        (DRUPAL, {"core/.htaccess": "Redirect /a /b", "modules/x/.htaccess": "Header set A b"}, []),
        (
            DRUPAL,
            {".htaccess": f"{SCAFFOLD}\nRedirect 301 /old /new\n", DRUPAL_TEMPLATE: SCAFFOLD},
            [".htaccess (Redirect)"],
        ),
        # The top-level file is not read, so its access rules are reported too.
        (DRUPAL, {".htaccess": SCAFFOLD + PASSWORD_PROTECTED, DRUPAL_TEMPLATE: SCAFFOLD}, [(
".htaccess (AuthType, AuthName, AuthUserFile, Require)"
)]),
        (
            DRUPAL,
            {"old/.htaccess": "RewriteEngine on\nRewriteRule ^(.*)$ https://x/$1 [R]\n#Header x\nphp_value a \\\n 1\n"},
            ["old/.htaccess (RewriteRule, php_value)"],
        ),
        (WORDPRESS, {".htaccess": "# BEGIN WordPress\nRewriteRule . /x [L]\n# END WordPress\n"}, []),
        (
            PHP,
            {".htaccess": "RewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule ^ index.php [QSA,L]\nHeader set A b"},
            [".htaccess (Header)"],
        ),
    ],
)  # fmt: skip
def test_htaccess_scan_lists_the_directives_that_the_clusters_apache_would_ignore(app, files, expected, tmp_path):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    assert find_ignored_directives(tmp_path, app) == expected
