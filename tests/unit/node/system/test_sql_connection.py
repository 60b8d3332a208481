"""The persistent connection to a real MariaDB: one client for many queries, and no slower at noticing failures."""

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


def test_sql_queries_share_one_connection_until_it_expires(connection, monkeypatch):
    assert len({get_id(connection) for _ in range(5)}) == 1
    assert connection.query("SELECT 1, 2 UNION SELECT 3, 4").stdout == "1\t2\n3\t4\n"
    first = get_id(connection)
    monkeypatch.setattr(sql, "time", SimpleNamespace(monotonic=lambda: time.monotonic() + 601))
    assert get_id(connection) != first


def test_killed_sql_connection_is_reopened_transparently(connection):
    first = get_id(connection)
    sql.run_query(f"KILL {first}")
    assert get_id(connection) != first


def test_persistent_sql_connection_reports_errors_like_a_one_off_query(connection):
    get_id(connection)
    answer = connection.query("SELECT * FROM mysql.missing")
    assert (answer.returncode, answer.stderr) == (1, sql.run_query("SELECT * FROM mysql.missing").stderr)


def test_timed_out_sql_query_does_not_leak_its_answer_into_the_next_query(connection):
    assert connection.query("SELECT SLEEP(30)", seconds=0.2).returncode == EXIT_TIMED_OUT
    assert connection.query("SELECT 7").stdout == "7\n"


def test_persistent_sql_connection_notices_a_missing_socket_immediately(connection, monkeypatch):
    get_id(connection)
    monkeypatch.setattr(sql, "SOCKET_PATH", f"{sql.SOCKET_PATH}.gone")
    assert "ERROR 2002" in connection.query("SELECT 1").stderr
