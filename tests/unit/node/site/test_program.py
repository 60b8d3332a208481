"""Requests to the node's site program and its replies, with stubs for PHP, MariaDB's programs and Apache."""

import io
import json
import os
import signal
import sys
from pathlib import Path

import pytest

from webha_node.site import application, journal, layout, program, web_server
from webha_node.sql.database import TableSizes
from webha_node.system.refusal import ChangeError
from webha_node.web import apache

from ...stubs import fake_program
from . import volume
from .volume import OLD, create_volume, write_archive

NEW = f"{volume.NEW}{layout.LOCAL_SUFFIX}"
VALUES = {"vip": "10.0.0.250", "database": "drupal", "user": "web", "hosts": "www.example.org"}
# A stub of the application's PHP script: it logs each request and replies from the files in {notes}.
PHP = """
case " $* " in *" mariadb "*) echo 7; exec cat >> {notes}/sql ;; esac
case " $* " in *" updatedb "*) echo "$*" >> {notes}/drush; . {notes}/updatedb ;; esac
said=$(cat); printf '%s\\n' "$said" >> {notes}/php
case $said in
*'"look"'*) cat {notes}/look ;;
*'"update"'*) cat {notes}/update ;;
*) echo '{{"wrong": [], "closed": false}}' ;;
esac
"""
MARIADB = """
said=$(cat); printf '%s\\n' "$said" >> {notes}/sql
case $said in *CONCAT*) echo 'DROP TABLE IF EXISTS `drupal`.`x`;' ;; *global_priv*) echo mysql_native_password ;; esac
"""
CHECK_REPLY = '{"updates": ["system_update_1"], "post": [], "wrong": [], "closed": false}'


@pytest.fixture
def node(tmp_path, monkeypatch):
    (tmp_path / "www").mkdir()
    root = create_volume(tmp_path / "www")
    notes, programs = tmp_path / "notes", tmp_path / "bin"
    notes.mkdir()
    programs.mkdir()
    (notes / "look").write_text(CHECK_REPLY)
    (notes / "update").write_text('{"wrong": [], "closed": true}')
    fake_program(programs, "setpriv", PHP.format(notes=notes))
    fake_program(programs, "mariadb-dump", "echo 'CREATE TABLE x;'")
    fake_program(programs, "mariadb", MARIADB.format(notes=notes))
    monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
    monkeypatch.setattr(web_server, "SERVED_RELEASE_FILE", tmp_path / "run" / "site.release")
    for module in (application, program):
        monkeypatch.setattr(module, "RESTORE_PID_FILE", tmp_path / "run" / "site.restoring")
    monkeypatch.setattr("webha_node.sql.database.measure_tables", lambda _: TableSizes(0, 0))
    monkeypatch.setattr(apache, "APACHE_PID_FILE", tmp_path / "apache2.pid")
    monkeypatch.setattr(application.Application, "wait_for_front_page", lambda *_: None)
    return root


def call_program(node: Path, capsys, monkeypatch, **request) -> dict:
    monkeypatch.setattr(sys, "stdin", io.StringIO(json.dumps(request)))
    program.main(program.Values(root=str(node), **VALUES))
    lines = capsys.readouterr().out.splitlines()
    return json.loads(lines[-1]) if lines else {}


@pytest.fixture
def send_request(node, capsys, monkeypatch):
    path = write_archive(node.parent / "a.tar.gz", NEW)
    call_program(node, capsys, monkeypatch, do="place", release=NEW, archive=str(path), what={"version": "11.2.10"})
    assert not path.exists()
    return lambda **request: call_program(node, capsys, monkeypatch, **request)


def test_site_update_activates_the_new_code_and_a_rollback_restores_the_old_code_and_database(node, send_request):
    assert send_request(do="update", release=NEW, before=OLD) == {
        "running": NEW,
        "before": OLD,
        "why": "",
        "schema": True,
    }
    assert web_server.SERVED_RELEASE_FILE.read_text() == layout.get_current_release(node) == NEW
    actions = [json.loads(line)["action"] for line in (node.parent / "notes/php").read_text().splitlines()]
    assert actions == ["look", "close", "update", "rebuild", "open"]
    assert json.loads((node.parent / "notes/php").read_text().splitlines()[0])["root"].endswith(NEW)
    assert send_request(do="update", release=NEW, before=OLD) == {}
    assert send_request(do="rollback", release=OLD, restore=True) == {
        "running": OLD,
        "before": NEW,
        "why": "",
        "schema": True,
    }
    sql = (node.parent / "notes/sql").read_text()
    assert "SET FOREIGN_KEY_CHECKS=0; DROP TABLE IF EXISTS `drupal`.`x`;" in sql
    assert "\nCREATE TABLE x;\n" in sql
    assert sql.rindex("ACCOUNT UNLOCK") > sql.index("CREATE TABLE x")
    assert sql.index("ALTER USER 'web'@localhost ACCOUNT LOCK") < sql.index("DROP TABLE")


def test_failed_database_update_rolls_back_and_reports_the_applications_error(node, send_request):
    (node.parent / "notes/update").write_text('{"wrong": ["system 1: no such table"], "closed": true}')
    assert send_request(do="update", release=NEW, before=OLD) == {
        "running": OLD,
        "before": NEW,
        "why": "system 1: no such table",
        "schema": True,
    }
    assert web_server.SERVED_RELEASE_FILE.read_text() == OLD


