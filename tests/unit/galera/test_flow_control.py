"""Whom the site's writes wait for.

The answers are those of a MariaDB 11.8 that applied an UPDATE of a table without a key.
"""

import pytest

from webha.galera.flow_control import describe_slow_nodes
from webha.galera.state import GaleraNodeState

WAITS = {"wsrep_flow_control_requested": "true", "wsrep_local_recv_queue": "24"}
SEARCHES = {"webha_searched": "556.814 UPDATE old_log SET"}


@pytest.mark.parametrize(
    ("status", "words"),
    [
        ({}, ()),
        ({"wsrep_flow_control_requested": "false", "wsrep_local_recv_queue": "3"}, ()),
        ({"webha_searched": "0.041 UPDATE users SET"}, ()),  # by its key
        (WAITS, ("writes wait for this node (24 to catch up on)", "SHOW PROCESSLIST")),
        (WAITS | SEARCHES, ("writes wait for this node", '"UPDATE old_log SET …", so the table needs a primary key')),
        (SEARCHES, ("falls behind, and writes will wait", "UPDATE old_log")),
        (
            WAITS | {"webha_locked": "41 root: SELECT /*!40001 SQL_NO_CACHE"},
            ('connection 41 ("root: SELECT', "--single-"),
        ),
        ({"webha_locked": ""}, ("a table lock stalls", "an idle connection")),
    ],
)
def test_galera_flow_control_check_names_the_node_that_delays_writes(status, words):
    lines = describe_slow_nodes({"a": GaleraNodeState(installed=True, unit="active", status=status), "b": None})
    assert len(lines) == bool(words)
    assert all(line.startswith("a: ") and one in line for line in lines for one in words)


def test_long_schema_change_is_reported_once_instead_of_once_per_waiting_node():
    status = WAITS | {"webha_altered": "7 ALTER TABLE\\norders ADD ", "webha_locked": ""}
    (line,) = describe_slow_nodes(dict.fromkeys("abc", GaleraNodeState(installed=True, unit="active", status=status)))
    assert line.startswith('"ALTER TABLE orders ADD …" has been running for 7 s, and all writes wait')
