"""Recognize invalid or incomplete dumps from their first and last lines, and suggest a remedy.

This module does no I/O.
"""

import re
from collections.abc import Iterable
from contextlib import suppress

from webha.formats import sql_dialects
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
    (rb"SQLite format 3\0", "a database of SQLite", _MIGRATE_HINT),
    (rb"PGDMP", "a dump of PostgreSQL", _MIGRATE_HINT),
    (rb"TAPE\0", "a backup of SQL Server", _MIGRATE_HINT),
    (rb"\0\x01\0\0Standard (Jet|ACE) DB", "a database of Access", _MIGRATE_HINT),
    (rb"..?.?EXPORT:V\d", "a dump of Oracle", _MIGRATE_HINT),
    (rb"\x6d\xe2\x99\x81", "a dump of MongoDB", "a site needs its database of MariaDB or MySQL"),
    (
        rb"(?i)<(!doctype|html|head|br|b>|script)",
        "a web page",
        "an error or a login was saved instead of the dump. Export it again",
    ),
    (rb"(?i)<\?php", "a PHP script (such as Drupal's db-tools.php writes)", f"dump the database: {DUMP_COMMAND}"),
    (rb"#!", "a program", "run it on the old server, and name the dump that it writes"),
    (rb"<\?xml", "XML", "export it in the format SQL"),
    (rb"\{|\[\s*[\[{\"]|/\*\*\s+Export to JSON", "JSON", "export it in the format SQL"),
    (rb'"[^"\r\n]*"[,;\t\r\n]', "CSV", "export it in the format SQL"),
    (rb"XBSTCK", "a copy made by mariadb-backup", f"restore it on a server of its own, and dump that: {DUMP_COMMAND}"),
    (rb"\xfebin", "a binary log", f"dump the database: {DUMP_COMMAND}"),
    (
        rb"\xfe\x01|\xfe\xfe\x07|.{4}\0{4}.{16}\0\x08",
        "a file of a server's data directory",
        f"{_START_SERVER_HINT}: {DUMP_COMMAND}",
    ),
    (rb"7z\xbc\xaf", "packed with 7-Zip", "unpack it (7z x), and name the .sql file"),
    (rb"Rar!", "packed with RAR", "unpack it (unrar x), and name the .sql file"),
    (rb"\x04\x22\x4d\x18", "packed with LZ4", "unpack it (lz4 -d), and name the .sql file"),
    (rb".{257}ustar", "a tar archive", "unpack it (tar -xf), and name the .sql file"),
    (rb"-----BEGIN PGP|Salted__|[\x84\x85\x8c]", "encrypted", "decrypt it first"),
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
        rb"^[ \t]*(?:Enter password: *\r?\n?)?(--[ \t\r\n-]|#|/\*|(?:CREATE|DROP|INSERT|REPLACE|SET|START "
        rb"TRANSACTION|BEGIN|LOCK TABLES|USE|ALTER|TRUNCATE|DELIMITER)\b)"
    ),
    re.IGNORECASE | re.MULTILINE,
)
_MAX_PREAMBLE_LINES = 20  # of unknown program output before the SQL
_MAX_EXCERPT_LENGTH = 150  # of a line quoted in a message
_UTF8_BOM = b"\xef\xbb\xbf"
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
_SET_NAMES = re.compile(rb"\bSET NAMES\s+'?(\w+)", re.IGNORECASE)
# An accented letter of a Western language inside a word, encoded in a legacy Windows code page.
_CODE_PAGE_LETTER = re.compile(rb"[A-Za-z][\xc0-\xff][a-z]")
_UTF8_MULTIBYTE = re.compile(rb"[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}")
# Some real text, such as "Íñigo", also decodes that way. Only box-drawing characters and broken punctuation are proof.
_GARBLING_SIGN = re.compile("[\u2500-\u259f]|^[ÔΓ]Ç")
# The console's code page in Western, Cyrillic, Central European, Turkish, Greek, Baltic, Hebrew and Arabic Windows.
_CONSOLE_CODE_PAGES = ("cp850", "cp437", "cp866", "cp852", "cp857", "cp737", "cp775", "cp862", "cp720")
_BINARY_DATA = re.compile(rb"_binary '|[\x01-\x08\x0e-\x1f]")


