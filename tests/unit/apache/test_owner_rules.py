"""The owner's access rules do not lift the built-in denials, as a real Apache evaluates them."""

from contextlib import contextmanager
from pathlib import Path

import pytest

from webha.apache.owner_rules import add_auth_merging
from webha_node.site.apps import APPS
from webha_node.site.webroot import get_document_root

from ..prepared import SECRETS
from .real_server import STATUS_HTPASSWD_PATH, needs_apache, run_apache

PASSWORD = SECRETS["WEBHA_STATUS_PAGE_PASSWORD"]
LOGIN = f'AuthType Basic\nAuthName "Staff"\nAuthUserFile {STATUS_HTPASSWD_PATH}\nRequire valid-user\n'
TOOLS = '<LocationMatch "^/tools/[^/]+\\.php$">\nRequire all granted\n</LocationMatch>\n'
ALWAYS_DENIED = {
    "drupal": ("sites/default/files/private/a.txt", "sites/default/files/a.php", "composer.json", ".git/config"),
    "wordpress": ("wp-content/uploads/a.php", "wp-config.php", "vendor/a.txt"),
    "bedrock": ("app/uploads/a.php", "wp-config.php", ".webha-site/.env"),
    "php": ("files/a.php", "webha.php", "dump.sql"),
}
GENERAL_RULES = {
    "location": '<Location "/">\nRequire all granted\n</Location>\n',
    "password": f'<Location "/">\n{LOGIN}</Location>\n',
    "nested": (
        "<location />\n<IfModule authz_core_module>\n<RequireAny>\nrequire \\\n local\n</RequireAny>\n</IfModule>\n"
        "</location>\n"
    ),
    "pattern": '<LocationMatch "^/(?!health)">\nRequire local\n</LocationMatch>\n',
    "files": '<FilesMatch ".*">\nRequire local\n</FilesMatch>\n',
    "directory": '<DirectoryMatch "^/">\nRequire local\n</DirectoryMatch>\n',
    "condition": "<If \"-R '127.0.0.0/8'\">\nRequire all granted\n</If>\n",
    "uploads": '<Location "/sites/default/files">\nRequire local\n</Location>\n',
}


@contextmanager
def serve_site(tmp_path, rules, app="drupal"):
    """Yield a function that creates a file below the DocumentRoot and returns the status of a request for it."""
    (tmp_path / "site.conf").write_text(rules)
    with run_apache(apache_rules=str(tmp_path / "site.conf"), app=app) as server:
        root = Path(f"{server.folder}{get_document_root()}")
        closed = root / APPS[app].uploads_url / "closed"
        closed.mkdir(parents=True)
        (closed / ".htaccess").write_text("Require all denied\n")

        def get_status(path, password=PASSWORD):
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).write_text("content")
            return server.ask(f"/{path}", password=password)[0]

        yield get_status


@needs_apache
@pytest.mark.parametrize("rules", GENERAL_RULES.values(), ids=GENERAL_RULES)
def test_site_wide_custom_access_rule_does_not_open_protected_files(tmp_path, rules):
    denied = (*ALWAYS_DENIED["drupal"], "sites/default/files/closed/a.txt", "modules/own/a.php", "tools/a.php")
    with serve_site(tmp_path, rules) as get_status:
        assert {path: get_status(path) for path in denied} == dict.fromkeys(denied, 403)
        assert get_status("sites/default/files/a.jpg") == 200


@needs_apache
@pytest.mark.parametrize("app", APPS)
def test_private_files_stay_denied_even_if_custom_apache_rules_set_authmerging_off(tmp_path, app):
    with serve_site(tmp_path, '<Location "/">\nAuthMerging Off\nRequire all granted\n</Location>\n', app) as get_status:
        assert {path: get_status(path) for path in ALWAYS_DENIED[app]} == dict.fromkeys(ALWAYS_DENIED[app], 403)
        assert get_status(f"{APPS[app].uploads_url}/a.jpg") == 200


@needs_apache
def test_custom_apache_rules_can_require_a_password_exempt_one_path_and_allow_php_in_one_folder(tmp_path):
    rules = f'{TOOLS}<Location "/">\n{LOGIN}</Location>\n<Location "/public">\nRequire all granted\n</Location>\n'
    with serve_site(tmp_path, rules) as get_status:
        for path in ("tools/a.php", "robots.txt"):
            assert (get_status(path), get_status(path, password="")) == (200, 401)
        assert get_status("public/a.txt", password="") == 200
        assert get_status("modules/own/a.php") == 403


@needs_apache
@pytest.mark.parametrize(
    "section",
    [
        "Files tool.php",
        'FilesMatch "^tool"',
        'DirectoryMatch "/modules/own"',
        'Directory "/*/*/*/*/*/*/*/modules/own"',
        "Location /modules",
    ],
)
@pytest.mark.parametrize("password", ["", f'<Location "/">\n{LOGIN}</Location>\n'], ids=["alone", "with a password"])
def test_php_file_denied_by_custom_apache_rules_stays_denied_with_or_without_a_site_password(
    tmp_path, section, password
):
    with serve_site(tmp_path, f"<{section}>\nRequire all denied\n</{section.split()[0]}>\n{password}") as get_status:
        assert get_status("modules/own/tool.php") == 403


@pytest.mark.parametrize(
    "rules",
    [
        '<Location "/">\nHeader set X-Team web\n# Require local\n</Location>',
        "</Location>\n<Location\nRequire local",
    ],
)
def test_authmerging_is_not_added_to_custom_apache_rules_without_a_complete_require_section(rules):
    assert add_auth_merging(rules, "/www", "files") == rules
