"""Rewrite a foreign SQL dump, line by line, so that MariaDB accepts it and Galera replicates it.

This module does no I/O. Row data is never changed: everything from a line that starts with INSERT or REPLACE to the
line that ends with an unquoted semicolon counts as data. A continuation line is never mistaken for a new statement, for
example in the body of a routine or where a column is named like a command.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from typing import Literal

DATA_PATTERN = re.compile(rb"[ \t]*(INSERT|REPLACE)\b", re.IGNORECASE)
CREATE_TABLE_PATTERN = re.compile(rb"[ \t]*CREATE\s+(OR\s+REPLACE\s+)?TABLE\b", re.IGNORECASE)
_DEFAULT_DELIMITER = b";"
_VERSION_COMMENT_PATTERN = re.compile(rb"/\*M?!\d* ?")  # version-dependent comments, such as /*!40000 … */
_COLLATION_PATTERN = re.compile(
    rb"(COLLATE\s*=?\s*|collation_connection\s*=\s*)(['\"]?)([a-z0-9]+_[a-z0-9_]+)\2", re.IGNORECASE
)
# A string literal, whose contents are never changed.
_STRING_REGEX = rb"""'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*\""""
_STRING_OR_COMMENT_PATTERN = re.compile(rb"%s|(?:--\s|#).*|/\*(?!M?!).*?\*/" % _STRING_REGEX)  # strings and comments
# Storage engines that hold rows but are not replicated or not installed here. Engines that expose another table's rows
# are left alone. MySQL 4 writes TYPE for ENGINE, but has no triggers or routines, so in their bodies "type" is a
# column.
_ENGINE_PATTERN, _ENGINE_IN_BODY_PATTERN = (
    re.compile(
        rb"(%s)|\b%s\s*=\s*(?:MyISAM|InnoDB|Aria|Maria|MEMORY|HEAP|ARCHIVE|CSV|TokuDB|ROCKSDB|NDB(?:CLUSTER)?)\b"
        % (_STRING_REGEX, word),
        re.IGNORECASE,
    )
    for word in (rb"(?:ENGINE|TYPE)", rb"ENGINE")
)
# Galera accepts a sequence cache only if each node counts with its own offset. Without a cache, the sequence produces
# the same numbers as before.
_SEQUENCE_CACHE_PATTERN = re.compile(rb"^(CREATE SEQUENCE\b.*?)\bcache [1-9]\d*", re.IGNORECASE)
# Table options to remove. The default row format accepts keys of any length, whereas a COMPACT table fails with "Index
# column size too large". A sequence that was dumped as a table is converted after the import
# (webha_node.site.sequences).
_REMOVED_OPTIONS_PATTERN = re.compile(
    rb"\s+(?:ROW_FORMAT\s*=\s*(?:FIXED|PAGE|COMPACT|REDUNDANT|TOKUDB_\w+)|SEQUENCE\s*=\s*1)\b", re.IGNORECASE
)
_ACCOUNT_REGEX = rb"(?:`[^`]*`|'[^']*'|\"[^\"]*\"|[\w.%-]+)"
_DEFINER_PATTERN = re.compile(
    rb"\bDEFINER\s*=\s*(?:CURRENT_USER(?:\(\))?|%s(?:\s*@\s*%s)?)\s*" % (_ACCOUNT_REGEX, _ACCOUNT_REGEX), re.IGNORECASE
)
# MySQL 8's invisible primary key (sql_generate_invisible_primary_key). MariaDB ignores INVISIBLE inside the version
# comment, and would show the column. phpMyAdmin adds AUTO_INCREMENT only later, and MariaDB requires a default until
# then. MariaDB has a different keyword for invisible indexes, so those become normal indexes.
_INVISIBLE_REWRITES = tuple(
    (re.compile(regex, re.IGNORECASE), replacement)
    for regex, replacement in (
        (rb"(AUTO_INCREMENT )/\*!80023 INVISIBLE \*/", rb"\1INVISIBLE"),
        (rb"(`my_row_id` bigint unsigned NOT NULL )INVISIBLE\b", rb"\1DEFAULT 0 INVISIBLE"),
        (rb"(\bKEY\b.*\)) INVISIBLE\b", rb"\1"),
    )
)
# Statements about the source server (its replication position, binary log, accounts and other databases), and locks,
# which Galera does not replicate.
_DROPPED_STATEMENT_PATTERN = re.compile(
    rb"""(SET\s+(@@)?(GLOBAL|PERSIST)\b | SET\s+((@@)?SESSION[.\s]\s*)?(SQL_LOG_BIN|GTID_\w+)\b | SET\s+@MYSQLDUMP_TEMP_LOG_BIN
    | (UN)?LOCK\s+TABLES?\b | (DROP|ALTER)\s+(DATABASE|SCHEMA)\b | FLUSH\b | GRANT\b | REVOKE\b | SET\s+(PASSWORD|(DEFAULT\s+)?ROLE)\b | EXECUTE\s+IMMEDIATE\s+CONCAT\('SET\ ROLE
    | (CREATE|ALTER|DROP|RENAME)\s+(OR\s+REPLACE\s+)?(USER|ROLE|TABLESPACE|LOGFILE\s+GROUP|SERVER)\b
    | CHANGE\s+(MASTER|REPLICATION)\b | (START|STOP|RESET)\s+(ALL\s+)?(SLAVE|REPLICA)S?\b | (UN)?INSTALL\b)""",  # noqa: E501
    re.IGNORECASE | re.VERBOSE,
)
# Sandbox line of MariaDB's dumps; the client runs with --sandbox anyway
_SANDBOX_PATTERN = re.compile(rb"/\*M?!999999")
_NAME_REGEX = rb"[`\"]?([^`\"\s;.(]+)[`\"]?"
_USE_DATABASE_PATTERN = re.compile(
    rb"(?:CREATE\s+(?:DATABASE|SCHEMA)\s+(?:/\*!\d+ )?(?:IF\s+NOT\s+EXISTS\s*)?(?:\*/\s*)?|USE\s+)[`\"]?([^`\"\s;]+)",
    re.IGNORECASE,
)
# A dot inside quotes is part of the name.
_TABLE_NAME_PATTERN = re.compile(
    rb"CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?(?:`([^`]+)`|\"([^\"]+)\"|([^`\"\s;.(]+))(\s*\.)?", re.IGNORECASE
)
# How most programs name the database in a comment: "-- Host: localhost    Database: shop".
_DATABASE_COMMENT_PATTERN = re.compile(rb".*\b(?:Database|Schema)\s*[:-]\s*%s" % _NAME_REGEX, re.IGNORECASE)
# Phpmyadmin holds phpMyAdmin's settings
_SYSTEM_DATABASES = {
    b"mysql",
    b"sys",
    b"information_schema",
    b"performance_schema",
    b"phpmyadmin",
}
_CLIENT_COMMAND_PATTERN = re.compile(rb"(\\|(system|source|tee|pager|edit)\s)", re.IGNORECASE)
_MAX_QUOTED_CHARS = 60  # how much of a line an error message quotes
# Statements that start a multi-statement transaction. mariadb-dump 11.8 puts the first form around each table
# (--no-autocommit); phpMyAdmin writes the others.
_TRANSACTION_START_PATTERN = re.compile(
    rb"(SET\s+(@OLD_AUTOCOMMIT\b|(@@|SESSION\s+)?AUTOCOMMIT\s*=)|START TRANSACTION\s*;)", re.IGNORECASE
)
DELIMITER_PATTERN = re.compile(rb"DELIMITER\s+(\S+)", re.IGNORECASE)


