"""Restore MariaDB sequences that were dumped as ordinary tables.

phpMyAdmin and MySQL's mysqldump do not know about sequences, and dump their contents as a table.
"""

import re

from webha_node.sql import database
from webha_node.sql.login import Login
from webha_node.system.sql import quote_identifier

_SEQUENCE_COLUMNS = (
    "next_not_cached_value,minimum_value,maximum_value,start_value,increment,cache_size,cycle_option,cycle_count"
)
_SEQUENCE_ROW_PATTERN = re.compile(r"(?:-?[0-9]+\t){7}[0-9]+\n")
# HEX, because a name may contain line breaks.
_SEQUENCE_TABLES_QUERY = f"""SELECT HEX(table_name) FROM information_schema.tables JOIN information_schema.columns \
USING (table_schema, table_name)
WHERE table_schema='{{}}' AND table_type='BASE TABLE' GROUP BY table_name HAVING GROUP_CONCAT(column_name ORDER \
BY ordinal_position)='{_SEQUENCE_COLUMNS}'"""
# NOCACHE, because Galera does not accept a sequence cache.
_CONVERT_SQL = """DROP TABLE {0}; CREATE SEQUENCE {0} START WITH {4} MINVALUE {2} MAXVALUE {3} INCREMENT BY {5} NOCACHE {6}; DO SETVAL({0}, {1}, 0);"""  # noqa: E501


def convert_tables_to_sequences(database_name: str, login: Login) -> None:
    """Convert each table with a sequence's columns and one row of integers into a sequence, keeping its position.

    The site has chosen the names and values, so the statements that contain them run under its ``login``.
    """
    for encoded_name in database.run_sql(_SEQUENCE_TABLES_QUERY.format(database_name)).split():
        table = quote_identifier(bytes.fromhex(encoded_name).decode())
        rows = login.run_sql(f"SELECT {_SEQUENCE_COLUMNS} FROM {table} LIMIT 2", database_name)
        if _SEQUENCE_ROW_PATTERN.fullmatch(rows):
            next_value, min_value, max_value, start, step, _, cycle, _ = rows.split()
            cycle_clause = "CYCLE" if cycle == "1" else "NOCYCLE"
            statements = _CONVERT_SQL.format(table, next_value, min_value, max_value, start, step, cycle_clause)
            login.run_sql(statements, database_name)
