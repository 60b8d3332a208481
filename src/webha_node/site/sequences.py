"""Restore MariaDB sequences that were dumped as ordinary tables.

phpMyAdmin and MySQL's mysqldump do not know about sequences, and dump their contents as a table.
"""

from webha_node.site import database
from webha_node.sql import quoted

_COLUMNS = "next_not_cached_value,minimum_value,maximum_value,start_value,increment,cache_size,cycle_option,cycle_count"
_TABLES = f"""SELECT table_name FROM information_schema.tables JOIN information_schema.columns USING (table_schema, table_name)
WHERE table_schema='{{}}' AND table_type='BASE TABLE' GROUP BY table_name HAVING GROUP_CONCAT(column_name ORDER BY ordinal_position)='{_COLUMNS}'"""
# NOCACHE, because Galera does not accept a sequence cache.
_MADE = """DROP TABLE {0}; CREATE SEQUENCE {0} START WITH {4} MINVALUE {2} MAXVALUE {3} INCREMENT BY {5} NOCACHE {6}; DO SETVAL({0}, {1}, 0);"""


def made(database_name: str) -> None:
    """Convert each table that has exactly a sequence's columns into a sequence, keeping its position."""
    for table in database.ask(_TABLES.format(database_name)).splitlines():
        qualified_name = f"`{database_name}`.{quoted(table)}"
        if row := database.ask(f"SELECT {_COLUMNS} FROM {qualified_name}").split():
            next_value, min_value, max_value, start, step, _, cycle, _ = row
            cycle_clause = "CYCLE" if cycle == "1" else "NOCYCLE"
            database.ask(f"USE `{database_name}`; " + _MADE.format(qualified_name, next_value, min_value, max_value, start, step, cycle_clause))
