"""Rewrite a foreign SQL dump, line by line, so that MariaDB accepts it and Galera replicates it.

This module does no I/O. Row data is never changed: everything from a line that starts with INSERT or REPLACE to the
line that ends with an unquoted semicolon counts as data. A continuation line is never mistaken for a new statement, for
example in the body of a routine or where a column is named like a command.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from typing import Literal

DATA = re.compile(rb"[ \t]*(INSERT|REPLACE)\b", re.IGNORECASE)
TABLE = re.compile(rb"[ \t]*CREATE\s+(OR\s+REPLACE\s+)?TABLE\b", re.IGNORECASE)
_END = b";"
_VERSIONED = re.compile(rb"/\*M?!\d* ?")  # version-dependent comments, such as /*!40000 … */
_COLLATION = re.compile(
    rb"(COLLATE\s*=?\s*|collation_connection\s*=\s*)(['\"]?)([a-z0-9]+_[a-z0-9_]+)\2", re.IGNORECASE
)
# A string literal, whose contents are never changed.
_STRING = rb"""'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*\""""
_SAID = re.compile(rb"%s|(?:--\s|#).*|/\*(?!M?!).*?\*/" % _STRING)  # strings and comments
# Storage engines that hold rows but are not replicated or not installed here. Engines that expose another table's rows
# are left alone. MySQL 4 writes TYPE for ENGINE, but has no triggers or routines, so in their bodies "type" is a
# column.
_ENGINE, _ENGINE_IN_BODY = (
    re.compile(
        rb"(%s)|\b%s\s*=\s*(?:MyISAM|InnoDB|Aria|Maria|MEMORY|HEAP|ARCHIVE|CSV|TokuDB|ROCKSDB|NDB(?:CLUSTER)?)\b"
        % (_STRING, word),
        re.IGNORECASE,
    )
    for word in (rb"(?:ENGINE|TYPE)", rb"ENGINE")
)
# Galera accepts a sequence cache only if each node counts with its own offset. Without a cache, the sequence produces
# the same numbers as before.
_SEQUENCE = re.compile(rb"^(CREATE SEQUENCE\b.*?)\bcache [1-9]\d*", re.IGNORECASE)
# Table options to remove. The default row format accepts keys of any length, whereas a COMPACT table fails with "Index
# column size too large". A sequence that was dumped as a table is converted after the import
# (webha_node.site.sequences).
_LEFT = re.compile(
    rb"\s+(?:ROW_FORMAT\s*=\s*(?:FIXED|PAGE|COMPACT|REDUNDANT|TOKUDB_\w+)|SEQUENCE\s*=\s*1)\b", re.IGNORECASE
)
_ACCOUNT = rb"(?:`[^`]*`|'[^']*'|\"[^\"]*\"|[\w.%-]+)"
_DEFINER = re.compile(
    rb"\bDEFINER\s*=\s*(?:CURRENT_USER(?:\(\))?|%s(?:\s*@\s*%s)?)\s*" % (_ACCOUNT, _ACCOUNT), re.IGNORECASE
)
# MySQL 8's invisible primary key (sql_generate_invisible_primary_key). MariaDB ignores INVISIBLE inside the version
# comment, and would show the column. phpMyAdmin adds AUTO_INCREMENT only later, and MariaDB requires a default until
# then. MariaDB has a different keyword for invisible indexes, so those become normal indexes.
_INVISIBLE = tuple(
    (re.compile(regex, re.IGNORECASE), replacement)
    for regex, replacement in (
        (rb"(AUTO_INCREMENT )/\*!80023 INVISIBLE \*/", rb"\1INVISIBLE"),
        (rb"(`my_row_id` bigint unsigned NOT NULL )INVISIBLE\b", rb"\1DEFAULT 0 INVISIBLE"),
        (rb"(\bKEY\b.*\)) INVISIBLE\b", rb"\1"),
    )
)
# Statements about the source server (its replication position, binary log, accounts and other databases), and locks,
# which Galera does not replicate.
_DROPPED = re.compile(
    rb"""(SET\s+(@@)?(GLOBAL|PERSIST)\b | SET\s+((@@)?SESSION[.\s]\s*)?(SQL_LOG_BIN|GTID_\w+)\b | SET\s+@MYSQLDUMP_TEMP_LOG_BIN
    | (UN)?LOCK\s+TABLES?\b | (DROP|ALTER)\s+(DATABASE|SCHEMA)\b | FLUSH\b | GRANT\b | REVOKE\b | SET\s+(PASSWORD|(DEFAULT\s+)?ROLE)\b | EXECUTE\s+IMMEDIATE\s+CONCAT\('SET\ ROLE
    | (CREATE|ALTER|DROP|RENAME)\s+(OR\s+REPLACE\s+)?(USER|ROLE|TABLESPACE|LOGFILE\s+GROUP|SERVER)\b
    | CHANGE\s+(MASTER|REPLICATION)\b | (START|STOP|RESET)\s+(ALL\s+)?(SLAVE|REPLICA)S?\b | (UN)?INSTALL\b)""",
    re.IGNORECASE | re.VERBOSE,
)
_SANDBOX = re.compile(rb"/\*M?!999999")  # sandbox line of MariaDB's dumps; the client runs with --sandbox anyway
_NAME = rb"[`\"]?([^`\"\s;.(]+)[`\"]?"
_USED = re.compile(
    rb"(?:CREATE\s+(?:DATABASE|SCHEMA)\s+(?:/\*!\d+ )?(?:IF\s+NOT\s+EXISTS\s*)?(?:\*/\s*)?|USE\s+)[`\"]?([^`\"\s;]+)",
    re.IGNORECASE,
)
# A dot inside quotes is part of the name.
_CREATED = re.compile(
    rb"CREATE\s+TABLE\s+(?:IF\s+NOT\s+EXISTS\s+)?(?:`([^`]+)`|\"([^\"]+)\"|([^`\"\s;.(]+))(\s*\.)?", re.IGNORECASE
)
# How most programs name the database in a comment: "-- Host: localhost    Database: shop".
_TITLE = re.compile(rb".*\b(?:Database|Schema)\s*[:-]\s*%s" % _NAME, re.IGNORECASE)
_SYSTEM = {
    b"mysql",
    b"sys",
    b"information_schema",
    b"performance_schema",
    b"phpmyadmin",
}  # phpmyadmin holds phpMyAdmin's settings
_CLIENT = re.compile(rb"(\\|(system|source|tee|pager|edit)\s)", re.IGNORECASE)
_SHOWN = 60  # how much of a line an error message quotes
# Statements that start a multi-statement transaction. mariadb-dump 11.8 puts the first form around each table
# (--no-autocommit); phpMyAdmin writes the others.
_TRANSACTION = re.compile(
    rb"(SET\s+(@OLD_AUTOCOMMIT\b|(@@|SESSION\s+)?AUTOCOMMIT\s*=)|START TRANSACTION\s*;)", re.IGNORECASE
)
DELIMITER = re.compile(rb"DELIMITER\s+(\S+)", re.IGNORECASE)


