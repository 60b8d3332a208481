"""The queries and conditions that the status and the nodes' monitor share.

The status sends these queries itself, so that it works on a node whose programs are older or damaged.
"""

from collections.abc import Iterator, Mapping
from shlex import quote

from webha_node.system.commands import parse_pairs
from webha_node.system.crm_mon import CrmResource, CrmStatus

TARGET_FULL_PERCENT = 90  # of the backup target's disk
SHOW_UNITS_COMMAND = ("systemctl", "show", "-p", "Id,ActiveState,UnitFileState", "--")
# The nodes are not read at the same instant, so a table that has changed within this time may differ.
QUIET_SECONDS = 180
# The mount options show "ro" only if an administrator asked for it. Since Linux 6.15, an ext4 file system that an error
# made read-only still shows rw (and emergency_ro), and access(2) succeeds although writes fail. The check therefore
# creates a file in a world-writable directory.
SCRATCH_DIRECTORY = "/var/tmp"  # noqa: S108 (mktemp creates the file)
READ_ONLY_CHECK_SCRIPT = """\
for d in / /var {brick}; do [ ! -d $d ] || [ -w $d ] || echo $d; done
f=$(LC_ALL=C mktemp -p {scratch} webha.XXXXXX 2>&1) && rm -f "$f" || \
case $f in *Read-only*|*Input/output*) echo {scratch};; esac"""
# A UNIQUE key on entire NOT NULL columns serves as the primary key and is listed as such.
FORMER_TABLE_PREFIX = "webha_old_"  # of a converted table whose rows differed between the nodes
_TABLE_CHECK_QUERY = (
    "SET NAMES utf8mb4; SELECT t.table_name, t.engine, MAX(IF(c.extra LIKE '%auto_increment%', c.column_name, '')), "
    "MAX(c.column_key='PRI') FROM information_schema.tables t JOIN information_schema.columns c USING (table_schema, "
    "table_name) "
    # Without its own condition on the schema, MariaDB reads the columns of every database, the views of sys included.
    "WHERE t.table_schema='{0}' AND c.table_schema='{0}' AND t.table_type IN ('BASE TABLE', "
    f"'SYSTEM VERSIONED') AND t.table_name NOT RLIKE '^{FORMER_TABLE_PREFIX}' GROUP BY t.table_name, t.engine "
    "HAVING t.engine<>'InnoDB' OR NOT MAX(c.column_key='PRI')"
)


def build_table_check_query(database: str) -> str:
    """Return the SQL that lists unsuitable tables, on one line and without double quotes.

    ``database`` must be a plain identifier.
    """
    return _TABLE_CHECK_QUERY.format(database)


def build_read_only_script(brick: str) -> str:
    return READ_ONLY_CHECK_SCRIPT.format(brick=quote(brick), scratch=SCRATCH_DIRECTORY)


def find_unsafe_variables(variables: Mapping[str, str]) -> Iterator[str]:
    """Yield the names of the MariaDB variables that put acknowledged writes at risk. Names are in lower case."""
    if variables.get("innodb_flush_log_at_trx_commit", "1") not in ("1", "3"):  # 3 is like 1, with one extra flush
        yield "innodb_flush_log_at_trx_commit"
    # With a binary log, crash recovery keeps only the commits that are in that log, and InnoDB rolls back the rest.
    if variables.get("log_bin", "OFF") != "OFF" and variables.get("sync_binlog", "1") != "1":
        yield "sync_binlog"
    if variables.get("wsrep_on", "ON") != "ON":
        yield "wsrep_on"
    if variables.get("wsrep_osu_method", "TOI") == "RSU":
        yield "wsrep_osu_method"


def parse_unit_states(text: str) -> dict[str, tuple[str, str]]:
    """Return each unit's ActiveState and UnitFileState from the output of ``SHOW_UNITS_COMMAND``."""
    blocks = [parse_pairs(block) for block in text.split("\n\n")]
    complete = [block for block in blocks if block.keys() >= {"Id", "ActiveState", "UnitFileState"}]
    return {block["Id"]: (block["ActiveState"], block["UnitFileState"]) for block in complete}


def is_off_at_boot(unit_file_state: str) -> bool:
    return unit_file_state in ("disabled", "enabled-runtime", "masked", "masked-runtime")


def list_failed_resources(status: CrmStatus) -> list[CrmResource]:
    return [resource for resource in status.resources if resource.failed or resource.blocked]


def compute_restore_bytes(point: Mapping[str, int], *, is_staged: bool) -> int:
    """Return the space that a restore of a point needs, or 0 for a point from before 0.6.0."""
    return point.get("scratch_bytes", 0) + (0 if is_staged else point.get("staged_bytes", 0))