@pytest.mark.parametrize(
    ("drush_script", "reason"),
    [
        ("sed -i 's/system_update_1//; s/\\[\"\"\\]/[]/' {notes}/look; exit 0", ""),
        ("exit 0", "drush updatedb left system_update_1"),
        (
            "echo 'Update failed: system_update_1'; exit 1",
            "drush updatedb ended with exit code 1: Update failed: system_update_1",
        ),
    ],
    ids=["succeeds", "does nothing", "fails"],
)
def test_site_update_runs_drush_updatedb_from_the_new_code_and_rolls_back_if_it_fails(
    node, send_request, drush_script, reason
):
    notes = node.parent / "notes"
    (notes / "updatedb").write_text(drush_script.format(notes=notes))
    drush = layout.get_release_dir(node, NEW) / "vendor/bin/drush"
    drush.parent.mkdir(parents=True, exist_ok=True)
    drush.write_text("<?php")
    reply = send_request(do="update", release=NEW, before=OLD)
    assert (reply["running"], reply["why"]) == (OLD if reason else NEW, reason)
    assert (
        f"php -d memory_limit=512M {drush} --root={drush.parents[2]} --uri=http://10.0.0.250 updatedb --yes"
        in (notes / "drush").read_text()
    )
    actions = [json.loads(line)["action"] for line in (notes / "php").read_text().splitlines()]
    assert "update" not in actions


def test_site_update_stops_before_any_change_if_the_new_code_has_a_php_fatal_error(node, send_request):
    (node.parent / "notes/look").write_text("PHP Fatal error: too old in x.php\n#0 main\n")
    with pytest.raises(
        SystemExit, match=r"^the site's code of the release .* fails .look.: PHP Fatal error: too old in x\.php$"
    ):
        send_request(do="update", release=NEW, before=OLD)
    assert layout.has_flat_layout(node)


def test_failed_database_dump_before_an_update_takes_the_site_out_of_maintenance_mode(node, send_request):
    fake_program(node.parent / "bin", "mariadb-dump", "echo 'disk full' >&2; exit 2")
    assert (
        send_request(do="update", release=NEW, before=OLD)["why"]
        == "the database drupal could not be dumped: disk full"
    )
    actions = [json.loads(line)["action"] for line in (node.parent / "notes/php").read_text().splitlines()]
    assert actions == ["look", "close", "open"]
    assert list((node / layout.RELEASES_DIR).glob("*.sql.gz*")) == []


def test_interrupted_site_update_is_reverted_and_a_second_revert_request_does_nothing(node, send_request):
    send_request(do="update", release=NEW, before=OLD)
    journal.write_entry(node, journal.Journal(OLD, NEW, "updating", schema=True, closed=True))
    assert send_request(do="return") == {"running": OLD, "before": NEW, "why": "", "schema": True}
    assert send_request(do="return") == {}


def test_apache_is_reloaded_only_once_per_switch_of_the_site_release(send_request, monkeypatch):
    signals = []
    monkeypatch.setattr(os, "kill", lambda pid, number: signals.append((pid, number)))
    apache.APACHE_PID_FILE.write_text("77\n")
    send_request(do="update", release=NEW, before=OLD)
    assert signals == [(77, signal.SIGUSR1)]
    web_server.SERVED_RELEASE_FILE.write_text(OLD)
    for _ in range(2):
        send_request(do="follow")
    assert signals == [(77, signal.SIGUSR1)] * 2


def test_site_update_is_refused_if_another_run_holds_the_lock_past_the_timeout(send_request, monkeypatch, capsys):
    monkeypatch.setattr("webha_node.site.release_lock.LOCK_TIMEOUT_SECONDS", 0)

    def busy(*_):
        raise BlockingIOError

    monkeypatch.setattr("fcntl.lockf", busy)
    with pytest.raises(SystemExit, match=r"^3$"):
        send_request(do="update", release=NEW, before=OLD)
    assert capsys.readouterr().err.startswith("refused: another run is still changing the site's release")


def test_failed_drush_command_prints_and_returns_its_exit_status(send_request, monkeypatch, capsys):
    monkeypatch.setattr(program.drush_runner, "run_drush", lambda *_: 3)
    with pytest.raises(SystemExit, match=r"^3$"):
        send_request(do="drush", words=["status"])
    assert capsys.readouterr().err == "drush exited with status 3\n"


def test_front_page_is_checked_after_an_import_only_if_apache_is_running(node, monkeypatch):
    def broken(*_, **__):
        raise ChangeError("this node's page answers 500: no such table")

    monkeypatch.setattr(application.Application, "wait_for_front_page", broken)
    site = program.Application(program.Site(str(node), "10.0.0.250", "drupal", "web"))
    program.verify_imported_front_page(site)  # Apache is not running
    apache.APACHE_PID_FILE.touch()
    with pytest.raises(ChangeError, match="the database is imported, but this node"):
        program.verify_imported_front_page(site)


@pytest.mark.parametrize(("device", "is_refusal"), [("/dev/full", True), ("/dev/null/file", False)])
def test_release_that_does_not_fit_on_a_node_is_refused(send_request, monkeypatch, device, is_refusal):
    monkeypatch.setattr(program.local_releases, "ensure_local_copy", lambda *_: Path(device).write_text("code"))
    with pytest.raises(SystemExit) as ending:
        send_request(do="spread", release=NEW)
    assert (ending.value.code == 3) == is_refusal
