"""Recognize invalid or incomplete dumps from their first and last lines, and suggest a remedy.

This module does no I/O.
"""

import codecs
import re
from collections.abc import Iterable

from webha.formats.unsupported_sites import PLUGIN_FORMATS
from webha_node.sql.dump import HARMLESS_MESSAGE_PATTERN

DUMP_COMMAND = "mysqldump --single-transaction --routines DATABASE | gzip > site.sql.gz"
_START_SERVER_HINT = "start that server, and dump it"
# https://dev.mysql.com/doc/workbench/en/wb-migration.html
_MIGRATE_HINT = (
    "copy that database into a MariaDB or MySQL first (MySQL Workbench's Migration Wizard does it), and dump that: "
    f"{DUMP_COMMAND}"
)
# Signatures of other file types, each with a description and a remedy.
_OTHER_FILE_TYPES = (
    *PLUGIN_FORMATS,
    (rb"SQLite format 3\0|PRAGMA \w|BEGIN TRANSACTION;", "from SQLite", _MIGRATE_HINT),
    (rb"PGDMP|--\s+-- PostgreSQL|-- Adminer \S+ PostgreSQL", "from PostgreSQL", _MIGRATE_HINT),
    (
        rb"(?i)<(!doctype|html|head|br|b>|script)",
        "a web page",
        "an error or a login was saved instead of the dump. Export it again",
    ),
    (rb"#!|<\?", "a script or XML", f"dump the database: {DUMP_COMMAND}"),
    (rb"version https://git-lfs", "a pointer of Git LFS", "fetch the file itself: git lfs pull"),
    (
        rb"-- Dump created by MySQL pump",
        "made by mysqlpump, which puts the database's name before each table",
        f"dump it again: {DUMP_COMMAND}",
    ),
)
# The start of a dump's first statement or comment. Program output, such as warnings or a password prompt, may precede
# it.
_SQL_START = re.compile(
    (
        rb"^[ \t]*(?:Enter password: *\r?\n?)?(--[ \t\r\n]|-{3,}\s|#|/\*|(?:CREATE|DROP|INSERT|REPLACE|SET|START "
        rb"TRANSACTION|BEGIN|LOCK TABLES|USE|ALTER|TRUNCATE|DELIMITER)\b)"
    ),
    re.IGNORECASE | re.MULTILINE,
)
_MAX_PREAMBLE_LINES = 20  # of unknown program output before the SQL
_MAX_EXCERPT_LENGTH = 150  # of a line quoted in a message
_ERROR_LINE = re.compile(
    rb"^((?:mysqldump|mariadb-dump|mysqldump\.exe): (?!\[Warning|Deprecated).*|(?:<br />|<b>|PHP )*Fatal error.*)$",
    re.MULTILINE,
)
# Pairs of a header and the footer that the same dump program writes. The first pair fits almost all programs: they
# restore the settings that they saved.
_HEADER_FOOTER_PAIRS = (
    (rb"SET @OLD_\w+\s*=\s*@@", rb"=\s*(IFNULL\()?@OLD_"),
    # These two are also restored in the middle of a dump, after a trigger or a table.
    (rb"SET @OLD_(?!SQL_MODE|AUTOCOMMIT)\w+\s*=\s*@@", rb"=\s*(IFNULL\()?@OLD_(?!SQL_MODE|AUTOCOMMIT)"),
    (rb"^-- (MySQL|MariaDB) dump ", rb"-- Dump completed"),
    (rb"^-- Adminer ", rb"^-- \d{4}-\d\d-\d\d \d\d:\d\d:\d\d.*\s*\Z"),
    (rb"Navicat(?s:.)*^SET FOREIGN_KEY_CHECKS = 0;", rb"^SET FOREIGN_KEY_CHECKS = 1;"),
    (rb"^START TRANSACTION;", rb"^COMMIT;"),
    (rb"^/\* DUPLICATOR-\w+ .* MYSQL SCRIPT CREATED ON", rb"DUPLICATOR_\w*MYSQLDUMP_EOF"),
    # WP Migrate translates its first line, and writes any number of foreign keys after its last comment (Table.php).
    (
        rb"^# WordPress MySQL database migration|^# Table Prefix: .*\n# Post Types: ",
        rb"^# Add constraints back in|^ALTER TABLE ",
    ),
)
_STATEMENT_END = re.compile(rb"(;|\*/|//|\$\$)\s*\Z")
_COMMENT = re.compile(rb"^(--|#).*$", re.MULTILINE)


