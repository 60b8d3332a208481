"""Rewrite a foreign SQL dump, line by line, so that MariaDB accepts it and Galera replicates it.

This module does no I/O. Row data is never changed: an INSERT or REPLACE statement passes through byte for byte,
wherever it starts and whatever its strings contain.
"""

import io
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cache
from typing import Literal

from webha_node.sql.lexer import StatementLexer, skip_space

MAX_DEFINITION_BYTES = 8 << 20  # of a statement other than INSERT or REPLACE, which is rewritten in memory
HEAD_BYTES = 4096  # the start of a statement, which tells its kind
DATA_PATTERN = re.compile(rb"[ \t]*(INSERT|REPLACE)\b", re.IGNORECASE)
CREATE_TABLE_PATTERN = re.compile(rb"[ \t]*CREATE\s+(OR\s+REPLACE\s+)?TABLE\b", re.IGNORECASE)
_TABLE_STATEMENT_PATTERN = re.compile(
    rb"\s*(/\*M?!\d*\s*)?(CREATE|ALTER)\s+(OR\s+REPLACE\s+|TEMPORARY\s+)*TABLE\b", re.IGNORECASE
)
_VERSION_COMMENT_PATTERN = re.compile(rb"/\*M?!\d* ?")  # version-dependent comments, such as /*!40000 … */
_COLLATION_PATTERN = re.compile(
    rb"(COLLATE\s*(?:=\s*)?|collation_connection\s*=\s*)(['\"]?)([a-z0-9]+_[a-z0-9_]+)\2", re.IGNORECASE
)
# Strings, quoted names and comments, which are never changed. Each also matches unclosed, so none is scanned twice.
_STRING_OR_COMMENT_REGEX = (
    rb"""'[^'\\]*(?:\\[\s\S][^'\\]*)*'?|"[^"\\]*(?:\\[\s\S][^"\\]*)*"?|(?:--(?=\s)|#).*|/\*(?!M?!)[\s\S]*?(?:\*/|\Z)"""
)
_TEXT_REGEX = rb"%s|`[^`]*`?" % _STRING_OR_COMMENT_REGEX
# Storage engines that hold rows but are not replicated or not installed here. Engines that expose another table's rows
# are left alone. MySQL 4 writes TYPE for ENGINE.
_ENGINE_PATTERN, _ENGINE_IN_BODY_PATTERN = (
    re.compile(
        rb"\b%s\s*=\s*(?:MyISAM|InnoDB|Aria|Maria|MEMORY|HEAP|ARCHIVE|CSV|TokuDB|ROCKSDB|NDB(?:CLUSTER)?)\b" % word,
        re.IGNORECASE,
    )
    for word in (rb"(?:ENGINE|TYPE)", rb"ENGINE")
)
# Galera accepts a sequence cache only if each node counts with its own offset. Without a cache, the sequence produces
# the same numbers as before.
_SEQUENCE_CACHE_PATTERN = re.compile(rb"^(CREATE SEQUENCE\b.*?)\bcache [1-9]\d*", re.IGNORECASE)
# Table options to remove. The default row format accepts keys of any length, whereas a COMPACT table fails with "Index
# column size too large". A sequence that was dumped as a table is converted after the import
# (webha_node.sql.sequences).
_ROW_FORMAT_PATTERN = re.compile(
    rb"(?: |(?<=\s))ROW_FORMAT\s*=\s*(?:FIXED|PAGE|COMPACT|REDUNDANT|TOKUDB_\w+)\b", re.IGNORECASE
)
_SEQUENCE_OPTION_PATTERN = re.compile(rb"(?: |(?<=\s))SEQUENCE\s*=\s*1\b", re.IGNORECASE)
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
        (rb"(?m)^((?>.*?\bKEY\b).*\)) INVISIBLE\b", rb"\1"),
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
TABLE_NAME_PATTERN = re.compile(
    rb"CREATE\s+(?:OR\s+REPLACE\s+)?TABLE\b\s*(?:IF\s+NOT\s+EXISTS\b\s*)?"
    rb"(?:`([^`]+)`|\"([^\"]+)\"|(?!IF\s)([^`\"\s;.(]+))(\s*\.)?",
    re.IGNORECASE,
)
# How most programs name the database in a comment: "-- Host: localhost    Database: shop".
_DATABASE_COMMENT_PATTERN = re.compile(rb".*\b(?:Database|Schema)\s*[:-]\s*%s" % _NAME_REGEX, re.IGNORECASE)
# Places of the source database's name: where it qualifies another name, where it is a table's name or alias (it follows
# a word and qualifies nothing), and before the table in an INSERT or REPLACE.
_QUALIFIER_TEMPLATE = rb"(?<![\w`.@$])%s\s*\.\s*(?=[`\w])"
_TABLE_OR_ALIAS_TEMPLATE = rb"[\w`)]\s+%s(?![\w`'\"]|\s*\.)"
_INSERT_QUALIFIER_TEMPLATE = rb"^(\s*(?:INSERT|REPLACE)(?:\s+\w+)*?\s+)%s\s*\.\s*"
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
DELIMITER_PATTERN = re.compile(rb"DELIMITER\s+['\"`]?(\S+?)['\"`]?(?!\S)", re.IGNORECASE)
_COMMENT_START_PATTERN = re.compile(rb"/\*(?!M?!)")
_VERSIONED_DATA_PATTERN = re.compile(rb"(/\*M?!\d*\s*)?(INSERT|REPLACE)\b", re.IGNORECASE)
# Messages that end up in a dump if standard error is merged into it (docker exec -t, ssh -t). None means lost data.
HARMLESS_MESSAGE_PATTERN = re.compile(
    rb"(mysqldump|mariadb-dump)(\.exe)?: (\[Warning\]|Deprecated|Error: 'Access denied;.* PROCESS .* tablespaces)"
    rb"|Warning: (A partial dump from a server that has GTIDs|Using a password|Using unique option prefix)"
    rb"|(PHP )?(Deprecated|Notice|Warning): .* on line \d+|Connection to \S+ closed\.|Enter password: *\r?$"
)


