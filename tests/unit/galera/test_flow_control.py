"""Detection of the node that delays the site's writes.

The status values come from a MariaDB 11.8 that applied an UPDATE to a table without a primary key.
"""

import pytest

from webha.galera.flow_control import describe_slow_nodes
from webha.galera.state import GaleraNodeState
from webha.ground.problem import list_messages

THROTTLING = {"wsrep_flow_control_requested": "true", "wsrep_local_recv_queue": "24"}
SLOW_ROW_SEARCH = {"webha_searched": "556.814 UPDATE old_log SET"}


@pytest.mark.parametrize(
    ("status", "fragments"),
    [
        ({}, ()),
        ({"wsrep_flow_control_requested": "false", "wsrep_local_recv_queue": "3"}, ()),
        ({"webha_searched": "0.041 UPDATE users SET"}, ()),  # a lookup by primary key
        (THROTTLING, ("writes wait for this node (24 transactions to catch up on)", "SHOW PROCESSLIST")),
        (
            THROTTLING | SLOW_ROW_SEARCH,
            ("writes wait for this node", '"UPDATE old_log SET …", so the table needs a primary key'),
        ),
        (SLOW_ROW_SEARCH, ("falls behind, and writes will wait", "UPDATE old_log")),
        (
            THROTTLING | {"webha_locked": "41 root: SELECT /*!40001 SQL_NO_CACHE"},
            ('connection 41 ("root: SELECT', "--single-"),
        ),
        ({"webha_locked": ""}, ("a table lock stalls", "an idle connection")),
    ],
)
def test_galera_flow_control_check_names_the_node_that_delays_writes(status, fragments):
    lines = list_messages(
        describe_slow_nodes({"a": GaleraNodeState(installed=True, unit="active", status=status), "b": None})
    )
    assert len(lines) == bool(fragments)
    assert all(line.startswith("a: ") and fragment in line for line in lines for fragment in fragments)


def test_long_schema_change_is_reported_once_instead_of_once_per_waiting_node():
    status = THROTTLING | {"webha_altered": "7 ALTER TABLE\\norders ADD ", "webha_locked": ""}
    (line,) = list_messages(
        describe_slow_nodes(dict.fromkeys("abc", GaleraNodeState(installed=True, unit="active", status=status)))
    )
    assert line.startswith('"ALTER TABLE orders ADD …" has been running for 7 s, and all writes wait')
