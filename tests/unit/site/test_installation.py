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

from tests.unit.site.source.test_archive import release as archive
from webha.galera.facts import Galera
from webha.machine.facts import Directories, Files, FileState
from webha.machine.operations import File
from webha.reset import operations as reset
from webha.site import installation as drupal
from webha.site.facts import SiteInstallation
from webha.site.source import download
from webha.site.source.archive import Release, ReleaseError
from webha_node.system.sql import hash_native_password

from ..galera.test_galera import BARE, stopped, synced
from ..stubs import NAMES, execute, fake_program, perform
from .test_drupal import site

PASSWORD = "hunter2-very-secret"
NAMED = {"root": "/srv/www", "database": "drupal", "user": "drupal"}
HASH = hash_native_password(PASSWORD)
DONE = site(password_hash=HASH)


def database(one, **named):
    return perform(drupal.database, facts={SiteInstallation: one}, password=PASSWORD, **NAMED | named)


def test_existing_site_database_and_account_are_left_unchanged():
    assert database(DONE).idle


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
def test_database_setup_sends_only_the_missing_statement_and_no_secret_on_the_command_line(changes, statement):
    done = database(replace(DONE, **changes))
    assert done.stdin.startswith(statement)
    assert done.stdin.count(";") == 1
    for secret in (PASSWORD, HASH):
        assert secret not in done.text
    assert PASSWORD not in done.stdin


@pytest.mark.parametrize("one", [None, site(primary=False)])
def test_site_database_is_not_created_without_a_galera_primary_component(one):
    assert "primary component" in database(one).refused


@pytest.mark.parametrize("name", ["", "1a", "a-b", "a;b", "a`b", "a'b", "a" * 33, "a\n"])
@pytest.mark.parametrize("which", ["database", "user"])
def test_invalid_database_or_user_name_is_rejected(which, name):
    with pytest.raises(OperationError, match="cannot be the name"):
        database(DONE, **{which: name})


@pytest.fixture
def local(tmp_path):
    return Release(str(archive(tmp_path / "drupal.tar.gz")), None)


def test_release_is_downloaded_once_and_cached_only_if_its_checksum_matches(local, tmp_path, monkeypatch):
    content = Path(local.archive).read_bytes()
    fetches = []

    def urlopen(url, timeout):
        assert timeout
        fetches.append(url)
        return io.BytesIO(content)

    monkeypatch.setattr(download.urllib.request, "urlopen", urlopen)
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path / "cache")
    good = Release("https://d.org/drupal.tar.gz", "sha256:" + hashlib.sha256(content).hexdigest())
    assert download.download_release(good).read_bytes() == content
    assert download.download_release(good) == download.download_release(good)
    assert fetches == ["https://d.org/drupal.tar.gz"]
    with pytest.raises(ReleaseError, match="has the checksum"):
        download.download_release(Release("https://d.org/drupal.tar.gz", "sha256:" + "0" * 64))
    assert len(list((tmp_path / "cache").iterdir())) == 1


def test_unreachable_download_server_gives_an_error_that_suggests_a_manual_download(tmp_path, monkeypatch):
    def urlopen(*_arguments, **_named):
        raise OSError("Network is unreachable")

    monkeypatch.setattr(download.urllib.request, "urlopen", urlopen)
    monkeypatch.setattr(download, "CACHE_DIR", tmp_path / "cache")
    with pytest.raises(ReleaseError, match="download it and set drupal_archive"):
        download.download_release(Release("https://d.org/d.tar.gz", "sha256:00"))
    assert list((tmp_path / "cache").iterdir()) == []


SETTINGS = File("/srv/www/sites/default/settings.php", f"open {PASSWORD}", "440", "root:www-data")
CLOSED = File(SETTINGS.path, f"closed {PASSWORD}", "440", "root:www-data")
VALUES = File("/srv/www/sites/default/settings.webha.php", f"values {PASSWORD}", "440", "root:www-data")
IN_PLACE = FileState("440", "root:www-data", hashlib.sha256(SETTINGS.raw).hexdigest())
ABSENT = FileState(None, None, None)


def installed(one, file=ABSENT, install=True, confirm=None):
    return perform(
        drupal.site,
        settings=SETTINGS,
        closed_settings=CLOSED,
        values=VALUES,
        installer="/lib/install.php",
        configuration=json.dumps({"password": PASSWORD}),
        install=install,
        confirm=confirm,
        facts={SiteInstallation: one, Files: None if file is None else {SETTINGS.path: file, VALUES.path: file}},
        **NAMED,
    )


def test_site_is_installed_with_temporary_settings_and_no_password_on_the_command_line():
    done = installed(site())
    assert len(done.texts) == 3
    assert done.texts[1].endswith("webha drupal /lib/install.php")
    assert json.loads(done.stdin.split("\n")[1]) == {"password": PASSWORD}
    assert done.stdin.split("\n")[0] != done.stdin.split("\n")[2]
    assert PASSWORD not in done.text


@pytest.mark.parametrize("install", [True, False])
def test_installed_site_is_not_reinstalled_but_its_missing_settings_file_is_restored(install):
    assert installed(site(tables=70), IN_PLACE, install).idle
    done = installed(site(tables=70), ABSENT, install)
    assert len(done.commands) == 1
    assert SETTINGS.path in done.text
    assert PASSWORD not in done.text


def with_looked_for(one, state, file):
    states = {SETTINGS.path: IN_PLACE, VALUES.path: ABSENT, file.path: state}
    files = {"settings": SETTINGS, "closed_settings": CLOSED, "values": VALUES, "looked_for": (file,)}
    others = {"installer": "/lib/install.php", "configuration": "{}", "install": True}
    return perform(drupal.site, facts={SiteInstallation: one, Files: states}, **files, **others, **NAMED)


