"""The kept connection to a real MariaDB: one client for many queries, and no slower at noticing trouble."""

import time
from types import SimpleNamespace

import pytest

from tests.unit.node.mariadb import (
    PRESENT,
    server,  # noqa: F401 (a fixture)
)
from webha_node.system import sql
from webha_node.system.commands import EXIT_TIMED_OUT

pytestmark = [PRESENT, pytest.mark.usefixtures("server")]


@pytest.fixture
def connection():
    result = sql.PersistentConnection(lifetime=600)
    yield result
    result.close()


def get_id(connection):
    return int(connection.query("SELECT CONNECTION_ID()").stdout)


def test_queries_share_one_connection_until_it_expires(connection, monkeypatch):
    assert len({get_id(connection) for _ in range(5)}) == 1
    assert connection.query("SELECT 1, 2 UNION SELECT 3, 4").stdout == "1\t2\n3\t4\n"
    first = get_id(connection)
    monkeypatch.setattr(sql, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + 601))
    assert get_id(connection) != first


def test_a_killed_connection_is_no_failure_of_the_server(connection):
    first = get_id(connection)
    sql.run_query(f"KILL {first}")
    assert get_id(connection) != first


def test_an_error_reads_as_without_a_kept_connection(connection):
    get_id(connection)
    answer = connection.query("SELECT * FROM mysql.missing")
    assert (answer.returncode, answer.stderr) == (1, sql.run_query("SELECT * FROM mysql.missing").stderr)


def test_a_late_answer_is_a_timeout_and_is_not_taken_for_the_next_one(connection):
    assert connection.query("SELECT SLEEP(30)", seconds=0.2).returncode == EXIT_TIMED_OUT
    assert connection.query("SELECT 7").stdout == "7\n"


def test_a_missing_socket_is_noticed_at_once(connection, monkeypatch):
    get_id(connection)
    monkeypatch.setattr(sql, "SOCKET_PATH", f"{sql.SOCKET_PATH}.gone")
    assert "ERROR 2002" in connection.query("SELECT 1").stderr
