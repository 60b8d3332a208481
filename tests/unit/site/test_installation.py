import hashlib
import io
import json
import os
import re
from dataclasses import replace
from pathlib import Path

import pytest
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import OperationError

from tests.unit.site.source.test_archive import write_release
from webha.galera.facts import Galera
from webha.machine.facts import Directories, Files, FileState
from webha.machine.operations import File
from webha.reset import operations as reset
from webha.site import installation as drupal
from webha.site.facts import SiteInstallation
from webha.site.source import download
from webha.site.source.archive import Release, ReleaseError
from webha_node.site.replacement import Replacement
from webha_node.system.sql import hash_native_password

from ..galera.test_galera import BARE, stopped, synced
from ..stubs import NAMES, execute, execute_operation, fake_program
from .test_drupal import build_site_state
from .test_release_decisions import SITE

PASSWORD = "hunter2-very-secret"
SITE_ARGUMENTS = {"root": "/srv/www", "database": "drupal", "user": "drupal"}
HASH = hash_native_password(PASSWORD)
WITH_ACCOUNT = build_site_state(password_hash=HASH)
MARKER = {"/srv/www/.webha-state/replacing": FileState("644", "root:root", "")}


def ensure_database(site_state, **kwargs):
    return execute_operation(
        drupal.database, facts={SiteInstallation: site_state}, password=PASSWORD, **SITE_ARGUMENTS | kwargs
    )


def test_deploy_leaves_an_existing_site_database_and_its_account_unchanged():
    assert ensure_database(WITH_ACCOUNT).idle


@pytest.mark.parametrize(
    ("changes", "statement"),
    [
        ({"database": False}, "CREATE DATABASE `drupal`"),
        ({"password_hash": None}, f"CREATE USER 'drupal'@localhost IDENTIFIED BY PASSWORD '{HASH}'"),
        (
            {"password_hash": "*00"},
            (
                "ALTER USER 'drupal'@localhost IDENTIFIED VIA mysql_native_password USING '*00' OR "
                f"mysql_native_password USING '{HASH}'"
            ),
        ),
        ({"privileges": False}, "GRANT ALL PRIVILEGES ON `drupal`.* TO 'drupal'@localhost"),
    ],
)
def test_database_setup_runs_only_the_sql_still_needed_and_keeps_passwords_off_the_command_line(changes, statement):
    outcome = ensure_database(replace(WITH_ACCOUNT, **changes))
    assert outcome.stdin.startswith(statement)
    assert outcome.stdin.count(";") == 1
    for secret in (PASSWORD, HASH):
        assert secret not in outcome.text
    assert PASSWORD not in outcome.stdin


@pytest.mark.parametrize("site_state", [None, build_site_state(primary=False)])
def test_site_database_is_not_created_without_a_galera_primary_component(site_state):
    assert "primary component" in ensure_database(site_state).refused


@pytest.mark.parametrize("name", ["", "1a", "a-b", "a;b", "a`b", "a'b", "a" * 33, "a\n"])
@pytest.mark.parametrize("argument", ["database", "user"])
def test_invalid_database_or_user_name_is_rejected(argument, name):
    with pytest.raises(OperationError, match="cannot be the name"):
        ensure_database(WITH_ACCOUNT, **{argument: name})


@pytest.fixture
def local_release(tmp_path):
    return Release(str(write_release(tmp_path / "drupal.tar.gz")), None)


def test_site_archive_is_downloaded_once_and_cached_only_if_its_checksum_matches(local_release, tmp_path, monkeypatch):
    content = Path(local_release.archive).read_bytes()
    fetches = []

    def urlopen(url, timeout):
        assert timeout
        fetches.append(url)
        return io.BytesIO(content)

    monkeypatch.setattr(download, "open_download", urlopen)
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path / "cache")
    good = Release("https://d.org/drupal.tar.gz", "sha256:" + hashlib.sha256(content).hexdigest())
    assert download.download_release(good).read_bytes() == content
    assert download.download_release(good) == download.download_release(good)
    assert fetches == ["https://d.org/drupal.tar.gz"]
    with pytest.raises(ReleaseError, match="has the checksum"):
        download.download_release(Release("https://d.org/drupal.tar.gz", "sha256:" + "0" * 64))
    assert len(list((tmp_path / "cache").iterdir())) == 1


def test_unreachable_download_server_gives_an_error_that_suggests_a_manual_download(tmp_path, monkeypatch):
    def urlopen(*_arguments, **_kwargs):
        raise OSError("Network is unreachable")

    monkeypatch.setattr(download, "open_download", urlopen)
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path / "cache")
    with pytest.raises(ReleaseError, match="download it and set drupal_archive"):
        download.download_release(Release("https://d.org/d.tar.gz", "sha256:00"))
    assert list((tmp_path / "cache").iterdir()) == []


