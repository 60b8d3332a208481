"""Convert the tables that Galera does not replicate. MariaDB refuses to write to them (wsrep_mode)."""

from collections.abc import Iterable
from dataclasses import dataclass
from shlex import quote

from pyinfra.context import host

from webha.galera.facts import SQL_COMMAND, SQL_STDIN_COMMAND
from webha.ground import probe, shell
from webha.ground.conversions import JsonSerializable
from webha.ground.fact import Probe
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import get_fact_from_hosts
from webha.run.summary import add_final_note
from webha_node.monitor.conditions import FORMER_TABLE_PREFIX
from webha_node.system.sql import quote_identifier

_NEW_TABLE = "webha_converting"
_QUERY = (
    "SELECT HEX(table_schema), HEX(table_name), COALESCE(table_rows, 1) > 0, (SELECT COUNT(*) "
    "FROM information_schema.triggers WHERE event_object_schema = table_schema AND event_object_table = table_name) "
    "FROM information_schema.tables WHERE engine IN ('MyISAM', 'Aria', 'MEMORY', 'CSV', 'ARCHIVE') "
    "AND table_type = 'BASE TABLE' AND table_schema NOT IN ('mysql', 'sys', 'information_schema', "
    f"'performance_schema') AND table_name <> '{_NEW_TABLE}' "
    f"AND LEFT(table_name, {len(FORMER_TABLE_PREFIX)}) <> '{FORMER_TABLE_PREFIX}'"
)
# Writes are refused from the start, so none is lost during the copy. Large tables replicate in fragments.
_PREPARATION = (
    "SET NAMES utf8mb4; SET GLOBAL wsrep_mode = 'DISALLOW_LOCAL_GTID'; "
    "SET SESSION sql_mode = 'NO_AUTO_VALUE_ON_ZERO', wsrep_trx_fragment_size = 33554432;\n"
)


@dataclass(frozen=True)
class LocalTable(JsonSerializable):
    database: str
    name: str
    has_rows: bool
    has_triggers: bool


class UnreplicatedTables(Probe[tuple[LocalTable, ...]]):
    """The tables whose rows stay on the node that wrote them. None if MariaDB does not answer."""

    def command(self) -> str:
        return probe.build_script({"tables": f"{SQL_COMMAND} {quote(_QUERY)} 2>/dev/null || echo unknown"})

    def answer(self, answers: probe.Answers) -> tuple[LocalTable, ...]:
        rows = (line.split("\t") for line in answers["tables"].lines if line != "unknown")
        return tuple(
            LocalTable(bytes.fromhex(database).decode(), bytes.fromhex(name).decode(), rows != "0", triggers != "0")
            for database, name, rows, triggers in rows
        )


def build_conversion_sql(table: LocalTable, *, keeps_old: bool) -> str:
    """Return the SQL that replicates this node's rows. With ALTER TABLE alone, each node would keep its own."""
    name, old = quote_identifier(table.name), quote_identifier(f"{FORMER_TABLE_PREFIX}{table.name}"[:64])
    return (
        f"USE {quote_identifier(table.database)}; DROP TABLE IF EXISTS {_NEW_TABLE}; "
        f"CREATE TABLE {_NEW_TABLE} LIKE {name}; ALTER TABLE {_NEW_TABLE} ENGINE=InnoDB ROW_FORMAT=DYNAMIC; "
        f"INSERT INTO {_NEW_TABLE} SELECT * FROM {name}; RENAME TABLE {name} TO {old}, {_NEW_TABLE} TO {name};"
        + ("\n" if keeps_old else f" DROP TABLE {old};\n")
    )


@operation()
def replicated_tables(nodes: Iterable[str]) -> Commands:
    """Convert all tables of the sites to InnoDB, with this node's rows. Run this on the active node only.

    If another node has rows too, the former table is kept under another name.

    + nodes: names of all nodes in the cluster
    """
    tables = host.get_fact(UnreplicatedTables)
    if not tables:
        host.noop("all tables are replicated")
        return
    if names := [f"{table.database}.{table.name}" for table in tables if table.has_triggers]:
        raise shell.RefusedError(
            f"Galera does not replicate {', '.join(names)}, and triggers prevent the conversion to InnoDB: drop the "
            "triggers with webha sql, deploy, and create them again"
        )
    others = get_fact_from_hosts(UnreplicatedTables, [name for name in nodes if name != host.name]).values()
    filled = {(table.database, table.name) for found in others for table in found or () if table.has_rows}
    statements = _PREPARATION
    for table in tables:
        keeps_old = (table.database, table.name) in filled or None in others
        statements += build_conversion_sql(table, keeps_old=keeps_old)
        remark = f". The rows that other nodes had are in {FORMER_TABLE_PREFIX}{table.name} there" if keeps_old else ""
        add_final_note(
            f"The table {table.database}.{table.name} is converted to InnoDB, so that all nodes have it{remark}."
        )
    yield shell.build_script(SQL_STDIN_COMMAND, stdin=statements)
