"""The .htaccess files in a site's code and in its writable folders, as a real Apache applies them."""

import shutil
from types import SimpleNamespace

import pytest

from webha.apache.folder_guards import closes_folder
from webha.apache.manifest import STATUS_HTPASSWD_PATH
from webha.ground.render import render
from webha_node.site.apps import PHP, WORDPRESS
from webha_node.site.htaccess import adapt_top_level_file
from webha_node.site.skipped_sections import build_denials

from ..prepared import SECRETS
from .real_server import needs_apache, run_apache

pytestmark = needs_apache
UPLOADS = "wp-content/uploads"
PAGE = """<?php header('Cache-Control: max-age=60');
echo $_SERVER['REQUEST_URI'], ' ', $_SERVER['QUERY_STRING'], ' ', uniqid();"""
STANDARD_RULES = r"""# BEGIN WordPress
<IfModule mod_rewrite.c>
RewriteEngine On
RewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]
RewriteBase /
RewriteRule ^index\.php$ - [L]
RewriteCond %{REQUEST_FILENAME} !-f
RewriteCond %{REQUEST_FILENAME} !-d
RewriteRule . /index.php [L]
</IfModule>
# END WordPress
"""
CUSTOM_RULES = r"""Redirect 301 /old /new
RedirectMatch 301 ^/index\.php/(.*) /$1
Header set X-Team web
<FilesMatch "\.php$">
    SetHandler application/x-lsphp
</FilesMatch>
php_value auto_prepend_file none
RewriteEngine On
RewriteRule ^shop/(\d+)$ index.php?product=$1 [L]
RewriteRule ^wp-content/uploads/members/ index.php?download [L]
RewriteCond %{REMOTE_ADDR} =127.0.0.3
RewriteRule ^index\.php$ - [F]
"""
GUARDS = {
    "forbidden": "RewriteEngine On\nRewriteRule .* - [F]",
    "to PHP": "<IfModule mod_rewrite.c>\r\n  rewriterule ^(.*)$ /index.php?file=$1 [L]\r\n</IfModule>\r\n",
    "to a route": "RewriteRule ^(.*)$ /download/$1 [L]\n",
    "without a cookie": "RewriteCond %{HTTP_COOKIE} !logged_in\nRewriteRule . - [NC,R=403,L]\n",
    "either condition": "RewriteCond %{HTTPS} on [NC,OR]\nRewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . - [F]",
    "alternative after a comment": (
        "RewriteCond %{HTTPS} on [OR]\n# or\n\nRewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . - [F]"
    ),
    "any Accept header": "RewriteCond %{HTTP_ACCEPT} .*\nRewriteRule . - [F]",
    "negated variable": "SetEnvIf Remote_Addr . blocked\nAllow from env=!blocked\n",
    "after a harmless rule": "RewriteCond %{HTTP_ACCEPT} webp\nRewriteRule (.*) $1.webp\nRewriteRule . - [G]",
    "not only PHP": "RewriteRule \\.(php|pdf)$ - [F]\n",
    "continued": "RewriteRule .* - \\\n [F]\n",
    "redirect": "RedirectMatch 404 .*\n",
    "action": "Action guard /guard.php\nAddHandler guard .pdf\n",
    "variable": "SetEnvIf Remote_Addr . blocked\nDeny from env=blocked\n",
    "byte order mark": "\ufeffdeny from all\n",
    "misspelt": "Options -Indexes\nRequre all denied",
    "misspelt for a loaded module": "<IfModule mod_authz_core.c>\r\nRequre all denied\r\n</IfModule>\r\n",
    "misspelt without a module": "<IfModule !mod_php.c>\nDney from all\n</IfModule>\n",
    "misspelt after an absent module": "<IfModule a.c>\n</IfModule>\nDney from all\n<IfModule b.c>\n</IfModule>\n",
    "misspelt section": "<Filez *>\nRequire all denied\n</Filez>\n",
    "misplaced section": "<Directory />\nRequire all denied\n</Directory>\n",
    "no-break space": "\xa0Require all denied\n",
    "UTF-16": "\0".join("deny from all\n"),
}
HARMLESS = {
    "empty": "",
    "WebP": (
        "<IfModule mod_rewrite.c>\nRewriteEngine On\nRewriteCond %{QUERY_STRING} original$\nRewriteRule . - [L]\n"
        "RewriteCond %{HTTP_ACCEPT} image/webp\nRewriteCond %{DOCUMENT_ROOT}/$1.webp -f\n"
        "RewriteRule (.+)\\.jpg$ /wp-content/uploads-webpc/$1.jpg.webp [NC,T=image/webp,L]\n</IfModule>\n"
    ),
    "missing files": STANDARD_RULES,
    "no PHP": "RewriteCond %{REQUEST_URI} \\.php$\nRewriteRule .* - [F,L,NC]\nRewriteRule \\.(php|phtml)$ - [F]\n",
    "handlers": "SetHandler application/x-httpd-php\nAddHandler application/x-httpd-php .pdf\nphp_flag engine on\n",
    "other hosts": "php_value memory_limit 1G\nSecFilterEngine Off\n\n  suPHP_ConfigPath /home\r\n ",
    "absent modules": (
        "<IfModule LiteSpeed>\n<IfModule mod_rewrite.c>\nOwn on\n</IfModule>\nOwn off\n</IfModule>\n"
        "<IfModule !mod_authz_core.c>\nDney from all\n</IfModule>"
    ),
    "continued line": "AddType text/plain \\\r\n  .log\n",
    "comment": "# RewriteRule .* - [F]\n" * 2000,
}


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    rules = tmp_path_factory.mktemp("htaccess") / "rules.conf"
    rules.write_text(f"SetEnvIf Request_URI ^/{UPLOADS}/exempt/ WEBHA_KEEP_OPEN\n")
    settings = {"writable_folders": {"exports": "public"}, "apache_rules": str(rules)}
    with run_apache(app="wordpress", **settings) as server:
        server.publish("index.php", PAGE)
        yield server


