"""Compare the nodes' copies of the site's tables.

Galera never compares them. They differ after writes to a MyISAM table, and stay so when that table is converted to
InnoDB. A later change to such a row makes Galera evict a node. This module does no I/O.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from shlex import quote

from webha.galera.facts import SQL_STDIN_COMMAND
from webha.ground.conversions import JsonSerializable
from webha.ground.problem import Problem
from webha.ground.text import split_lines
from webha.site.tables import MAX_DETAILED_TABLES, build_table_problem
from webha_node.monitor.conditions import QUIET_SECONDS
from webha_node.system import hints

# These limits keep the status cheap. Larger tables differ noticeably only if one copy is below them.
MAX_COUNTED_ROWS, MAX_CHECKSUM_BYTES = 10000, 1 << 20
_POSITION_QUERY = "SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'"
# The first client prints the statements for the second. Drupal's cache tables are large and are emptied by TRUNCATE,
# which leaves no time of change. The index hint fails if the site has since replaced a table by a view, which root
# must not evaluate.
_SCRIPT = r"""{{
  echo "SET NAMES utf8mb4; SET SESSION lock_wait_timeout=0; SELECT 'version', VERSION(); {position};"
  {client} --raw <<'EOF'
SET NAMES utf8mb4;
SELECT CONCAT('SELECT ''rows'', _utf8mb4 0x', HEX(table_name), ', COUNT(*) FROM (SELECT 1 FROM ', path,
  ' USE INDEX () LIMIT {rows}) t;',
  IF(data_length <= {size}, CONCAT(' CHECKSUM TABLE ', path, ';'), ''))
FROM (SELECT table_name, data_length, CONCAT('`{database}`.`', REPLACE(table_name, '`', '``'), '`') path
  FROM information_schema.tables WHERE table_schema='{database}' AND engine='InnoDB' AND table_type='BASE TABLE'
  AND table_name NOT LIKE 'cache\_%') t
EOF
  echo "SELECT 'changed', table_name FROM information_schema.tables WHERE table_schema='{database}'
    AND GREATEST(create_time, COALESCE(update_time, create_time)) > NOW() - INTERVAL {quiet} SECOND; {position};"
}} | timeout {seconds} {client} --binary-mode --force 2>/dev/null |
  awk '{{ print }} /^wsrep_last_committed/ {{ positions++ }} END {{ exit positions != 2 }}'"""


@dataclass(frozen=True)
class TableCopies(JsonSerializable):
    """One node's row counts and checksums, by table.

    ``position`` is the cluster's last commit, or None if there was a commit while the tables were read.
    """

    version: str
    position: str | None
    rows: Mapping[str, int] = field(default_factory=dict)
    checksums: Mapping[str, str] = field(default_factory=dict)
    recently_changed: frozenset[str] = frozenset()


def build_table_copies_script(database: str, seconds: int = 4) -> str:
    """Return the shell script that reads this node's tables. ``database`` must be a plain identifier."""
    limits = {"rows": MAX_COUNTED_ROWS, "size": MAX_CHECKSUM_BYTES, "quiet": QUIET_SECONDS, "seconds": seconds}
    return _SCRIPT.format(database=database, client=SQL_STDIN_COMMAND, position=_POSITION_QUERY, **limits)


def parse_table_copies(output: str) -> TableCopies:
    """Parse the output of :func:`build_table_copies_script`. Raises ValueError if it is incomplete."""
    lines = [line.split("\t") for line in split_lines(output)]
    first, last = (line[1] for line in lines if line[0] == "wsrep_last_committed")
    return TableCopies(
        version=next(line[1] for line in lines if line[0] == "version"),
        position=first if first == last else None,
        rows={line[1]: int(line[2]) for line in lines if line[0] == "rows"},
        checksums={line[0].partition(".")[2]: line[1] for line in lines if "." in line[0] and line[-1].isdigit()},
        recently_changed=frozenset(line[1] for line in lines if line[0] == "changed"),
    )


def describe_differing_tables(copies: Mapping[str, TableCopies], database: str) -> list[Problem]:
    """Return a message with the fix for each of the first few tables whose rows differ between the nodes."""
    nodes = list(copies.values())
    positions = {node.position for node in nodes}
    is_same_moment = len(positions) == 1 and None not in positions
    is_same_version = len({node.version for node in nodes}) == 1  # the checksum depends on the storage format
    problems = []
    for table in sorted({table for node in nodes for table in node.rows}):
        if not is_same_moment and any(table in node.recently_changed for node in nodes):
            continue
        counts = {name: node.rows[table] for name, node in copies.items() if table in node.rows}
        checksums = {node.checksums[table] for node in nodes if table in node.checksums and is_same_version}
        if len(set(counts.values())) > 1 or len(checksums) > 1:
            listed = ", ".join(f"{rows}{'+' * (rows == MAX_COUNTED_ROWS)} on {name}" for name, rows in counts.items())
            text = f"the table {table} has different rows on the nodes ({listed})"
            command = _build_reload_command(database, table)
            advice = f"while nobody writes to it, run this here, where NODE has the right rows: {command}"
            problems.append(build_table_problem("table-differs", text, command, advice))
    return problems[:MAX_DETAILED_TABLES]


def _build_reload_command(database: str, table: str) -> str:
    """Return the command that copies one node's table to all nodes.

    The site's own account loads the dump, because the site has written the triggers in it (decision 0050).
    """
    style = hints.get_style()
    with hints.use_style(replace(style, is_webha=True)):  # pyinfra has no tasks for these two commands
        ssh, client = str(hints.TaskHint("ssh")), str(hints.TaskHint("sql", site=style.site))
    dump = f"mariadb-dump --single-transaction --skip-add-locks -- {database} {quote(table)}"
    return f"(umask 077; {ssh} NODE {dump} > table.sql) && {client} --binary-mode < table.sql"
