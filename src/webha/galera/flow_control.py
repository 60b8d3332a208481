"""Detection of nodes that slow the cluster down through Galera's flow control.

While one node cannot keep up with the cluster's writes, every write of the site waits for it.
"""

from webha.galera.state import GaleraNodeStates
from webha.ground.problem import Problem, build_problem
from webha_node.galera.table_locks import describe_table_lock

# Find an applier thread that is searching for a changed row. Return the elapsed milliseconds and only the first words
# of the statement, because its values may be confidential.
ROW_SEARCH_QUERY = (
    "SELECT 'webha_searched', CONCAT(MAX(time_ms), ' ', SUBSTRING_INDEX(MAX(info), ' ', 3)) FROM "
    "information_schema.processlist WHERE user='system user' AND state LIKE '%rows_log_event::find_row%' HAVING "
    "MAX(info) IS NOT NULL"
)
# Find a schema change that has run for a second. Galera lets no write commit on any node until it ends.
SCHEMA_CHANGE_QUERY = (
    "SELECT 'webha_altered', CONCAT(time, ' ', LEFT(REGEXP_SUBSTR(info, '([^[:space:]]+[[:space:]]*){1,4}'), 100)) "
    "FROM information_schema.processlist WHERE time_ms>1000 AND info RLIKE '^[[:space:]]*(ALTER|OPTIMIZE|REPAIR|"
    "CREATE[A-Z[:space:]]+INDEX|DROP[[:space:]]+INDEX)[[:space:]]' AND state NOT LIKE 'Waiting%' LIMIT 1"
)
SLOW_ROW_SEARCH_MILLISECONDS = 100  # a lookup by key takes a thousandth of this
_SHOW_PROCESSES = "mariadb -e 'SHOW PROCESSLIST'"


def describe_slow_nodes(members: GaleraNodeStates) -> list[Problem]:
    """Describe the nodes that delay writes, or soon will, with their backlog and the slow statement."""
    statuses = {name: member.status for name, member in sorted(members.items()) if member is not None}
    if change := next((status["webha_altered"] for status in statuses.values() if "webha_altered" in status), ""):
        seconds, *words = change.replace("\\n", " ").split()
        text = f'"{" ".join(words)} …" has been running for {seconds} s, and all writes wait until it ends'
        return [
            build_problem("database-busy", text, _SHOW_PROCESSES, "let it finish (docs/single-server.md, Database)")
        ]
    problems = []
    for name, status in statuses.items():
        if "webha_locked" in status:
            text = describe_table_lock(status["webha_locked"])
            problems.append(build_problem("table-lock", text, _SHOW_PROCESSES, "").found_on(name))
            continue
        elapsed_ms, _, statement = status.get("webha_searched", "0 ").partition(" ")
        is_throttling = status.get("wsrep_flow_control_requested") == "true"
        if not is_throttling and float(elapsed_ms) < SLOW_ROW_SEARCH_MILLISECONDS:
            continue
        effect = (
            "the site's writes wait for this node"
            if is_throttling
            else "this node falls behind, and writes will wait for it"
        )
        cause = (
            f'it looks through the whole table for each row of "{statement} …", so the table needs a primary key'
            if statement
            else f"check {_SHOW_PROCESSES} there"
        )
        text = f"{effect} ({status.get('wsrep_local_recv_queue', '0')} transactions to catch up on)"
        problems.append(build_problem("database-busy", text, _SHOW_PROCESSES, cause).found_on(name))
    return problems