def test_placeholder_sites_php_is_created_only_if_missing_and_the_settings_are_managed():
    file = File("/srv/www/sites/sites.php", "<?php")
    assert [file.path in text for text in with_looked_for(site(tables=70), ABSENT, file).texts] == [True]
    assert with_looked_for(site(tables=70), FileState("600", "ana:ana", "edited"), file).idle
    assert file.path not in with_looked_for(site(tables=70, settings="foreign"), ABSENT, file).text


def test_placeholder_settings_file_does_not_replace_a_dangling_symlink(tmp_path):
    file = File(str(tmp_path / "settings.local.php"), "<?php", owner=f"{os.getuid()}:{os.getgid()}")
    [command] = with_looked_for(site(tables=70), ABSENT, file).commands
    Path(file.path).symlink_to("/etc/on-another-node.php")
    assert execute(command).returncode == 0
    assert Path(file.path).is_symlink()
    Path(file.path).unlink()
    assert execute(command).returncode == 0
    assert Path(file.path).read_text() == "<?php"


def test_only_the_settings_file_is_written_if_automatic_site_installation_is_off():
    assert len(installed(site(), install=False).commands) == 1
    assert installed(site(), IN_PLACE, install=False).idle


@pytest.mark.parametrize(
    ("one", "file"),
    [
        (None, ABSENT),
        (site(tables=None), ABSENT),
        (site(primary=False), IN_PLACE),
        (site(code="partial"), ABSENT),
        (site(), None),
    ],
)
def test_site_installation_is_refused_if_the_database_code_or_settings_state_is_uncertain(one, file):
    assert installed(one, file).refused


def test_installer_refuses_a_site_that_lost_its_database_until_the_operator_confirms():
    assert "--data confirm=hacloud" in installed(site(), IN_PLACE, confirm="hacloud").refused
    assert installed(site(), IN_PLACE, install=False, confirm="hacloud").idle
    assert len(installed(site(), IN_PLACE).commands) == 3


def test_site_installer_drops_nothing_if_the_database_has_unmanaged_tables(tmp_path):
    fake_program(
        tmp_path, "mariadb", 'echo "$*" >> "$0.log"; case "$*" in *table_name*) echo 0;; *COUNT*) echo 70;; esac'
    )
    text = installed(site()).texts[1].replace("/run/webha-install.lock", str(tmp_path / "lock"))
    done = execute(StringCommand(text, _stdin="{}"), env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    said = (tmp_path / "mariadb.log").read_text()
    assert done.returncode == 0
    assert said.count("COUNT") == 3
    assert not re.search("DROP|CREATE", said)


def test_site_installer_fails_and_drops_nothing_during_an_unfinished_import(tmp_path):
    fake_program(tmp_path, "mariadb", 'echo "$*" >> "$0.log"; echo 1')
    text = installed(site()).texts[1].replace("/run/webha-install.lock", str(tmp_path / "lock"))
    done = execute(StringCommand(text, _stdin="{}"), env={"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert (done.returncode, "run tasks/import_site.py again" in done.stderr) == (1, True)
    assert not re.search("DROP|CREATE", (tmp_path / "mariadb.log").read_text())


def test_writable_directories_are_fixed_only_if_missing_or_with_wrong_owner_or_mode():
    right = "2775 www-data:www-data"
    done = perform(
        drupal.writable_directories,
        ["/a", "/b", "/c"],
        facts={Directories: {"/a": right, "/b": None, "/c": "755 root:root"}},
    )
    assert [text.split()[-2] for text in done.texts] == ["/b", "/c"]
    assert perform(drupal.writable_directories, ["/a"], facts={Directories: {"/a": right}}).idle
    assert perform(drupal.writable_directories, ["/a"], facts={Directories: None}).refused


def test_template_cache_directory_is_created_only_if_missing():
    assert perform(drupal.template_cache, "/c", facts={Directories: {"/c": "750 www-data:www-data"}}).idle
    assert "systemd-tmpfiles" in perform(drupal.template_cache, "/c", facts={Directories: {"/c": None}}).text
    assert perform(drupal.template_cache, "/c", facts={Directories: None}).refused


@pytest.mark.parametrize(
    ("one", "member", "count"),
    [
        (DONE, synced(), 2),
        (site(primary=False, database=False, tables=None, password_hash=None), BARE, 1),
        (site(mounted=False), synced(), 1),
        (site(code="none"), synced(), 1),
    ],
)
def test_reset_erases_only_the_parts_of_the_site_that_exist(one, member, count):
    assert len(erased(one, member).commands) == count


def erased(one, member, *others):
    peers = dict(zip(NAMES, (one, *others), strict=False))
    return perform(reset.erase_site, peers, facts={SiteInstallation: one, Galera: member}, peers=peers, **NAMED)


def test_reset_erases_the_site_database_if_another_node_confirms_that_it_is_managed():
    unseen = site(mounted=False, tables=70, made=False, settings="absent", release=None, password_hash=HASH)
    assert erased(unseen, synced()).refused
    assert len(erased(unseen, synced(), replace(unseen, settings="ours", release="sha256:1")).commands) == 1


def test_reset_skips_an_absent_site_and_refuses_a_site_in_an_unknown_state():
    none = site(mounted=False, database=False, password_hash=None)
    assert erased(none, synced()).idle
    assert erased(replace(none, password_hash=HASH), synced()).idle, "an account without the database may be unmanaged"
    for one, member in ((None, synced()), (DONE, None), (DONE, stopped(unit="active"))):
        assert erased(one, member).refused