@pytest.fixture(params=[CUSTOM_RULES, CUSTOM_RULES + STANDARD_RULES], ids=["own rules", "own and standard rules"])
def site(server, request):
    server.publish(".htaccess", adapt_top_level_file(request.param, "", WORDPRESS))
    yield server
    (server.root / ".htaccess").unlink()


def test_apache_applies_redirects_headers_and_rewrite_rules_from_the_top_level_htaccess(site):
    site.publish(f"{UPLOADS}/members/a.pdf", "secret")
    status, _, headers = site.ask("/old")
    assert (status, headers["Location"].endswith("/new")) == (301, True)
    assert site.ask("/shop/7")[1].startswith("/shop/7 product=7 ")
    assert site.ask(f"/{UPLOADS}/members/a.pdf")[1].split()[1] == "download"
    assert site.ask("/a/page")[2]["X-Team"] == "web"


@pytest.mark.parametrize("path", ["/", "/a/page", "/shop/8"])
def test_page_cache_works_with_a_custom_htaccess_and_obeys_its_rules(site, path):
    first, second = site.ask(path), site.ask(path)
    assert (first[0], first[1].split()[0], second[2]["X-Team"]) == (200, path, "web")
    assert first[1] == second[1]
    assert site.ask(path, source="127.0.0.3")[0] == 403


@pytest.mark.parametrize(
    "path", [".git/config", "dump.sql", "wp-config.php", "wp-content/plugins/a/a.php", f"{UPLOADS}/a.php"]
)
def test_custom_htaccess_rules_cannot_open_protected_files(site, path):
    site.publish("wp-content/plugins/a/.htaccess", "RewriteEngine Off\n<Files *>\nRequire all granted\n</Files>\n")
    site.publish(path, "content")
    assert site.ask(f"/{path}")[0] == 403


