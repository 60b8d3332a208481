"""Files that people leave among a site's code are not served, with a real Apache."""

from pathlib import Path
from urllib.parse import quote

import pytest

from webha_node.site import php_sources

from .real_server import needs_apache, run_apache

pytestmark = needs_apache
SECRETS = (
    *("wp-config.php.old", "wp-config.php_bak", "wp-config.php.txt", "wp-config.php-2026", "wp-config.php (1)"),
    *("wp-config.bak", "wp-config.txt", "WP-CONFIG copy.txt", "old-wp-config.txt", "settings.php.2026-01-01"),
    *("db.sql.tar.gz", "db.SQL", "db.sql.bak", "db.sql_2026", "db.mysql.gz", "site.wpress"),
    *("debug.log", "debug.log.1", "debug.log.2.gz", "error_log", "php_errorlog", "error_log-20260101", "a.log.txt"),
)
CODE_SECRETS = (
    *("backup.zip", "site.TAR.GZ", "site.tgz", "site.7z.001", "site.rar", "backup.gz"),
    *("config.json.bak", "index.html~", "database.sqlite", "production.env", "php.ini", "index.php5"),
)
PUBLIC = (
    "app.js.gz",
    "sitemap.xml.gz",
    "prism.php.min.js",
    "logo-old.png",
    "blog.html",
    "changelog.txt",
    "app.dist.js",
    "photo-copy.jpg",
    "icon-save-button.svg",
    "terms-original.html",
)


@pytest.fixture(scope="module")
def server():
    with run_apache(app="wordpress", site_downloads=["/downloads/*.zip", "a #1+.tgz"]) as server:
        yield server


def fetch_file(server, path, text="content"):
    server.publish(path, text)
    return server.ask(f"/{quote(path)}")[0]


@pytest.mark.parametrize("folder", ["", "wp-content/", "wp-content/uploads/2026/"])
def test_settings_copies_dumps_and_logs_are_denied_in_every_folder(server, folder):
    assert [name for name in SECRETS if fetch_file(server, f"{folder}{name}") != 403] == []


@pytest.mark.parametrize("folder", ["", "wp-content/themes/own/"])
def test_archives_and_backup_copies_in_the_code_are_denied(server, folder):
    assert [name for name in CODE_SECRETS if fetch_file(server, f"{folder}{name}") != 403] == []


def test_assets_with_similar_names_are_served(server):
    assert [name for name in PUBLIC if fetch_file(server, name) != 200] == []


def test_archives_among_the_uploads_and_those_that_the_owner_lists_are_served(server):
    paths = ("wp-content/uploads/2026/press-kit.zip", "downloads/app.zip", "a #1+.tgz", "downloads/old/app.zip")
    assert [fetch_file(server, path) for path in paths] == [200, 200, 200, 403]


@pytest.mark.parametrize("path", ["/export.zip", "/error_log/", "/why-wp-config-matters/", "/report.log"])
def test_url_of_the_application_that_looks_like_a_secret_file_still_works(server, path):
    (server.root / path.strip("/")).unlink(missing_ok=True)
    assert server.ask(path)[:2] == (200, "the site")


@pytest.mark.parametrize(
    "rules",
    [
        "AddHandler application/x-httpd-ea-php74 .php .html",
        '\ufeffaddtype "application/x-httpd-php" HTML\r\n',
        '<FilesMatch "\\.html?$">\nSetHandler "proxy:unix:/run/php.sock|fcgi://localhost"\n</FilesMatch>',
        "<Files *.html>\nForceType application/x-httpd-php\n</Files>",
    ],
)
def test_page_that_the_old_host_ran_as_php_is_denied(server, rules):
    server.publish("old/.htaccess", rules)
    files = {"old/sub/index.html": "<?php $password = 1;", "old/plain.html": "<p>", "other/code.html": "<?php sample"}
    for path, text in files.items():
        server.publish(path, text)
    sources = [str(path.relative_to(server.root)) for path in php_sources.find_sources(Path(server.root))]
    assert sources == ["old/sub/index.html"]
    server.publish(f"{php_sources.LINK_NAME}/{sources[0]}", "")
    server.publish("old/.htaccess", "")
    assert [server.ask(f"/{path}")[0] for path in files] == [403, 200, 200]
    assert [path for path in ("/old/sub/", "/old//sub/index.html/a") if "$password" in server.ask(path)[1]] == []


def test_cgi_scripts_count_as_sources(tmp_path):
    (tmp_path / "cgi-bin").mkdir()
    (tmp_path / ".htaccess").write_text("AddHandler cgi-script .pl")
    for name in ("form.pl", "cgi-bin/counter", "install.sh"):
        (tmp_path / name).write_text("#!/usr/bin/perl")
    assert sorted(php_sources.find_sources(tmp_path)) == [tmp_path / "cgi-bin/counter", tmp_path / "form.pl"]


def test_files_count_as_unprotected_if_apache_would_skip_the_rule_that_denies_them(tmp_path):
    rules = {
        "bom": "Require all denied\r\n".encode("utf-8-sig"),
        "wide": "deny from all".encode("utf-16"),
        "comment": "# private\ndeny from all".encode("utf-8-sig"),
        "plain": b"deny from all",
    }
    for folder, content in rules.items():
        (tmp_path / folder / "below").mkdir(parents=True)
        (tmp_path / folder / ".htaccess").write_bytes(content)
        (tmp_path / folder / "below/list.txt").touch()
    (tmp_path / "volume-link").symlink_to("bom")
    found = {path for path in php_sources.find_sources(tmp_path) if path.name == "list.txt"}
    assert found == {tmp_path / "bom/below/list.txt", tmp_path / "wide/below/list.txt"}


@pytest.mark.parametrize(
    ("rules", "closed"),
    [
        ("Requre all denied", ["a.css", "a.txt"]),
        ("<Files *.txt>\nDney from all\n</Files>", ["a.txt"]),
        ("<Files *.txt>\n\xa0\xa0Require all denied\n</Files>", ["a.txt"]),
        ("<Location />\nRequire all denied\n</Location>", ["a.css", "a.txt"]),
        ("Denyfrom all", ["a.css", "a.txt"]),
        ("Requre all granted\nHaeder set A b\nphp_flag engine off", []),
        ("<IfModule !mod_authz_core.c>\nDney from all\n</IfModule>", []),
    ],
)
def test_existing_release_closes_only_the_files_that_a_misspelt_rule_was_meant_to_protect(tmp_path, rules, closed):
    (tmp_path / "paid").mkdir()
    for name, text in ((".htaccess", rules), ("a.txt", ""), ("a.css", "")):
        (tmp_path / "paid" / name).write_text(text)
    assert sorted({path.name for path in php_sources.find_sources(tmp_path)} - {".htaccess"}) == closed