def find_sql_start(head: bytes) -> tuple[int, str]:
    """Return the offset at which the SQL starts in a file's first bytes, and an error message.

    The message is empty if SQL was found. Otherwise it has the form "is …: do …", to follow the file's name.
    """
    start = len(_UTF8_BOM) if head.startswith(_UTF8_BOM) else 0
    text = head[start:].lstrip()
    if not text:
        return 0, f"is empty: dump the database again, {DUMP_COMMAND}"
    for magic, description, remedy in _OTHER_FILE_TYPES:
        if re.match(magic, text, re.DOTALL) or re.match(magic, head, re.DOTALL):
            return 0, f"is {description}, not a database dump of MariaDB or MySQL: {remedy}"
    if dialect := sql_dialects.detect_foreign_dialect(text):
        return 0, f"is a script for {dialect}, not for MariaDB or MySQL: {_MIGRATE_HINT}"
    match = _SQL_START.search(head, start)
    if (
        match is not None
        and _count_unknown_lines(head[start : match.start(1)]) <= _MAX_PREAMBLE_LINES
        and b"\0" not in head[: match.start(1)]
    ):
        return match.start(1), ""
    if (error_match := _ERROR_LINE.search(text)) is not None:
        return 0, f"has no dump, only an error: {_format_excerpt(error_match[1])}"
    description = "binary data" if b"\0" in text[:_MAX_EXCERPT_LENGTH] else repr(_format_excerpt(text))
    return 0, f"is not a database dump (it begins with {description}): make one, {DUMP_COMMAND}"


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


class CodePageDetector:
    """Detector for dumps that were saved in a Windows code page instead of UTF-8."""

    def __init__(self) -> None:
        self._has_code_page_letters = self._is_accepted = False
        self._garbled_text: tuple[str, str] | None = None  # an example, and what it meant

    def inspect_line(self, line: bytes) -> None:
        """Inspect one line of the dump.

        A line with multibyte UTF-8 or binary data ends the detection, and the dump is accepted.
        """
        if self._is_accepted or line.isascii():
            return
        if garbled := _find_console_garbling(line):
            if self._garbled_text is None and _GARBLING_SIGN.search(garbled[0]):
                self._garbled_text = garbled
        elif _UTF8_MULTIBYTE.search(line) or _BINARY_DATA.search(line):
            self._is_accepted = True
        elif _CODE_PAGE_LETTER.search(line):
            self._has_code_page_letters = True

    def describe_encoding_problem(self, head: bytes) -> str:
        """Return an error message if the dump uses a Windows code page, else an empty string.

        A dump whose ``head`` declares a character set other than UTF-8 is accepted.
        """
        if self._garbled_text and not self._is_accepted:
            return (
                f"has {self._garbled_text[0]!r} where {self._garbled_text[1]!r} was meant: Windows PowerShell changed "
                "it. Dump again with --result-file=site.sql instead of >"
            )
        charsets = {charset.lower() for charset in _SET_NAMES.findall(head)}
        if (
            not self._has_code_page_letters
            or self._is_accepted
            or any(not charset.startswith(b"utf8") for charset in charsets)
        ):
            return ""
        return (
            "declares UTF-8, but an editor saved it in a legacy code page, and letters like ñ would be "
            "lost. Take the dump as it was made, or convert it: iconv -f windows-1252 -t utf-8 OLD > NEW"
        )


def _find_console_garbling(line: bytes) -> tuple[str, str] | None:
    """Return an example if all non-ASCII text of the line is UTF-8 that was read in a DOS code page, else None.

    Windows-1252 does not count, because many old databases really store such text.
    """
    for code_page in _CONSOLE_CODE_PAGES:
        with suppress(UnicodeError):
            line.decode().encode(code_page).decode()
            example = re.findall(r"[^\x00-\x7f]+", line.decode())[0]
            return example, example.encode(code_page).decode()
    return None


def _format_excerpt(text: bytes) -> str:
    return text.splitlines()[0][:_MAX_EXCERPT_LENGTH].decode("utf-8", "replace").strip() if text.strip() else ""