def find_sql_start(head: bytes) -> tuple[int, str]:
    """Return the offset at which the SQL starts in a file's first bytes, and an error message.

    The message is empty if SQL was found. Otherwise it has the form "is …: do …", to follow the file's name.
    """
    if problem := _describe_encoding_problem(head):
        return 0, problem
    start = len(head) - len(head.removeprefix(codecs.BOM_UTF8))
    text = head[start:].lstrip()
    if not text:
        return 0, f"is empty: dump the database again, {DUMP_COMMAND}"
    for magic, description, remedy in _OTHER_FILE_TYPES:
        if re.match(magic, text, re.DOTALL) or re.match(magic, head, re.DOTALL):
            return 0, f"is {description}, not a database dump of MariaDB or MySQL: {remedy}"
    if match := _SQL_START.search(head[start:]):
        preamble = head[start : start + match.start(1)]
        if _count_unknown_lines(preamble) <= _MAX_PREAMBLE_LINES and b"\0" not in preamble:
            return start + len(preamble), ""
    if (error_match := _ERROR_LINE.search(text)) is not None:
        return 0, f"has no dump, only an error: {_format_excerpt(error_match[1])}"
    description = "binary data" if b"\0" in text[:_MAX_EXCERPT_LENGTH] else repr(_format_excerpt(text))
    return 0, (
        f"is not an SQL dump of MariaDB or MySQL (it begins with {description}): unpack or decrypt it, or make one, "
        f"{DUMP_COMMAND}"
    )


def _describe_encoding_problem(head: bytes) -> str:
    if head.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        return (
            "is in UTF-16, as Windows PowerShell's > writes, which may also have garbled its letters: dump again with "
            "--result-file=site.sql, or convert it with iconv -f UTF-16 -t UTF-8 OLD > NEW"
        )
    text = head.strip()
    if b"\r" in text and b"\n" not in text and b"\0" not in text:
        return (
            "has lines that end only in CR, so MariaDB would read it as one line: unpack it if it is compressed, and "
            r"convert it with LC_ALL=C tr '\r' '\n' < OLD > NEW"
        )
    return ""


def _count_unknown_lines(text: bytes) -> int:
    return sum(bool(line.strip()) and not HARMLESS_MESSAGE_PATTERN.match(line) for line in text.splitlines())


def describe_incomplete_dump(head: bytes, tail: bytes) -> str:
    """Return an error message if the dump does not end as its header implies, else an empty string."""
    tail = b"\n".join(line for line in tail.split(b"\n") if not HARMLESS_MESSAGE_PATTERN.match(line))
    if (error_match := _ERROR_LINE.search(tail)) is not None:
        return f"is incomplete, it ends with an error: {_format_excerpt(error_match[1])}"
    for header, footer in _HEADER_FOOTER_PAIRS:
        if re.search(header, head, re.MULTILINE) and not re.search(footer, tail, re.MULTILINE):
            return "is incomplete: the last lines of a dump are missing; dump again"
    if not _STATEMENT_END.search(_COMMENT.sub(b"", tail)):
        return "is incomplete: it ends within a statement; dump again"
    return ""


def describe_dump_directory(names: Iterable[str]) -> str:
    """Return the error message for a directory with these file names that was given as a dump."""
    filenames = set(names)
    extensions = {name.rpartition(".")[2].lower() for name in filenames}
    if "@.json" in filenames:
        return f"is a dump of MySQL Shell: dump it again as one file, {DUMP_COMMAND}"
    if any("-schema" in name for name in filenames):
        return f"is a dump of mydumper: dump it again as one file, {DUMP_COMMAND}"
    if extensions & {"ibd", "frm", "myd"} or "ibdata1" in filenames:
        return f"is a copy of a server's data directory: {_START_SERVER_HINT}, {DUMP_COMMAND}"
    if {"sql", "txt"} <= extensions:
        return f"is a dump of mysqldump --tab: dump it again without --tab, {DUMP_COMMAND}"
    if sum(name.lower().endswith(".sql") for name in filenames) > 1:
        return (
            "has several dumps: if each has one table (MySQL Workbench), dump the database again as one file, "
            f"{DUMP_COMMAND}"
        )
    return "is a folder: name the dump in it"


def _format_excerpt(text: bytes) -> str:
    return text.splitlines()[0][:_MAX_EXCERPT_LENGTH].decode("utf-8", "replace").strip() if text.strip() else ""
