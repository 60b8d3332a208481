"""A minimal parser for mariadb-binlog(1) output that finds transactions and schema changes."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import takewhile

_EVENT_HEADER_PATTERN = re.compile(rb"^#\d{6} +\d{1,2}:\d\d:\d\d server id \d+ .*?\t(.*)$")
_GTID_PATTERN = re.compile(r"GTID (\d+-\d+-\d+)\b")
# Lines of a query event that are not part of the statement itself.
_BOILERPLATE_PATTERN = re.compile(r"(use |SET (@@|TIMESTAMP)|/\*!|/\*M!|DELIMITER )")
_STATEMENT_TERMINATOR = "/*!*/;"
_QUERY_EVENT_PREFIXES = ("Query\t", "Query_compressed\t")  # long statements are compressed with log_bin_compress
_SCHEMA_CHANGE_PATTERN = re.compile(
    r"\s*(?>/\*.*?\*/\s*)*(CREATE|ALTER|DROP|TRUNCATE|RENAME)\s+(?!USER\b|ROLE\b)", re.IGNORECASE | re.DOTALL
)


@dataclass
class BinlogSummary:
    """The number of transactions in binary logs, and their SQL statements (not row events) by GTID."""

    transactions: int = 0
    statements: dict[str, str] = field(default_factory=dict)


def summarize_binlog(lines: Iterable[bytes]) -> BinlogSummary:
    summary, gtid = BinlogSummary(), ""
    for event_info, event_lines in parse_events(lines):
        if (gtid_match := _GTID_PATTERN.match(event_info)) is not None:
            gtid = gtid_match[1]
            summary.transactions += 1
        elif event_info.startswith(_QUERY_EVENT_PREFIXES):
            statement_lines = takewhile(lambda line: line != _STATEMENT_TERMINATOR, event_lines)
            summary.statements[gtid] = "\n".join(
                line for line in statement_lines if not _BOILERPLATE_PATTERN.match(line)
            )
    return summary


def parse_events(lines: Iterable[bytes]) -> Iterator[tuple[str, list[str]]]:
    """Yield each event's description from its header line, and its following lines if it is a query."""
    event_info, event_lines = "", list[str]()
    for line in lines:
        header = _EVENT_HEADER_PATTERN.match(line)
        if header is not None or line.startswith(b"# at "):
            if event_info:
                yield event_info, event_lines
            event_info, event_lines = header[1].decode("utf-8", "replace") if header is not None else "", []
        elif event_info.startswith(_QUERY_EVENT_PREFIXES):
            event_lines.append(line.decode("utf-8", "replace").rstrip())
    if event_info:
        yield event_info, event_lines


def find_skipped_schema_changes(unfiltered: BinlogSummary, filtered: BinlogSummary, database: str) -> list[str]:
    """Return the schema changes to ``database`` that are missing from the ``filtered`` logs.

    Filtering by database drops a statement that ran in a session with another default database.
    """
    name = re.escape(database)
    database_pattern = re.compile(
        rf"(`{name}`|\b{name})\s*\.|\A(?>.*?\b(DATABASE|SCHEMA)\b).*(`{name}`|\b{name}\b)", re.IGNORECASE | re.DOTALL
    )
    return [
        statement
        for gtid, statement in unfiltered.statements.items()
        if gtid not in filtered.statements
        and _SCHEMA_CHANGE_PATTERN.match(statement)
        and database_pattern.search(statement)
    ]
