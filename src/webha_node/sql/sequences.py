"""Restore MariaDB sequences that were dumped as ordinary tables.

phpMyAdmin and MySQL's mysqldump do not know about sequences, and dump their contents as a table.
"""

from webha_node.sql import database
from webha_node.system.sql import quote_identifier

_SEQUENCE_COLUMNS = (
    "next_not_cached_value,minimum_value,maximum_value,start_value,increment,cache_size,cycle_option,cycle_count"
)
_SEQUENCE_TABLES_QUERY = f"""SELECT table_name FROM information_schema.tables JOIN information_schema.columns USING \
(table_schema, table_name)
WHERE table_schema='{{}}' AND table_type='BASE TABLE' GROUP BY table_name HAVING GROUP_CONCAT(column_name ORDER \
BY ordinal_position)='{_SEQUENCE_COLUMNS}'"""
# NOCACHE, because Galera does not accept a sequence cache.
_CONVERT_SQL = """DROP TABLE {0}; CREATE SEQUENCE {0} START WITH {4} MINVALUE {2} MAXVALUE {3} INCREMENT BY {5} NOCACHE {6}; DO SETVAL({0}, {1}, 0);"""  # noqa: E501


def convert_tables_to_sequences(database_name: str) -> None:
    """Convert each table that has exactly a sequence's columns into a sequence, keeping its position."""
    for table in database.run_sql(_SEQUENCE_TABLES_QUERY.format(database_name)).splitlines():
        qualified_name = f"`{database_name}`.{quote_identifier(table)}"
        if row := database.run_sql(f"SELECT {_SEQUENCE_COLUMNS} FROM {qualified_name}").split():
            next_value, min_value, max_value, start, step, _, cycle, _ = row
            cycle_clause = "CYCLE" if cycle == "1" else "NOCYCLE"
            database.run_sql(
                f"USE `{database_name}`; "
                + _CONVERT_SQL.format(qualified_name, next_value, min_value, max_value, start, step, cycle_clause)
            )