@pytest.mark.parametrize(
    ("rules", "closed"),
    [
        ("<Directory /home/me/www/paid/>\nRequire all denied\n</Directory>", ["paid/a.css", "paid/b c/a.pdf"]),
        ('<Directory "/var/www/paid/b c">\r\nDeny from all\r\n</Directory>', ["paid/b c/a.pdf"]),
        ("<Directory /srv/www/wp-content/*/paid>\nRequire valid-user\n</Directory>", [f"{UPLOADS}/paid/a.pdf"]),
        ("<Directory /srv/www>\n<Files *.css>\nRequire all denied\n</Files>\n</Directory>", ["paid/a.css"]),
        ("<Location /paid>\n<FilesMatch \\.pdf$>\nDeny from all\n</FilesMatch>\n</Location>", ["paid/b c/a.pdf"]),
        ('<LocationMatch "^/paid-(for|up)">\nRequire ip 192.0.2.1\n</LocationMatch>', ["paid-for.pdf"]),
        ('<DirectoryMatch "^/srv/www/paid/b.c/">\nRequire all denied\n</DirectoryMatch>', ["paid/b c/a.pdf"]),
        ('<Directory ~ "/uploads/paid">\nRequire all denied\n</Directory>', [f"{UPLOADS}/paid/a.pdf"]),
        ("<Directory />\nRequire all denied\n</Directory>\n<Location /paid>\nRequire all granted\n</Location>", []),
        ("<LocationMatch (paid>\nRequire all denied\n</LocationMatch>", []),
    ],
)
def test_denial_in_a_section_that_apache_skips_closes_its_files_but_not_the_site(server, rules, closed):
    paths = ["paid/a.css", "paid/b c/a.pdf", "paid-for.pdf", f"{UPLOADS}/paid/a.pdf"]
    for path in paths:
        server.publish(path, "content")
    text = f"{STANDARD_RULES}{rules}{build_denials(rules, ['paid', 'wp-content'])}"
    server.publish(".htaccess", adapt_top_level_file(text, "", WORDPRESS))
    statuses = {path: server.ask(f"//./{path}".replace(" ", "%20"))[0] for path in ("", *paths)}
    (server.root / ".htaccess").unlink()
    assert statuses == dict.fromkeys(("", *paths), 200) | dict.fromkeys(closed, 403)


def test_apache_applies_the_htaccess_rules_in_a_wordpress_plugin_folder(server):
    server.publish("wp-content/plugins/b/.htaccess", "RewriteEngine On\nRewriteRule \\.log$ - [F]\n")
    for name in ("a.log", "a.css"):
        server.publish(f"wp-content/plugins/b/{name}", "content")
    assert [server.ask(f"/wp-content/plugins/b/{name}")[0] for name in ("a.log", "a.css")] == [403, 200]


@pytest.mark.parametrize("name", [*GUARDS, *HARMLESS])
def test_upload_folder_returns_403_if_its_htaccess_has_an_unsupported_rule_meant_to_block_access(server, name):
    text, folder = (GUARDS | HARMLESS)[name], f"{UPLOADS}/guarded"
    server.publish(f"{folder}/.htaccess", text)
    for path in (f"{folder}/a.pdf", f"{folder}/deep/er/a b.pdf", f"{UPLOADS}/beside.pdf"):
        server.publish(path, "<?php echo 6 * 7;")
    responses = [server.ask(path)[:2] for path in (f"/{folder}/a.pdf", f"//{folder}/./deep/%65r/a%20b.pdf")]
    if name in GUARDS:
        assert [status for status, _ in responses] == [403, 403]
    else:
        assert responses == [(200, "<?php echo 6 * 7;")] * 2
    assert server.ask(f"/{UPLOADS}/beside.pdf")[0] == 200
    assert closes_folder(text.encode()) == (name in GUARDS), "the status agrees with Apache"


@pytest.mark.parametrize("folder", [f"{UPLOADS}/arguments", "wp-content/plugins/arguments"])
@pytest.mark.parametrize("rule", ["Deny form all", "Require al denied"])
def test_access_rule_with_misspelt_arguments_fails_as_on_a_single_server(server, folder, rule):
    server.publish(f"{folder}/.htaccess", rule)
    server.publish(f"{folder}/a.pdf", "secret")
    assert server.ask(f"/{folder}/a.pdf")[0] == 500


