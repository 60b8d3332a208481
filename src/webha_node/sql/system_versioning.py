"""Adapt dumps of system-versioned tables (mariadb-dump --dump-history) to the local server.

A current row ends at the server's maximum timestamp, which is in 2038 before MariaDB 11.5 and in 2106 since then. An
older server refuses the later timestamp. A newer server treats a row with the earlier one as history, so the table
would look empty.
"""

import re
from collections.abc import Iterable, Iterator

from webha_node.sql import database

# Either maximum timestamp, in whatever time zone the dump was made.
_MAX_TIMESTAMP_PATTERN = re.compile(rb"(?<=[,(])'(?:2038-01-1[89]|2106-02-0[67]) \d\d:\d\d:(?:07|15)\.999999'(?=[,)])")
_HISTORY_START_MARKER = (
    b"@old_system_versioning_insert_history="  # starts a versioned table; at its end, this name follows the "="
)
_MAX_TIMESTAMP_2038, _MAX_TIMESTAMP_2106 = b"FROM_UNIXTIME(2147483647.999999)", b"FROM_UNIXTIME(4294967295.999999)"


def query_max_timestamp() -> bytes:
    """Return an SQL expression for the local server's maximum timestamp, or raise DatabaseError."""
    supports_2106 = database.run_sql(f"SELECT {_MAX_TIMESTAMP_2106.decode()} IS NOT NULL").strip() == "1"
    return _MAX_TIMESTAMP_2106 if supports_2106 else _MAX_TIMESTAMP_2038


def rewrite_row_end_timestamps(lines: Iterable[bytes], max_timestamp: bytes) -> Iterator[bytes]:
    """Yield the dump's lines, with current rows of versioned tables ending at ``max_timestamp``."""
    in_versioned_table = False
    for line in lines:
        if line.startswith(b"/*M!") and b"system_versioning_insert_history" in line:
            in_versioned_table = _HISTORY_START_MARKER in line
        yield _MAX_TIMESTAMP_PATTERN.sub(max_timestamp, line) if in_versioned_table else line
