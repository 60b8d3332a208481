"""A stand-in for WordPress. It has its layout, logs in as its settings file says, and has its maintenance mode."""

import io
import re
import secrets
import tarfile
from pathlib import Path
from typing import Any

import pytest

from tests.sequence.model import Content, Release, Tables
from webha.site.settings_files import render_site_settings
from webha_node.site import webroot
from webha_node.site.application import Application
from webha_node.site.apps import WORDPRESS
from webha_node.site.model import Site
from webha_node.site_copy import data
from webha_node.sql.database import run_sql
from webha_node.system import commands, sql
from webha_node.system.refusal import ChangeError

KEY_FILE = "wp-config.local.php"
# Prints the name of each of the model's tables, and each row after the name of its table.
TABLES_QUERY = """
    SELECT GROUP_CONCAT('SELECT ', QUOTE(table_name), ', "" UNION ALL SELECT ', QUOTE(table_name), ', value FROM ',
        table_name SEPARATOR ' UNION ALL ') INTO @query
    FROM information_schema.tables WHERE table_schema=DATABASE() AND table_name LIKE 'sequence%';
    EXECUTE IMMEDIATE COALESCE(@query, 'DO 0')"""
_CLOSED_QUERY = "SELECT COUNT(*) FROM wp_options WHERE option_name='webha_closed'"
_UPDATE_STATEMENTS = {
    "close": "REPLACE INTO wp_options VALUES ('webha_closed')",
    "open": "DELETE FROM wp_options WHERE option_name='webha_closed'",
}


def stub_php(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make the node programs use this module instead of the update script, the front page and wp-cli."""
    monkeypatch.setattr(Application, "_run_update_script", _run_update_script)
    monkeypatch.setattr(Application, "wait_for_front_page", _check_front_page)
    monkeypatch.setattr(data, "_rewrite_wordpress_urls", lambda *_arguments: None)


def pack_release(release: Release) -> bytes:
    files = {"index.php": release.version, ".env": release.env, WORDPRESS.sign: "<?php $wp_version = '6.8';"}
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w:gz") as tar:
        for name, text in files.items():
            member = tarfile.TarInfo(f"site/{name}")
            member.size = len(text)
            tar.addfile(member, io.BytesIO(text.encode()))
    return archive.getvalue()


def install(site: Site) -> None:
    """Create the database, its account, the uploads folder and the managed settings file."""
    run_sql(
        f"CREATE OR REPLACE DATABASE {site.database} CHARACTER SET utf8mb4; USE {site.database}; "
        "CREATE TABLE wp_options (option_name VARCHAR(64) PRIMARY KEY); "
        f"CREATE OR REPLACE USER {site.user}@localhost; GRANT ALL ON {site.database}.* TO {site.user}@localhost"
    )
    Path(site.root, WORDPRESS.uploads).mkdir()
    change_password(site)


def change_password(site: Site) -> None:
    password = secrets.token_hex(16)
    run_sql(f"ALTER USER {site.user}@localhost IDENTIFIED BY '{password}'")
    variables = {"database": site.database, "user": site.user, "password": password, "hash_salt": site.name}
    variables |= {"server_name": site.hosts, "trusted_hosts": [], "certified": False, "floating_ip_file": None}
    settings = render_site_settings(WORDPRESS, site.root, variables)
    Path(settings.path).write_text(settings.content)


def run_query(site: Site, statements: str) -> str:
    """Log in as the served settings file says, and run SQL statements. Raises ChangeError."""
    login = dict(re.findall(r"'DB_(\w+)' => '(\w+)'", _read_settings(site)))
    command = (*sql.build_client_command(login["USER"]), login["NAME"], "-e", statements)
    result = commands.run(*command, seconds=None, env={"MYSQL_PWD": login["PASSWORD"]})
    if result.returncode:
        raise ChangeError(f"the site {site.name} answers 500: {result.stderr}")
    return result.stdout


def build_insert(table: str, row: str) -> str:
    return (
        f"CREATE TABLE IF NOT EXISTS sequence_{table} (value VARCHAR(64) PRIMARY KEY); "
        f"INSERT INTO sequence_{table} VALUES ('{row}')"
    )


def parse_tables(output: str) -> Tables:
    """Parse the output of TABLES_QUERY."""
    tables: Tables = {}
    for line in sorted(output.splitlines()):
        table, row = line.removeprefix("sequence_").split("\t")
        tables.setdefault(table, []).extend([row] if row else [])
    return tables


def get_uploads_folder(site: Site) -> Path:
    return webroot.get_document_root(site.root) / WORDPRESS.uploads_url


def render_page(site: Site) -> Content | None:
    """Return what the web server's document root leads to, or None for a 503. Raises ChangeError."""
    marker = Path(re.findall(r"filesize\('([^']+)'\)", _read_settings(site))[0])
    if marker.exists() and marker.stat().st_size:
        return None
    closed, _, rows = run_query(site, f"{_CLOSED_QUERY}; {TABLES_QUERY}").partition("\n")
    if closed == "1":
        return None
    root, uploads = webroot.get_document_root(site.root), get_uploads_folder(site)
    files = {str(path.relative_to(uploads)): path.read_text() for path in uploads.rglob("*") if path.is_file()}
    release = Release((root / "index.php").read_text(), (root / ".env").read_text())
    return Content(parse_tables(rows), files, release, (root / KEY_FILE).read_text())


def _read_settings(site: Site) -> str:
    return (webroot.get_document_root(site.root) / "wp-config.php").read_text()


def _run_update_script(application: Application, _release: str, action: str) -> dict[str, Any]:
    closed = run_query(application.site, f"{_CLOSED_QUERY}; {_UPDATE_STATEMENTS.get(action, '')}")
    return {"updates": [], "post": [], "wrong": [], "closed": closed.strip() == "1"}


def _check_front_page(application: Application, closed: bool) -> None:
    if render_page(application.site) is None and not closed:
        raise ChangeError("the site's front page on this node answers 503")