def test_upload_folder_blocked_by_htaccess_does_not_serve_its_index_page(server):
    server.publish(f"{UPLOADS}/listing/.htaccess", GUARDS["forbidden"])
    server.publish(f"{UPLOADS}/listing/index.html", "secret")
    assert "secret" not in server.ask(f"/{UPLOADS}/listing/")[1]


def test_upload_folder_explicitly_kept_open_is_served_even_though_its_htaccess_blocks_access(server):
    server.publish(f"{UPLOADS}/exempt/.htaccess", GUARDS["forbidden"])
    server.publish(f"{UPLOADS}/exempt/a.pdf", "content")
    assert server.ask(f"/{UPLOADS}/exempt/a.pdf")[0] == 200


@pytest.mark.parametrize(
    "folder", [UPLOADS, "wp-content/cache", "exports", ".webha-site/uploads", ".webha-state/temporary"]
)
def test_php_is_never_executed_in_a_writable_folder(server, folder):
    rules = (
        "RewriteEngine On\nRewriteCond %{HTTP_ACCEPT} webp\nRewriteRule a.jpg - [H=application/x-httpd-php]\n"
        "AddType application/x-httpd-php .jpg\n"
        "<If true>\nRequire all granted\nSetHandler application/x-httpd-php\n</If>\n"
    )
    server.publish(f"{folder}/run/.htaccess", rules)
    for name in ("a.php", "a.jpg", "a.php.jpg", "a.sql"):
        server.publish(f"{folder}/run/{name}", "<?php echo 6 * 7;")
        status, body, _ = server.ask(f"/{folder}/run/{name}", Accept="webp")
        assert body != "42"
        assert status == (200 if name == "a.jpg" and folder[0] != "." else 403)
    shutil.rmtree(server.root / folder / "run")


@pytest.mark.parametrize("path", ["wp-content/updraft/backup-db.gz", "wp-content/wflogs/geoip.mmdb"])
def test_wordpress_backup_and_private_plugin_folders_are_never_served(server, path):
    server.publish(path, "content")
    assert server.ask(f"/{path}")[0] == 403


def test_wordpress_core_scripts_in_subfolders_are_executed(server):
    server.publish("wp-includes/js/tinymce/wp-tinymce.php", "<?php echo 6 * 7;")
    assert server.ask("/wp-includes/js/tinymce/wp-tinymce.php")[:2] == (200, "42")


@pytest.mark.parametrize("rules", ["", CUSTOM_RULES + STANDARD_RULES], ids=["standard rules", "own rules"])
def test_webp_version_of_an_image_is_served_unless_the_original_is_denied(server, rules):
    server.publish("wp-content/plugins/webp-converter-for-media/readme.txt", "")
    server.publish(f"{UPLOADS}/denied/.htaccess", "deny from all")
    server.publish(f"{UPLOADS}/.htaccess", f"RewriteOptions Inherit\n{HARMLESS['WebP']}")
    server.publish(".htaccess", adapt_top_level_file(rules, "", WORDPRESS) or "")
    for name in ("a ñ.png", "denied/a.png"):
        server.publish(f"{UPLOADS}/{name}", "original")
        server.publish(f"wp-content/uploads-webpc/uploads/{name}.webp", "converted")
    _, body, headers = server.ask(f"/{UPLOADS}/a%20%C3%B1.png", Accept="image/avif,image/webp")
    assert (body, headers["Vary"]) == ("converted", "Accept")
    assert server.ask(f"/{UPLOADS}/a%20%C3%B1.png")[1] == "original"
    assert server.ask(f"/{UPLOADS}/denied/a.png", Accept="image/webp")[0] == 403
    (server.root / UPLOADS / ".htaccess").unlink()
    (server.root / ".htaccess").unlink()