SETTINGS = File("/srv/www/sites/default/settings.php", f"open {PASSWORD}", "440", "root:www-data")
CLOSED = File(SETTINGS.path, f"closed {PASSWORD}", "440", "root:www-data")
VALUES = File("/srv/www/sites/default/settings.webha.php", f"values {PASSWORD}", "440", "root:www-data")
IN_PLACE = FileState("440", "root:www-data", hashlib.sha256(SETTINGS.raw).hexdigest())
ABSENT = FileState(None, None, None)


def install_site(site_state, file=ABSENT, install=True, confirm=None):
    return execute_operation(
        drupal.site,
        settings=SETTINGS,
        closed_settings=CLOSED,
        values=VALUES,
        installer="/lib/install.php",
        configuration=json.dumps({"password": PASSWORD}),
        install=install,
        confirm=confirm,
        facts={
            SiteInstallation: site_state,
            Files: None if file is None else {SETTINGS.path: file, VALUES.path: file, **MARKER},
        },
        **SITE_ARGUMENTS,
    )


def test_site_is_installed_with_temporary_settings_and_no_password_on_the_command_line():
    outcome = install_site(build_site_state())
    assert len(outcome.texts) == 3
    assert "webha drupal /lib/install.php /etc/webha/sites/main/bin " in outcome.texts[1]
    assert " setpriv --reuid=webha-main " in outcome.texts[1]
    assert json.loads(outcome.stdin.split("\n")[1]) == {"password": PASSWORD}
    assert outcome.stdin.split("\n")[0] != outcome.stdin.split("\n")[2]
    assert PASSWORD not in outcome.text


@pytest.mark.parametrize("install", [True, False])
def test_installed_site_is_not_reinstalled_but_its_missing_settings_file_is_restored(install):
    assert install_site(build_site_state(tables=70), IN_PLACE, install).idle
    outcome = install_site(build_site_state(tables=70), ABSENT, install)
    assert len(outcome.commands) == 1
    assert SETTINGS.path in outcome.text
    assert PASSWORD not in outcome.text


def install_site_with_placeholder(site_state, state, file):
    states = {SETTINGS.path: IN_PLACE, VALUES.path: ABSENT, file.path: state}
    files = {"settings": SETTINGS, "closed_settings": CLOSED, "values": VALUES, "looked_for": (file,)}
    others = {"installer": "/lib/install.php", "configuration": "{}", "install": True}
    return execute_operation(
        drupal.site, facts={SiteInstallation: site_state, Files: states | MARKER}, **files, **others, **SITE_ARGUMENTS
    )


def test_deploy_creates_a_missing_sites_php_only_if_it_also_wrote_the_sites_settings_php():
    file = File("/srv/www/sites/sites.php", "<?php")
    assert [
        file.path in text for text in install_site_with_placeholder(build_site_state(tables=70), ABSENT, file).texts
    ] == [True]
    assert install_site_with_placeholder(build_site_state(tables=70), FileState("600", "ana:ana", "edited"), file).idle
    assert (
        file.path
        not in install_site_with_placeholder(build_site_state(tables=70, settings="foreign"), ABSENT, file).text
    )


def test_creating_an_empty_settings_local_php_does_not_overwrite_a_dangling_symlink(tmp_path):
    file = File(str(tmp_path / "settings.local.php"), "<?php", owner=f"{os.getuid()}:{os.getgid()}")
    [command] = install_site_with_placeholder(build_site_state(tables=70), ABSENT, file).commands
    Path(file.path).symlink_to("/etc/on-another-node.php")
    assert execute(command).returncode == 0
    assert Path(file.path).is_symlink()
    Path(file.path).unlink()
    assert execute(command).returncode == 0
    assert Path(file.path).read_text() == "<?php"


def test_only_the_settings_file_is_written_if_automatic_site_installation_is_off():
    assert len(install_site(build_site_state(), install=False).commands) == 1
    assert install_site(build_site_state(), IN_PLACE, install=False).idle


@pytest.mark.parametrize(
    ("site_state", "file"),
    [
        (None, ABSENT),
        (build_site_state(tables=None), ABSENT),
        (build_site_state(primary=False), IN_PLACE),
        (build_site_state(code="partial"), ABSENT),
        (build_site_state(), None),
    ],
)
def test_site_installation_is_refused_if_the_database_code_or_settings_state_is_uncertain(site_state, file):
    assert install_site(site_state, file).refused