class DumpError(Exception):
    """A dump that cannot be imported; the message gives the reason."""


def strip_transaction_starts(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the dump's lines except those that start a transaction, so each statement commits alone.

    Galera replicates a transaction as one write set, which is held in memory and limited to 2 GB (wsrep_max_ws_size).
    The bodies of routines are left unchanged.
    """
    in_routine_body = False
    for line in lines:
        if (match := DELIMITER_PATTERN.match(line)) is not None:
            in_routine_body = match[1] != _DEFAULT_DELIMITER
        elif not in_routine_body and _TRANSACTION_START_PATTERN.match(line):
            continue
        yield line


def rewrite_dump(lines: Iterable[bytes], collation: Callable[[bytes], bytes] = bytes) -> Iterator[bytes]:
    """Yield the dump's lines, rewritten for this cluster.

    ``collation`` maps the name of a collation to one that the server supports. DEFINER clauses are removed, so views,
    triggers and routines belong to the account that loads the dump. System databases are also removed, as is the old
    database name in front of table names.

    Raises DumpError if the dump covers more than one database or contains a command for the client.
    """
    rewriter = _DumpRewriter(collation)
    for line in lines:
        ready_lines = rewriter.feed_line(line)
        if not rewriter.in_system_database:
            yield from ready_lines
    yield from rewriter.flush_statement()  # a final statement without a delimiter


class _DumpRewriter:
    """A line-by-line dump rewriter that tracks which statement or comment each line belongs to."""

    def __init__(self, collation: Callable[[bytes], bytes]) -> None:
        self.in_system_database = False  # true while the lines belong to a system database
        self._map_collation = collation
        self._delimiter, self._in_string = _DEFAULT_DELIMITER, False
        self._state: Literal["", "data", "dropped", "statement", "comment"] = ""  # "": between statements
        self._databases: dict[bytes, None] = {}
        self._tables = {b"new", b"old"}  # in a trigger, NEW and OLD name rows
        self._pending_lines: list[bytes] = []  # the statement being read
        self._source_database = b""  # the database's name on the source server

    def feed_line(self, line: bytes) -> Sequence[bytes]:
        """Process one line and return the lines that are ready to run.

        Row data is returned at once, other statements when they end, and dropped statements never.
        """
        text = line if self._state else line.lstrip(b" \t")
        if self._state == "data" or (not self._state and DATA_PATTERN.match(text)):
            rewritten_line = line if self._state else self._strip_database_from_insert(line)
            self._in_string ^= _has_odd_quote_count(line)
            self._state = "data" if self._in_string or not line.rstrip().endswith(self._delimiter) else ""
            return (rewritten_line,)
        if self._state == "comment" or (not self._state and text.startswith((b"/* ", b"/*\n", b"/*\r", b"/**"))):
            self._state = "" if b"*/" in line else "comment"
            return (self._scan_comment_for_database(line),)
        if not self._state:
            if (match := DELIMITER_PATTERN.match(text)) is not None:
                self._delimiter = match[1]
                return (line,)
            if not text.strip() or text.startswith((b"--", b"#")) or _SANDBOX_PATTERN.match(text):
                return () if _SANDBOX_PATTERN.match(text) else (self._scan_comment_for_database(line),)
            self._state = self._classify_statement(text)
        if self._state == "statement":
            self._pending_lines.append(line)
        if not line.rstrip().endswith(self._delimiter):
            return ()
        self._state = ""
        return self.flush_statement()

    def flush_statement(self) -> Sequence[bytes]:
        """Return the rewritten lines of the buffered statement, and clear the buffer."""
        lines, self._pending_lines = [self._rewrite_statement_line(line) for line in self._pending_lines], []
        if not self._source_database or (
            lines and not CREATE_TABLE_PATTERN.match(lines[0]) and self._is_database_name_ambiguous(lines)
        ):
            return lines
        return [
            _compile_database_prefix_pattern(self._source_database).sub(lambda match: match[1] or b"", line)
            for line in lines
        ]

    def _is_database_name_ambiguous(self, lines: Iterable[bytes]) -> bool:
        """Return True if a table or alias has the same name as the source database.

        The name may then qualify a column, and must not be removed.
        """
        return self._source_database in self._tables or any(
            _compile_table_or_alias_pattern(self._source_database).search(_STRING_OR_COMMENT_PATTERN.sub(b"", line))
            for line in lines
        )

    def _scan_comment_for_database(self, line: bytes) -> bytes:
        if not self._source_database and (match := _DATABASE_COMMENT_PATTERN.match(line)) is not None:
            self._source_database = match[1].lower()
        return line

    def _classify_statement(self, line: bytes) -> Literal["dropped", "statement"]:
        """Decide whether to keep or drop the statement starting here, and record any database it names."""
        text = _VERSION_COMMENT_PATTERN.sub(b"", line, count=1) if line.startswith(b"/*") else line
        if (match := _USE_DATABASE_PATTERN.match(text)) is not None:
            self.in_system_database = match[1].lower() in _SYSTEM_DATABASES
            if not self.in_system_database:
                self._record_database_name(match[1].lower())
            return "dropped"
        if self.in_system_database:
            return "dropped"
        if (match := _TABLE_NAME_PATTERN.match(text)) is not None:
            name = (match[1] or match[2] or match[3]).lower()
            if match[4]:
                self._record_database_name(name)
            else:
                self._tables.add(name)
        if _CLIENT_COMMAND_PATTERN.match(text):
            raise DumpError(
                "it has a command of the mariadb client, which does not belong in a dump: "
                f"{decode_for_display(line[:_MAX_QUOTED_CHARS])}"
            )
        return "dropped" if _DROPPED_STATEMENT_PATTERN.match(text) else "statement"

    def _record_database_name(self, name: bytes) -> None:
        self._source_database = name
        self._databases[name] = None
        if len(self._databases) > 1:
            raise DumpError(
                f"it has several databases ({decode_for_display(b', '.join(self._databases))}): dump only the site's "
                f"(mysqldump {decode_for_display(next(iter(self._databases)))}), without --all-databases"
            )

    def _strip_database_from_insert(self, line: bytes) -> bytes:
        return (
            _compile_insert_prefix_pattern(self._source_database).sub(rb"\1", line, count=1)
            if self._source_database
            else line
        )

    def _rewrite_statement_line(self, line: bytes) -> bytes:
        line = _COLLATION_PATTERN.sub(
            lambda match: match[1] + match[2] + self._map_collation(match[3]) + match[2], line
        )
        engine_pattern = _ENGINE_PATTERN if self._delimiter == _DEFAULT_DELIMITER else _ENGINE_IN_BODY_PATTERN
        line = _REMOVED_OPTIONS_PATTERN.sub(b"", engine_pattern.sub(lambda match: match[1] or b"ENGINE=InnoDB", line))
        line = _DEFINER_PATTERN.sub(b"", _SEQUENCE_CACHE_PATTERN.sub(rb"\1nocache", line))
        for pattern, replacement in _INVISIBLE_REWRITES if b"INVISIBLE" in line else ():
            line = pattern.sub(replacement, line)
        return line


@cache
def _compile_database_prefix_pattern(database: bytes) -> re.Pattern[bytes]:
    """Return a pattern that matches a string literal, or the database name qualifying another name."""
    name = re.escape(database)
    return re.compile(rb"(%s)|(?<![\w`.@$])(?:`%s`|%s)\s*\.\s*(?=[`\w])" % (_STRING_REGEX, name, name), re.IGNORECASE)


@cache
def _compile_table_or_alias_pattern(database: bytes) -> re.Pattern[bytes]:
    """Return a pattern that matches the database name where it is used as a table name or alias.

    That is the case if it follows a word and does not qualify another name.
    """
    name = re.escape(database)
    return re.compile(rb"[\w`)]\s+(?:`%s`|%s)(?![\w`'\"]|\s*\.)" % (name, name), re.IGNORECASE)


@cache
def _compile_insert_prefix_pattern(database: bytes) -> re.Pattern[bytes]:
    """Return a pattern that matches the database name before the table in an INSERT or REPLACE."""
    name = re.escape(database)
    return re.compile(rb"^(\s*(?:INSERT|REPLACE)(?:\s+\w+)*?\s+)(?:`%s`|%s)\s*\.\s*" % (name, name), re.IGNORECASE)


def _has_odd_quote_count(line: bytes) -> bool:
    """Return True if the line opens a string without closing it, or the reverse.

    All dump programs put values in single quotes.
    """
    return line.replace(b"\\\\", b"").replace(b"\\'", b"").count(b"'") % 2 == 1


def decode_for_display(raw: bytes) -> str:
    return raw.decode("utf-8", "replace").strip()
