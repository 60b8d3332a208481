"""Dumps of a real MariaDB whose tables are truncated meanwhile."""

import os
from subprocess import PIPE, Popen

import pytest

from webha_node.sql import database, dumping
from webha_node.system.disk_space import NoSpaceError

from .. import mariadb

server = mariadb.server


@mariadb.PRESENT
def test_dump_that_a_truncate_interrupts_succeeds_at_the_second_attempt_despite_another_truncate(server, tmp_path):
    server.run_query(
        "CREATE TABLE archive (seq INT PRIMARY KEY) SELECT seq, REPEAT('x', 1000) body FROM seq_1_to_1500; "
        "CREATE TABLE visits (seq INT PRIMARY KEY); ANALYZE TABLE archive"
    )
    attempts = []

    def dump_and_truncate(is_retry: bool) -> bytes:
        attempts.append(is_retry)
        server.run_query("INSERT INTO visits VALUES (424242)")
        with (
            Popen("cat", stdin=PIPE, stdout=PIPE) as pipe,  # under gevent, its reads let the relay's thread run
            dumping.start_dump("drupal", pipe.stdin, is_retry=is_retry) as dump,
        ):
            os.set_blocking(pipe.stdin.fileno(), True)
            pipe.stdin.close()
            head = pipe.stdout.read(100_000)  # the dump now waits within the large table
            server.run_query("SET lock_wait_timeout=5; TRUNCATE visits")
            text = head + pipe.stdout.read()
            dump.wait(tmp_path, 0)
        return text

    text = dumping.repeat_after_schema_change(dump_and_truncate)
    assert attempts == [False, True]
    assert (text.count(b"(424242)"), text.count(b"x" * 1000)) == (1, 1500)


def test_dump_that_is_always_interrupted_ends_with_advice(monkeypatch):
    def fail(_is_retry: bool) -> None:
        raise dumping.SchemaChangedError("Error 1412")

    monkeypatch.setattr(dumping, "RETRY_DELAYS_SECONDS", (0, 0))
    with pytest.raises(database.DatabaseError, match=r"Error 1412.*each of 3 attempts.*backup_at"):
        dumping.repeat_after_schema_change(fail)


def test_dump_that_does_not_fit_is_not_started(tmp_path, monkeypatch):
    monkeypatch.setattr(database, "measure_tables", lambda _: database.TableSizes(1 << 60, 1 << 60))
    with pytest.raises(NoSpaceError, match="a dump of the database drupal needs"):
        dumping.dump_database("drupal", tmp_path / "d.sql.gz")
    assert list(tmp_path.iterdir()) == []