class DumpError(Exception):
    """A dump that cannot be imported; the message gives the reason."""


def convert_to_innodb(statement: bytes) -> bytes:
    """Return a CREATE TABLE statement that mariadb-dump has written, for the only engine that Galera replicates."""
    columns, separator, options = statement.rpartition(b"\n) ENGINE=")
    if not separator or options.startswith(b"InnoDB"):
        return statement
    return columns + _convert_table_options(separator + options, is_table=True)


def _convert_table_options(text: bytes, *, is_table: bool) -> bytes:
    """Convert the options in a table's definition, or in other text, where "type" and "sequence" can be columns."""
    text = _replace_in_code(_ENGINE_PATTERN if is_table else _ENGINE_IN_BODY_PATTERN, b"ENGINE=InnoDB", text)
    text = _replace_in_code(_ROW_FORMAT_PATTERN, b"", text)
    return _replace_in_code(_SEQUENCE_OPTION_PATTERN, b"", text) if is_table else text


def rewrite_dump(lines: Iterable[bytes], collation: Callable[[bytes], bytes] = bytes) -> Iterator[bytes]:
    """Yield the dump's lines, rewritten for this cluster.

    ``collation`` maps the name of a collation to one that the server supports. DEFINER clauses are removed, so views,
    triggers and routines belong to the account that loads the dump. System databases are also removed, as is the old
    database name in front of table names.

    Raises DumpError if the dump covers more than one database, contains a command for the client, or has a
    statement other than rows of more than ``MAX_DEFINITION_BYTES``.
    """
    rewriter = _DumpRewriter(collation)
    for line in lines:
        yield from rewriter.feed_line(line)
    yield from rewriter.flush_statement()  # a final statement without a delimiter


