"""Tables that do not belong into a Galera cluster, each with the statement that mends it. Pure: the status and the import ask the same.

Galera looks for a changed row by the primary key on every other node. Without one it reads the whole table for each row, and one UPDATE of
many rows holds up every write of the cluster. Rows of MyISAM, Aria and other engines are not replicated at all.
"""

from dataclasses import dataclass

from webha.ground.forms import AsJson
from webha_node.sql import quoted

FEW = 5  # tables that are named with their statement
_ROW = "webha_row"  # invisible: SELECT * and INSERT without a list of columns stay as they are (MariaDB, "Invisible Columns")
# A UNIQUE key whose columns are whole and NOT NULL serves as the primary one, and is listed as that.
_QUESTION = (
    "SET NAMES utf8mb4; SELECT t.table_name, t.engine, MAX(IF(c.extra LIKE '%auto_increment%', c.column_name, '')), MAX(c.column_key='PRI') "
    "FROM information_schema.tables t JOIN information_schema.columns c USING (table_schema, table_name) "
    # Without its own condition on the schema, MariaDB reads the columns of every database, the views of sys included.
    "WHERE t.table_schema='{0}' AND c.table_schema='{0}' AND t.table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') GROUP BY t.table_name, t.engine "
    "HAVING t.engine<>'InnoDB' OR NOT MAX(c.column_key='PRI')"
)


@dataclass(frozen=True)
class Unfit(AsJson):
    """A table, what is wrong with it, and the SQL that mends it (on the node that has the right rows, where only one has them).

    It begins with USE: a restore to a second replays only what was done in the site's database.
    """

    name: str
    why: str
    mend: str


def question(database: str) -> str:
    """Return the statements that list the tables that are unfit, on one line, without double quotes. ``database``: a plain name."""
    return _QUESTION.format(database)


def unfit(database: str, answer: str) -> tuple[Unfit, ...]:
    """Return the tables that the client's answer to :func:`question` names (``mariadb -N -B``: a line each, tabs between)."""
    found = []
    for line in filter(None, answer.splitlines()):
        name, engine, counter, keyed = line.split("\t")
        if engine != "InnoDB":
            found.append(Unfit(name, f"is {engine}, which Galera does not replicate", _replicated(database, name)))
        if keyed != "1":
            found.append(Unfit(name, "has no primary key", _keyed(database, name, counter)))
    return tuple(found)


def sentences(found: tuple[Unfit, ...]) -> list[str]:
    """Return a line for each of the first tables, with its statement, and how many more there are. Empty: all are fit."""
    lines = [f"the table {one.name} {one.why}: {one.mend}" for one in found[:FEW]]
    if len(found) > FEW:
        lines.append(
            f"the same is true of {len(found) - FEW} more tables: {', '.join(one.name for one in found[FEW:])}"
        )
    return lines


def _keyed(database: str, name: str, counter: str) -> str:
    """Return the statement for a primary key: the column that counts already, or a new one that nobody sees."""
    key = f"PRIMARY KEY ({quoted(counter)})" if counter else ""
    new = f"COLUMN {_ROW} BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY INVISIBLE"
    return f"USE {quoted(database)}; ALTER TABLE {quoted(name)} ADD {key or new};"


def _replicated(database: str, name: str) -> str:
    """Return the statements that carry this node's rows to all. ALTER TABLE … ENGINE alone would keep on each node what it has."""
    old, new, kept = (quoted(one) for one in (name, f"{name}_new", f"{name}_old"))
    return (
        f"USE {quoted(database)}; CREATE TABLE {new} LIKE {old}; ALTER TABLE {new} ENGINE=InnoDB; INSERT INTO {new} SELECT * FROM {old}; "
        f"RENAME TABLE {old} TO {kept}, {new} TO {old};"
    )