class DumpError(Exception):
    """A dump that cannot be imported; the message gives the reason."""


def autocommitted(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the dump's lines except those that start a transaction, so each statement commits alone.

    Galera replicates a transaction as one write set, which is held in memory and limited to 2 GB (wsrep_max_ws_size).
    The bodies of routines are left unchanged.
    """
    in_routine_body = False
    for line in lines:
        if (match := DELIMITER.match(line)) is not None:
            in_routine_body = match[1] != _END
        elif not in_routine_body and _TRANSACTION.match(line):
            continue
        yield line


def adapted(lines: Iterable[bytes], collation: Callable[[bytes], bytes] = bytes) -> Iterator[bytes]:
    """Yield the dump's lines, rewritten for this cluster.

    ``collation`` maps the name of a collation to one that the server supports. DEFINER clauses are removed, so views,
    triggers and routines belong to the account that loads the dump. System databases are also removed, as is the old
    database name in front of table names.

    Raises DumpError if the dump covers more than one database or contains a command for the client.
    """
    rewriter = _Reader(collation)
    for line in lines:
        ready_lines = rewriter.take(line)
        if not rewriter.system:
            yield from ready_lines
    yield from rewriter.statement()  # a final statement without a delimiter


class _Reader:
    """A line-by-line dump rewriter that tracks which statement or comment each line belongs to."""

    def __init__(self, collation: Callable[[bytes], bytes]) -> None:
        self.system = False  # true while the lines belong to a system database
        self._collation = collation
        self._delimiter, self._quoted = _END, False
        self._part: Literal["", "data", "dropped", "statement", "comment"] = ""  # "": between statements
        self._databases: dict[bytes, None] = {}
        self._tables = {b"new", b"old"}  # in a trigger, NEW and OLD name rows
        self._lines: list[bytes] = []  # the statement being read
        self._old = b""  # the database's name on the source server

    def take(self, line: bytes) -> Sequence[bytes]:
        """Process one line and return the lines that are ready to run.

        Row data is returned at once, other statements when they end, and dropped statements never.
        """
        text = line if self._part else line.lstrip(b" \t")
        if self._part == "data" or (not self._part and DATA.match(text)):
            rewritten_line = line if self._part else self._into(line)
            self._quoted ^= _turns(line)
            self._part = "data" if self._quoted or not line.rstrip().endswith(self._delimiter) else ""
            return (rewritten_line,)
        if self._part == "comment" or (not self._part and text.startswith((b"/* ", b"/*\n", b"/*\r", b"/**"))):
            self._part = "" if b"*/" in line else "comment"
            return (self._comment(line),)
        if not self._part:
            if (match := DELIMITER.match(text)) is not None:
                self._delimiter = match[1]
                return (line,)
            if not text.strip() or text.startswith((b"--", b"#")) or _SANDBOX.match(text):
                return () if _SANDBOX.match(text) else (self._comment(line),)
            self._part = self._begun(text)
        if self._part == "statement":
            self._lines.append(line)
        if not line.rstrip().endswith(self._delimiter):
            return ()
        self._part = ""
        return self.statement()

    def statement(self) -> Sequence[bytes]:
        """Return the rewritten lines of the buffered statement, and clear the buffer."""
        lines, self._lines = [self._mended(line) for line in self._lines], []
        if not self._old or (lines and not TABLE.match(lines[0]) and self._is_table(lines)):
            return lines
        return [_before(self._old).sub(lambda match: match[1] or b"", line) for line in lines]

    def _is_table(self, lines: Iterable[bytes]) -> bool:
        """Return True if a table or alias has the same name as the source database.

        The name may then qualify a column, and must not be removed.
        """
        return self._old in self._tables or any(_alone(self._old).search(_SAID.sub(b"", line)) for line in lines)

    def _comment(self, line: bytes) -> bytes:
        if not self._old and (match := _TITLE.match(line)) is not None:
            self._old = match[1].lower()
        return line

    def _begun(self, line: bytes) -> Literal["dropped", "statement"]:
        """Decide whether to keep or drop the statement starting here, and record any database it names."""
        text = _VERSIONED.sub(b"", line, count=1) if line.startswith(b"/*") else line
        if (match := _USED.match(text)) is not None:
            self.system = match[1].lower() in _SYSTEM
            if not self.system:
                self._named(match[1].lower())
            return "dropped"
        if self.system:
            return "dropped"
        if (match := _CREATED.match(text)) is not None:
            name = (match[1] or match[2] or match[3]).lower()
            if match[4]:
                self._named(name)
            else:
                self._tables.add(name)
        if _CLIENT.match(text):
            raise DumpError(
                f"it has a command of the mariadb client, which does not belong in a dump: {as_text(line[:_SHOWN])}"
            )
        return "dropped" if _DROPPED.match(text) else "statement"

    def _named(self, name: bytes) -> None:
        self._old = name
        self._databases[name] = None
        if len(self._databases) > 1:
            raise DumpError(
                f"it has several databases ({as_text(b', '.join(self._databases))}): dump only the site's (mysqldump {as_text(next(iter(self._databases)))}), without --all-databases"
            )

    def _into(self, line: bytes) -> bytes:
        return _into(self._old).sub(rb"\1", line, count=1) if self._old else line

    def _mended(self, line: bytes) -> bytes:
        line = _COLLATION.sub(lambda match: match[1] + match[2] + self._collation(match[3]) + match[2], line)
        engine_pattern = _ENGINE if self._delimiter == _END else _ENGINE_IN_BODY
        line = _LEFT.sub(b"", engine_pattern.sub(lambda match: match[1] or b"ENGINE=InnoDB", line))
        line = _DEFINER.sub(b"", _SEQUENCE.sub(rb"\1nocache", line))
        for pattern, replacement in _INVISIBLE if b"INVISIBLE" in line else ():
            line = pattern.sub(replacement, line)
        return line


@cache
def _before(database: bytes) -> re.Pattern[bytes]:
    """Return a pattern that matches a string literal, or the database name qualifying another name."""
    name = re.escape(database)
    return re.compile(rb"(%s)|(?<![\w`.@$])(?:`%s`|%s)\s*\.\s*(?=[`\w])" % (_STRING, name, name), re.IGNORECASE)


@cache
def _alone(database: bytes) -> re.Pattern[bytes]:
    """Return a pattern that matches the database name where it is used as a table name or alias.

    That is the case if it follows a word and does not qualify another name.
    """
    name = re.escape(database)
    return re.compile(rb"[\w`)]\s+(?:`%s`|%s)(?![\w`'\"]|\s*\.)" % (name, name), re.IGNORECASE)


@cache
def _into(database: bytes) -> re.Pattern[bytes]:
    """Return a pattern that matches the database name before the table in an INSERT or REPLACE."""
    name = re.escape(database)
    return re.compile(rb"^(\s*(?:INSERT|REPLACE)(?:\s+\w+)*?\s+)(?:`%s`|%s)\s*\.\s*" % (name, name), re.IGNORECASE)


def _turns(line: bytes) -> bool:
    """Return True if the line opens a string without closing it, or the reverse.

    All dump programs put values in single quotes.
    """
    return line.replace(b"\\\\", b"").replace(b"\\'", b"").count(b"'") % 2 == 1


def as_text(raw: bytes) -> str:
    return raw.decode("utf-8", "replace").strip()