def test_deny_rule_in_the_top_level_htaccess_also_blocks_an_upload_folder_that_inherits_its_rules(server):
    server.publish(".htaccess", "RewriteEngine On\nRewriteCond %{REQUEST_URI} /inheriting/\nRewriteRule ^ - [F]\n")
    server.publish(f"{UPLOADS}/inheriting/.htaccess", f"RewriteOptions Inherit\n{HARMLESS['WebP']}")
    server.publish(f"{UPLOADS}/inheriting/a.pdf", "secret")
    status = server.ask(f"/{UPLOADS}/inheriting/a.pdf")[0]
    (server.root / ".htaccess").unlink()
    assert status == 403


def test_path_info_does_not_bypass_an_upload_folders_blocking_htaccess(server):
    server.publish(".htaccess", "AcceptPathInfo On")
    server.publish(f"{UPLOADS}/path/.htaccess", GUARDS["forbidden"])
    server.publish(f"{UPLOADS}/path/a.pdf", "secret")
    body = server.ask(f"/{UPLOADS}/path/a.pdf/b")[1]
    (server.root / ".htaccess").unlink()
    assert body != "secret"


@pytest.fixture(scope="module")
def php_server():
    with run_apache(app="php") as server:
        for name in ("index.php", "report.php", "admin/report.php", "sub/index.php"):
            server.publish(name, f"{PAGE} echo ' {name} ', $_SERVER['REDIRECT_URL'] ?? '';")
        yield server


def publish_rules(server, rules):
    server.publish(".htaccess", adapt_top_level_file(f"RewriteEngine On\n{rules}\n", "", PHP))


def test_rewrite_rule_without_the_last_flag_does_not_bypass_the_access_rules_of_its_target(php_server):
    php_server.publish("admin/.htaccess", "Require all denied\n")
    publish_rules(php_server, "RewriteRule ^closed$ admin/report.php\nRewriteRule ^open$ report.php")
    assert php_server.ask("/closed")[0] == 403
    assert php_server.ask("/open")[1] == php_server.ask("/open")[1], "an open page is still cached"


def test_subfolder_that_inherits_rewrite_rules_runs_its_own_script(php_server):
    php_server.publish("sub/.htaccess", "RewriteEngine On\nRewriteOptions Inherit\n")
    publish_rules(php_server, "RewriteRule ^old$ /new [R]")
    assert " sub/index.php " in php_server.ask("/sub/")[1]


def test_trailing_slash_redirect_does_not_send_visitors_to_the_page_caches_url(php_server):
    publish_rules(php_server, "RedirectMatch 301 ^/([^.]*[^/.])$ /$1/\nRewriteRule ^about/$ index.php [L]")
    assert [php_server.ask(path)[0] for path in ("/", "/about/", "/about")] == [200, 200, 301]


def test_php_sees_the_same_redirect_url_with_and_without_the_page_cache(php_server):
    publish_rules(php_server, "RewriteRule ^contact$ index.php [L]")
    pages = [php_server.ask("/contact", **headers)[1] for headers in ({}, {"Cookie": "session=1"})]
    assert [page.split()[-1] for page in pages] == ["/contact", "/contact"]


@pytest.mark.parametrize(
    "htaccess",
    [
        '<If "false">\nRequire all denied\n</If>\n<Else>\nRequire all granted\n</Else>\n',
        "<If true>\nAllow from all\nSatisfy Any\n</If>\n",
        *("<If true>\n" * depth + "Require all granted\n" + "</If>\n" * depth for depth in (2, 5)),
    ],
    ids=["else", "satisfy any", "two levels", "five levels"],
)
def test_conditional_grant_in_a_htaccess_does_not_lift_the_staging_password(tmp_path, htaccess):
    rules = tmp_path / "staging.conf"
    rules.write_text(render("apache/staging.part", site=SimpleNamespace(staging_users=STATUS_HTPASSWD_PATH)))
    with run_apache(app="php", apache_rules=str(rules)) as server:
        server.publish(".htaccess", htaccess)
        assert server.ask("/")[0] == 401
        assert server.ask("/", password=SECRETS["WEBHA_STATUS_PAGE_PASSWORD"])[0] == 200