def test_site_that_lost_its_database_is_not_reinstalled_until_the_operator_confirms():
    assert "--data confirm=hacloud" in install_site(build_site_state(), IN_PLACE, confirm="hacloud").refused
    assert install_site(build_site_state(), IN_PLACE, install=False, confirm="hacloud").idle
    assert len(install_site(build_site_state(), IN_PLACE).commands) == 3


def test_site_installer_drops_nothing_if_the_database_has_tables_that_it_did_not_create(tmp_path):
    fake_program(
        tmp_path, "mariadb", 'echo "$*" >> "$0.log"; case "$*" in *table_name*) echo 0;; *COUNT*) echo 70;; esac'
    )
    text = install_site(build_site_state()).texts[1].replace("/run/webha-install.lock", str(tmp_path / "lock"))
    result = execute(StringCommand(text, _stdin="{}"), env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    sql_log = (tmp_path / "mariadb.log").read_text()
    assert result.returncode == 0
    assert sql_log.count("COUNT") == 3
    assert not re.search("DROP|CREATE", sql_log)


def test_site_installer_fails_and_drops_nothing_during_an_unfinished_import(tmp_path):
    fake_program(tmp_path, "mariadb", 'echo "$*" >> "$0.log"; echo 1')
    text = install_site(build_site_state()).texts[1].replace("/run/webha-install.lock", str(tmp_path / "lock"))
    result = execute(StringCommand(text, _stdin="{}"), env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert (result.returncode, "run tasks/import_site.py again" in result.stderr) == (1, True)
    assert not re.search("DROP|CREATE", (tmp_path / "mariadb.log").read_text())


def test_writable_directories_are_fixed_only_if_missing_or_with_wrong_owner_or_mode():
    expected = "2775 www-data:www-data"
    outcome = execute_operation(
        drupal.writable_directories,
        ["/a", "/b", "/c"],
        facts={Directories: {"/a": expected, "/b": None, "/c": "755 root:root"}},
    )
    assert [text.split()[-2] for text in outcome.texts] == ["/b", "/c"]
    assert execute_operation(drupal.writable_directories, ["/a"], facts={Directories: {"/a": expected}}).idle
    assert execute_operation(drupal.writable_directories, ["/a"], facts={Directories: None}).refused


@pytest.mark.parametrize(
    ("site_state", "member", "count"),
    [
        (WITH_ACCOUNT, synced(), 2),
        (build_site_state(primary=False, database=False, tables=None, password_hash=None), BARE, 1),
        (build_site_state(mounted=False), synced(), 1),
        (build_site_state(code="none"), synced(), 1),
    ],
)
def test_reset_erases_the_sites_files_and_its_database_each_only_if_present(site_state, member, count):
    assert len(erase_site(site_state, member).commands) == count


def erase_site(site_state, member, *others):
    peers = dict(zip(NAMES, (site_state, *others), strict=False))
    return execute_operation(
        reset.erase_site, peers, facts={SiteInstallation: site_state, Galera: member}, peers=peers, **SITE_ARGUMENTS
    )


def test_reset_with_the_volume_unmounted_drops_the_database_only_if_a_peer_shows_the_deploy_made_it():
    unmounted = build_site_state(
        mounted=False, tables=70, made=False, settings="absent", release=None, password_hash=HASH
    )
    assert erase_site(unmounted, synced()).refused
    assert len(erase_site(unmounted, synced(), replace(unmounted, settings="ours", release="sha256:1")).commands) == 1


def test_reset_skips_an_absent_site_and_refuses_a_site_in_an_unknown_state():
    no_site = build_site_state(mounted=False, database=False, password_hash=None)
    assert erase_site(no_site, synced()).idle
    assert erase_site(replace(no_site, password_hash=HASH), synced()).idle, (
        "an account without the database may be unmanaged"
    )
    for site_state, member in ((None, synced()), (WITH_ACCOUNT, None), (WITH_ACCOUNT, stopped(unit="active"))):
        assert erase_site(site_state, member).refused


def test_further_site_gets_the_current_password_although_a_copy_into_it_has_failed():
    root = "/srv/www/.webha-further/test"
    marker = f"{root}/.webha-state/replacing"
    state = replace(SITE, importing=True, replacement=Replacement("copy"))
    outcome = execute_operation(
        drupal.site,
        facts={SiteInstallation: state, Files: dict.fromkeys((SETTINGS.path, marker), ABSENT)},
        **SITE_ARGUMENTS | {"root": root, "settings": SETTINGS, "closed_settings": SETTINGS, "values": None},
        installer="",
        configuration="",
        install=True,
    )
    assert [(marker in text, SETTINGS.path in text) for text in outcome.texts] == [(True, False), (False, True)]