class _DumpRewriter:
    """A line-by-line dump rewriter that tracks which statement or comment each line belongs to."""

    def __init__(self, collation: Callable[[bytes], bytes]) -> None:
        self.in_system_database = False  # true while the lines belong to a system database
        self._map_collation = collation
        self._lexer = StatementLexer()
        self._state: Literal["", "data", "dropped", "statement", "comment"] = ""  # "": between statements
        self._databases: dict[bytes, None] = {}
        self._tables = {b"new", b"old"}  # in a trigger, NEW and OLD name rows
        self._statement = bytearray()  # the statement being read
        self._source_database = b""  # the database's name on the source server

    def feed_line(self, line: bytes) -> Iterator[bytes]:
        """Process one line and yield the lines that are ready to run.

        Row data is yielded at once, other statements when they end, and dropped statements never.
        """
        position = 0
        while position < len(line):
            pieces, position = self._take_piece(line, position)
            if not self.in_system_database:
                yield from pieces

    def _take_piece(self, line: bytes, start: int) -> tuple[Sequence[bytes], int]:
        """Process ``line`` from ``start`` to the end of a statement or comment; return the output and that end."""
        is_first_line = not self._state
        text_start = skip_space(line, start) if is_first_line else start
        if self._state == "comment" or (is_first_line and _COMMENT_START_PATTERN.match(line, text_start)):
            close = line.find(b"*/", text_start + 2 if is_first_line else start)
            self._state = "comment" if close < 0 else ""
            comment_end = len(line) if close < 0 else skip_space(line, close + 2)
            return (self._scan_comment_for_database(line[start:comment_end]),), comment_end
        if is_first_line:
            head = line[text_start : text_start + HEAD_BYTES]
            if _VERSIONED_DATA_PATTERN.match(head):
                self._state = "data"
            elif (output := self._process_non_statement(line, start, head)) is not None:
                return output, len(line)
            else:
                self._state = self._classify_statement(head)
        state, end = self._state, self._lexer.find_statement_end(line, start)
        piece = line[start:end]
        self._state = state if end is None else ""
        if state == "data":
            return (self._strip_database_from_insert(piece) if is_first_line else piece,), start + len(piece)
        if state == "statement":
            self._add_to_statement(piece)
        return () if end is None else self.flush_statement(), start + len(piece)

    def _add_to_statement(self, piece: bytes) -> None:
        if len(self._statement) + len(piece) > MAX_DEFINITION_BYTES:
            head = (bytes(self._statement) or piece)[:_MAX_QUOTED_CHARS]
            raise DumpError(
                f"a statement other than INSERT or REPLACE has more than {MAX_DEFINITION_BYTES >> 20} MB, or a quote "
                f"in it is not closed: {decode_for_display(head)!r}. Dump again with mysqldump"
            )
        self._statement += piece

    def _process_non_statement(self, line: bytes, start: int, text: bytes) -> Sequence[bytes] | None:
        """Return the output for the rest of a line, which begins with ``text``, or None if that is a statement."""
        if (match := DELIMITER_PATTERN.match(text)) is not None:
            self._lexer.delimiter = match[1]
            return (line[start:],)
        if _SANDBOX_PATTERN.match(text) or HARMLESS_MESSAGE_PATTERN.match(text):
            return ()
        if not text or text.startswith((b"--", b"#")):
            return (self._scan_comment_for_database(line[start:]),)
        return None

    def flush_statement(self) -> Sequence[bytes]:
        """Return the rewritten lines of the buffered statement, and clear the buffer."""
        statement = self._rewrite_statement(bytes(self._statement))
        self._statement.clear()
        if self._source_database and (
            CREATE_TABLE_PATTERN.match(statement) or not self._is_database_name_ambiguous(statement)
        ):
            qualifier = _compile_database_pattern(_QUALIFIER_TEMPLATE, self._source_database)
            statement = _replace_in_code(qualifier, b"", statement)
        return io.BytesIO(statement).readlines()

    def _is_database_name_ambiguous(self, statement: bytes) -> bool:
        """Return True if a table or alias has the same name as the source database.

        The name may then qualify a column, and must not be removed.
        """
        code = re.sub(rb"%s|(`[^`]*`?)" % _STRING_OR_COMMENT_REGEX, rb"\1", statement)
        is_alias = _compile_database_pattern(_TABLE_OR_ALIAS_TEMPLATE, self._source_database).search(code)
        return self._source_database in self._tables or bool(is_alias)

    def _scan_comment_for_database(self, line: bytes) -> bytes:
        if not self._source_database and (match := _DATABASE_COMMENT_PATTERN.match(line, 0, HEAD_BYTES)) is not None:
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
        if (match := TABLE_NAME_PATTERN.match(text)) is not None:
            name = (match[1] or match[2] or match[3]).lower()
            if match[4]:
                self._record_database_name(name)
            else:
                self._tables.add(name)
        if _CLIENT_COMMAND_PATTERN.match(text):
            raise DumpError(
                "the dump has a command of the mariadb client, where only SQL is allowed: "
                f"{decode_for_display(line[:_MAX_QUOTED_CHARS])}"
            )
        return "dropped" if _DROPPED_STATEMENT_PATTERN.match(text) else "statement"

    def _record_database_name(self, name: bytes) -> None:
        self._source_database = name
        self._databases[name] = None
        if len(self._databases) > 1:
            raise DumpError(
                f"the dump has several databases ({decode_for_display(b', '.join(self._databases))}): dump only the "
                f"site's (mysqldump {decode_for_display(next(iter(self._databases)))}), without --all-databases"
            )

    def _strip_database_from_insert(self, line: bytes) -> bytes:
        qualifier = _compile_database_pattern(_INSERT_QUALIFIER_TEMPLATE, self._source_database)
        match = self._source_database and qualifier.match(line, 0, HEAD_BYTES)
        return b"".join((match[1], memoryview(line)[match.end() :])) if match else line

    def _rewrite_statement(self, statement: bytes) -> bytes:
        statement = _replace_in_code(
            _COLLATION_PATTERN, lambda match: match[1] + match[2] + self._map_collation(match[3]) + match[2], statement
        )
        statement = _replace_in_code(_DEFINER_PATTERN, b"", _SEQUENCE_CACHE_PATTERN.sub(rb"\1nocache", statement))
        statement = _convert_table_options(statement, is_table=bool(_TABLE_STATEMENT_PATTERN.match(statement)))
        for pattern, replacement in _INVISIBLE_REWRITES if b"INVISIBLE" in statement else ():
            statement = pattern.sub(replacement, statement)
        return statement


@cache
def _compile_database_pattern(template: bytes, database: bytes) -> re.Pattern[bytes]:
    """Return the pattern ``template`` with the database's name, quoted or not, in place of its ``%s``."""
    name = re.escape(database)
    return re.compile(template % (rb"(?:`%s`|%s)" % (name, name)), re.IGNORECASE)


def _replace_in_code(
    pattern: re.Pattern[bytes], replacement: bytes | Callable[[re.Match[bytes]], bytes], statement: bytes
) -> bytes:
    """Replace the matches that do not start inside a string, a quoted name or a comment."""
    if not pattern.search(statement):
        return statement

    def replace(match: re.Match[bytes]) -> bytes:
        return match["text"] or (replacement if isinstance(replacement, bytes) else replacement(match))

    return re.sub(rb"%s|(?P<text>%s)" % (pattern.pattern, _TEXT_REGEX), replace, statement, flags=pattern.flags)


def decode_for_display(raw: bytes) -> str:
    return raw.decode("utf-8", "replace").strip()
