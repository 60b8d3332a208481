"""A file or a text as people really save it gives the same result as a clean one, or a message with the cause."""

import shutil
import struct
import subprocess
import zipfile
import zlib
from contextlib import nullcontext
from pathlib import Path

import pytest
from click.testing import CliRunner
from pyinfra.api.exceptions import PyinfraError

from webha.cli.commands import cli
from webha.formats.archive_reader import iter_members
from webha.formats.wordpress_config import parse_config, parse_env
from webha.ground.render import render
from webha.secrets import credentials
from webha.settings import schema
from webha_node.backup.restic_errors import explain_restic_error

from .prepared import prepare
from .run.test_real_command_line import run_pyinfra

MARK = "\ufeff"


@pytest.mark.parametrize("name", ["drupal_admin_password", "status_page_password", "backup_second_password"])
def test_byte_order_mark_is_no_part_of_a_password_that_people_type(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_bytes(f"{MARK}pässword\r\n".encode())
    assert credentials.get_or_create_secret(name, tmp_path) == "pässword"


def test_backup_password_keeps_its_byte_order_mark_and_a_rejection_names_it(tmp_path: Path) -> None:
    (tmp_path / "backup_password").write_bytes(f"{MARK}password\r\n".encode())
    password = credentials.get_or_create_secret("backup_password", tmp_path)
    assert password == f"{MARK}password"
    assert "byte-order mark" in explain_restic_error("wrong password", "/srv", password)
    assert "byte-order mark" not in explain_restic_error("wrong password", "/srv", "password")


def test_secret_in_utf_16_is_refused_with_the_command_that_converts_it(tmp_path: Path) -> None:
    (tmp_path / "backup_s3_id").write_bytes("key\r\n".encode("utf-16"))
    with pytest.raises(ValueError, match=r"backup_s3_id, line 1: this is not UTF-8 text.*iconv"):
        credentials.get_or_create_secret("backup_s3_id", tmp_path)


@pytest.mark.parametrize(
    ("line", "value"),
    [
        ("AUTH_KEY='a#b' # from the old server", "a#b"),
        (f'{MARK}AUTH_KEY="a b"\r', "a b"),
        ("export AUTH_KEY=ab # a comment", "ab"),
        ("AUTH_KEY='${a}'", "${a}"),
        ('AUTH_KEY="${OTHER}"', None),
    ],
)
def test_salt_is_read_from_bedrocks_env_file(line: str, value: str | None) -> None:
    assert parse_env(f"{line}\n").constants["AUTH_KEY"] == value


@pytest.mark.parametrize("tag", ["<?php", "<?PHP", "<?", f"{MARK}<?php"])
def test_salt_is_read_from_wp_config_after_any_opening_tag(tag: str) -> None:
    assert parse_config(f"{tag}\r\ndefine('AUTH_KEY', 'a');").salts == {"AUTH_KEY": "a"}


@pytest.mark.parametrize(("text", "code_page"), [("фото.jpg", "cp866"), ("peña.jpg", "cp850")])
def test_name_in_a_zip_archive_is_taken_from_its_unicode_path_field(tmp_path: Path, text: str, code_page: str) -> None:
    stored, name = text.encode(code_page), text.encode()
    info = zipfile.ZipInfo("XXXX.jpg")
    info.extra = struct.pack("<HHBI", 0x7075, 5 + len(name), 1, zlib.crc32(stored)) + name
    with zipfile.ZipFile(path := tmp_path / "files.zip", "w") as archive:
        archive.writestr(info, "a photo")
    path.write_bytes(path.read_bytes().replace(b"XXXX.jpg", stored))
    assert [(member.name, read().read()) for member, read in iter_members(path)] == [(text, b"a photo")]


def test_check_does_not_take_an_archive_of_wp_content_for_a_plain_php_site(tmp_path: Path) -> None:
    with zipfile.ZipFile(path := tmp_path / "wp-content.zip", "w") as archive:
        for name in ("index.php", "plugins/own/own.php", "themes/own/style.css"):
            archive.writestr(f"wp-content/{name}", "<?php")
    result = CliRunner().invoke(cli, ["check", str(path)])
    assert result.exit_code == 3
    assert 'unpack it, and give that folder as site_source, with app = "wordpress"' in result.output


@pytest.mark.skipif(shutil.which("php") is None, reason="no PHP here")
@pytest.mark.parametrize(
    "expression", ["E_ALL & ~(E_NOTICE | E_DEPRECATED)", "(E_ERROR|E_WARNING) ^ 1", "E_ALL & ~8192", "~E_NOTICE"]
)
def test_php_evaluates_an_expression_in_php_settings(tmp_path: Path, expression: str) -> None:
    (tmp_path / "php.ini").write_text(render("apache/php.ini.j2", settings={"error_reporting": expression}))
    code = f"exit(error_reporting() === ({expression}) ? 0 : 1);"
    assert subprocess.run(["php", "-c", tmp_path / "php.ini", "-r", code], check=False).returncode == 0


@pytest.mark.skipif(shutil.which("php") is None, reason="no PHP here")
def test_php_reads_none_as_a_cookies_samesite_attribute(tmp_path: Path) -> None:
    (tmp_path / "php.ini").write_text(render("apache/php.ini.j2", settings={"session.cookie_samesite": "None"}))
    code = "echo ini_get('session.cookie_samesite');"
    assert subprocess.check_output(["php", "-c", tmp_path / "php.ini", "-r", code]) == b"None"


@pytest.mark.parametrize(
    ("name", "is_refused"),
    [("админ", True), ("josé", True), ("o'neil", True), ("a" * 61, True), ("Ana M.", False), ("a@example.org", False)],
)
def test_administrators_name_that_wordpress_would_change_is_refused(name: str, is_refused: bool) -> None:
    with pytest.raises(PyinfraError, match="site_admin is") if is_refused else nullcontext():
        assert prepare("tasks/drupal.py", app="wordpress", site_admin=name).operations


@pytest.mark.parametrize(
    ("address", "is_valid"),
    [("a;b@example.org", False), ("a,b@example.org", False), ("<a@example.org>", False), ("o'b+c@example.org", True)],
)
def test_mail_address_that_a_header_would_split_is_refused(address: str, is_valid: bool) -> None:
    assert schema.VALIDATORS["alert_mail"].fits(address) == is_valid


def test_import_names_a_missing_file_before_it_contacts_a_node(tmp_path: Path) -> None:
    assert CliRunner().invoke(cli, ["init", str(tmp_path)]).exit_code == 0
    hosts = [
        (f"n{number}", {"ssh_hostname": f"127.0.0.{number}", "ssh_port": 1, "address": f"10.0.0.{number}"})
        for number in (1, 2, 3)
    ]
    (tmp_path / "inventory.py").write_text(f"nodes = {hosts}\n")
    run = run_pyinfra(tmp_path, "inventory.py", "tasks/import_site.py", "--data", "files=no such.zip")
    assert "no such.zip: no such file or folder on this machine" in run.err
    assert "Connected" not in run.err
