"""Detect tables that are unsuitable for Galera, and build the SQL that fixes them.

This module does no I/O, so that the status and the import can share it.

Galera finds a changed row on the other nodes by its primary key. Without one it scans the whole table for each row, so
one UPDATE of many rows stalls every write in the cluster. Rows of MyISAM, Aria and other engines are not replicated at
all.
"""

from dataclasses import dataclass

from webha.ground.forms import AsJson
from webha_node.sql import quoted

FEW = 5  # tables that are reported together with their fix
_ROW = "webha_row"  # The column is invisible, so SELECT * and INSERT without a column list work as before (MariaDB, "Invisible Columns").
# A UNIQUE key on entire NOT NULL columns serves as the primary key and is listed as such.
_QUESTION = (
    "SET NAMES utf8mb4; SELECT t.table_name, t.engine, MAX(IF(c.extra LIKE '%auto_increment%', c.column_name, '')), MAX(c.column_key='PRI') "
    "FROM information_schema.tables t JOIN information_schema.columns c USING (table_schema, table_name) "
    # Without its own condition on the schema, MariaDB reads the columns of every database, the views of sys included.
    "WHERE t.table_schema='{0}' AND c.table_schema='{0}' AND t.table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') GROUP BY t.table_name, t.engine "
    "HAVING t.engine<>'InnoDB' OR NOT MAX(c.column_key='PRI')"
)


@dataclass(frozen=True)
class Unfit(AsJson):
    """A table that is unsuitable for Galera, with the reason (``why``) and the SQL fix (``mend``).

    If only one node has the correct rows, the fix must run on that node. It starts with USE, because a point-in-time
    restore replays only statements that ran in the site's database.
    """

    name: str
    why: str
    mend: str


def question(database: str) -> str:
    """Return the SQL that lists unsuitable tables, on one line and without double quotes.

    ``database`` must be a plain identifier.
    """
    return _QUESTION.format(database)


def unfit(database: str, output: str) -> tuple[Unfit, ...]:
    """Parse the output of the query from :func:`build_table_check_query`.

    The output is that of ``mariadb -N -B``: one tab-separated line per table.
    """
    problems = []
    for line in filter(None, output.splitlines()):
        name, engine, auto_increment_column, has_primary_key = line.split("\t")
        if engine != "InnoDB":
            problems.append(Unfit(name, f"is {engine}, which Galera does not replicate", _replicated(database, name)))
        if has_primary_key != "1":
            problems.append(Unfit(name, "has no primary key", _keyed(database, name, auto_increment_column)))
    return tuple(problems)


def sentences(problems: tuple[Unfit, ...]) -> list[str]:
    """Return a line with the fix for each of the first few problems, and one that lists the rest."""
    lines = [f"the table {problem.name} {problem.why}: {problem.mend}" for problem in problems[:FEW]]
    if len(problems) > FEW:
        lines.append(
            f"the same is true of {len(problems) - FEW} more tables: {', '.join(problem.name for problem in problems[FEW:])}"
        )
    return lines


def _keyed(database: str, name: str, auto_increment_column: str) -> str:
    """Return the SQL that adds a primary key, on the AUTO_INCREMENT column or a new invisible one."""
    key = f"PRIMARY KEY ({quoted(auto_increment_column)})" if auto_increment_column else ""
    new_column = f"COLUMN {_ROW} BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY INVISIBLE"
    return f"USE {quoted(database)}; ALTER TABLE {quoted(name)} ADD {key or new_column};"


def _replicated(database: str, name: str) -> str:
    """Return the SQL that converts a table to InnoDB and replicates this node's rows to all nodes.

    With ALTER TABLE … ENGINE alone, each node would keep its own rows.
    """
    old, new, backup = (quoted(table) for table in (name, f"{name}_new", f"{name}_old"))
    return (
        f"USE {quoted(database)}; CREATE TABLE {new} LIKE {old}; ALTER TABLE {new} ENGINE=InnoDB; INSERT INTO {new} SELECT * FROM {old}; "
        f"RENAME TABLE {old} TO {backup}, {new} TO {old};"
    )
