"""Dumps and restores whose programs fail: nothing hangs, and a broken dump drops no data."""

import gzip
import os

import pytest

from webha_node.sql import database, dumping, restoring
from webha_node.web.account import APACHE_ACCOUNT

from ...stubs import fake_program

LARGE_OUTPUT_COMMAND = "head -c 300000 /dev/zero"  # more than a pipe holds


@pytest.fixture
def programs(tmp_path, monkeypatch):
    folder = tmp_path / "bin"
    folder.mkdir()
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")
    return folder


def test_database_dump_to_a_full_disk_fails_and_leaves_no_partial_file(programs, tmp_path):
    fake_program(programs, "mariadb", "echo 0 0")
    fake_program(programs, "mariadb-dump", LARGE_OUTPUT_COMMAND)
    fake_program(programs, "gzip", "echo 'No space left on device' >&2; exit 1")
    with pytest.raises(database.DatabaseError, match="No space left"):
        dumping.dump_database("drupal", tmp_path / "d.sql.gz")
    assert not list(tmp_path.glob("*.sql.gz*"))
    assert not list(tmp_path.glob(".d.sql.gz*"))


def test_database_dump_fails_if_mariadb_dump_exits_with_an_error_after_partial_output(programs, tmp_path):
    fake_program(programs, "mariadb", "echo 0 0")
    fake_program(programs, "mariadb-dump", f"{LARGE_OUTPUT_COMMAND}; echo 'lost connection' >&2; exit 3")
    with pytest.raises(database.DatabaseError, match="lost connection"):
        dumping.dump_database("drupal", tmp_path / "d.sql.gz")


def test_restore_of_a_truncated_dump_does_not_touch_the_database(programs, tmp_path):
    path = tmp_path / "d.sql.gz"
    path.write_bytes(gzip.compress(os.urandom(5000))[:-20])
    fake_program(programs, "mariadb", f"touch {tmp_path}/asked; cat > /dev/null")
    with pytest.raises(database.DatabaseError, match="could not be restored"):
        restoring.restore_database("drupal", path, "web", APACHE_ACCOUNT)
    assert not (tmp_path / "asked").exists()


def test_waiting_for_open_database_connections_ends_when_they_close_or_at_the_timeout(programs, tmp_path, monkeypatch):
    (tmp_path / "seen").write_text("7 8")
    fake_program(programs, "mariadb", f"cat >/dev/null; cat {tmp_path}/seen; echo 9 > {tmp_path}/seen")
    database.wait_for_open_connections("drupal")
    fake_program(programs, "mariadb", "cat >/dev/null; echo 7")
    monkeypatch.setattr(database, "OPEN_REQUESTS_TIMEOUT_SECONDS", 0)
    with pytest.raises(database.DatabaseError, match="1 earlier requests, or cron, still use the database"):
        database.wait_for_open_connections("drupal")
