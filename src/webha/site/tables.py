"""Detect tables that are unsuitable for Galera, and build the SQL that fixes them.

This module does no I/O, so that the status and the import can share it.

Galera finds a changed row on the other nodes by its primary key. Without one it scans the whole table for each row, so
one UPDATE of many rows stalls every write in the cluster. Rows of MyISAM, Aria and other engines are not replicated at
all, so MariaDB refuses to write them.
"""

from dataclasses import dataclass
from shlex import quote

from webha.ground.conversions import JsonSerializable
from webha.ground.problem import STATUS_HINT, Problem, build_problem
from webha.ground.text import split_lines
from webha_node.system.hints import TaskHint
from webha_node.system.sql import quote_identifier

MAX_DETAILED_TABLES = 5  # tables that are reported together with their fix
# The column is invisible, so SELECT * and INSERT without a column list work as before (MariaDB, "Invisible Columns").
_KEY_COLUMN = "webha_row"


@dataclass(frozen=True)
class TableProblem(JsonSerializable):
    """A table that is unsuitable for Galera, with the reason (``why``) and the SQL fix (``mend``).

    The fix is empty if a deploy repairs the table. It starts with USE, because a point-in-time restore replays only
    statements that ran in the site's database.
    """

    name: str
    why: str
    mend: str


def parse_table_problems(database: str, output: str) -> tuple[TableProblem, ...]:
    """Parse the output of the query from :func:`build_table_check_query`.

    The output is that of ``mariadb -N -B``: one tab-separated line per table.
    """
    problems = []
    for line in filter(None, split_lines(output)):
        name, engine, auto_increment_column, has_primary_key = line.split("\t")
        if engine != "InnoDB":
            problems.append(TableProblem(name, f"is {engine}, which Galera does not replicate", ""))
        if has_primary_key != "1":
            problems.append(
                TableProblem(name, "has no primary key", _build_primary_key_sql(database, name, auto_increment_column))
            )
    return tuple(problems)


def build_table_problem(code: str, text: str, command: str, advice: str) -> Problem:
    """Return a problem with a fix for root to run, unless a name in it cannot be printed and pasted exactly."""
    if "\\" in command or not command.isprintable():  # the client prints tabs and line feeds with a backslash
        return build_problem(code, text, STATUS_HINT, "first remove the special characters from its name and columns")
    return build_problem(code, text, command, advice)


def describe_table_problems(problems: tuple[TableProblem, ...]) -> list[Problem]:
    """Return a problem with the fix for each of the first few tables, and one that lists the rest."""
    found = [_describe_table_problem(table) for table in problems[:MAX_DETAILED_TABLES]]
    if others := [table.name for table in problems[MAX_DETAILED_TABLES:]]:
        text = f"the same is true of {len(others)} more tables: {', '.join(others)}"
        found.append(build_problem("table-unsuitable", text, STATUS_HINT, ""))
    return found


def _describe_table_problem(table: TableProblem) -> Problem:
    text = f"the table {table.name} {table.why}"
    if not table.mend:
        return build_problem("table-unsuitable", text, TaskHint("deploy"))
    return build_table_problem("table-unsuitable", text, f"mariadb -e {quote(table.mend)}", table.mend)


def _build_primary_key_sql(database: str, name: str, auto_increment_column: str) -> str:
    """Return the SQL that adds a primary key, on the AUTO_INCREMENT column or a new invisible one."""
    key = f"PRIMARY KEY ({quote_identifier(auto_increment_column)})" if auto_increment_column else ""
    new_column = f"COLUMN {_KEY_COLUMN} BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY INVISIBLE"
    return f"USE {quote_identifier(database)}; ALTER TABLE {quote_identifier(name)} ADD {key or new_column};"
