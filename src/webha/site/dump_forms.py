"""Recognize invalid or incomplete dumps from their first and last lines, and suggest a remedy.

This module does no I/O.
"""

import re
from collections.abc import Iterable

from webha.site import dialects

AGAIN = "mysqldump --single-transaction --routines DATABASE | gzip > site.sql.gz"
_SERVER = "start that server, and dump it"
# https://dev.mysql.com/doc/workbench/en/wb-migration.html
_COPY = f"copy that database into a MariaDB or MySQL first (MySQL Workbench's Migration Wizard does it), and dump that: {AGAIN}"
# Signatures of other file types, each with a description and a remedy.
_OTHERS = (
    (rb"SQLite format 3\0", "a database of SQLite", _COPY),
    (rb"PGDMP", "a dump of PostgreSQL", _COPY),
    (rb"TAPE\0", "a backup of SQL Server", _COPY),
    (rb"\0\x01\0\0Standard (Jet|ACE) DB", "a database of Access", _COPY),
    (rb"..?.?EXPORT:V\d", "a dump of Oracle", _COPY),
    (rb"\x6d\xe2\x99\x81", "a dump of MongoDB", "a site needs its database of MariaDB or MySQL"),
    (
        rb"(?i)<(!doctype|html|head|br|b>|script)",
        "a web page",
        "an error or a login was saved instead of the dump. Export it again",
    ),
    (rb"(?i)<\?php", "a PHP script (Drupal's db-tools.php writes such)", f"dump the database: {AGAIN}"),
    (rb"#!", "a program", "run it on the old server, and name the dump that it writes"),
    (rb"<\?xml", "XML", "export it in the format SQL"),
    (rb"\{|\[\s*[\[{\"]|/\*\*\s+Export to JSON", "JSON", "export it in the format SQL"),
    (rb'"[^"\r\n]*"[,;\t\r\n]', "CSV", "export it in the format SQL"),
    (rb"XBSTCK", "a copy made by mariadb-backup", f"restore it on a server of its own, and dump that: {AGAIN}"),
    (rb"\xfebin", "a binary log", f"dump the database: {AGAIN}"),
    (rb"\xfe\x01|\xfe\xfe\x07|.{4}\0{4}.{16}\0\x08", "a file of a server's data directory", f"{_SERVER}: {AGAIN}"),
    (rb"7z\xbc\xaf", "packed with 7-Zip", "unpack it (7z x), and name the .sql file"),
    (rb"Rar!", "packed with RAR", "unpack it (unrar x), and name the .sql file"),
    (rb"\x04\x22\x4d\x18", "packed with LZ4", "unpack it (lz4 -d), and name the .sql file"),
    (rb".{257}ustar", "a tar archive", "unpack it (tar -xf), and name the .sql file"),
    (rb"-----BEGIN PGP|Salted__|[\x84\x85\x8c]", "encrypted", "decrypt it first"),
    (rb"version https://git-lfs", "a pointer of Git LFS", "fetch the file itself: git lfs pull"),
    (
        rb"-- Dump created by MySQL pump",
        "made by mysqlpump, which puts the database's name before each table",
        f"dump it again: {AGAIN}",
    ),
)
# The start of a dump's first statement or comment. Program output, such as warnings or a password prompt, may precede
# it.
_SQL = re.compile(
    rb"^[ \t]*(?:Enter password: *\r?\n?)?(--[ \t\r\n-]|#|/\*|(?:CREATE|DROP|INSERT|REPLACE|SET|START TRANSACTION|BEGIN|LOCK TABLES|USE|ALTER|TRUNCATE|DELIMITER)\b)",
    re.IGNORECASE | re.MULTILINE,
)
_SAID = 20  # of program output before the SQL
_SHOWN = 150  # of a line quoted in a message
_MARK = b"\xef\xbb\xbf"
_FAILED = re.compile(
    rb"^((?:mysqldump|mariadb-dump|mysqldump\.exe): (?!\[Warning|Deprecated).*|(?:<br />|<b>|PHP )*Fatal error.*)$",
    re.MULTILINE,
)
# Pairs of a header and the footer that the same dump program writes. The first pair fits almost all programs: they
# restore the settings that they saved.
_ENDS = (
    (rb"SET @OLD_\w+\s*=\s*@@", rb"=\s*(IFNULL\()?@OLD_"),
    (rb"^-- (MySQL|MariaDB) dump ", rb"-- Dump completed"),
    (rb"^-- Adminer ", rb"^-- \d{4}-\d\d-\d\d \d\d:\d\d:\d\d.*\s*\Z"),
    (rb"Navicat(?s:.)*^SET FOREIGN_KEY_CHECKS = 0;", rb"^SET FOREIGN_KEY_CHECKS = 1;"),
    (rb"^START TRANSACTION;", rb"^COMMIT;"),
)
_STATEMENT = re.compile(rb"(;|\*/|//|\$\$)\s*\Z")
_COMMENT = re.compile(rb"^(--|#).*$", re.MULTILINE)
_NAMES = re.compile(rb"\bSET NAMES\s+'?(\w+)", re.IGNORECASE)
# An accented letter of a Western language inside a word, encoded in a legacy Windows code page.
_LETTER = re.compile(rb"[A-Za-z][\xc0-\xff][a-z]")
_MULTIPLE = re.compile(rb"[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}")
_BINARY = re.compile(rb"_binary '|[\x01-\x08\x0e-\x1f]")


def begins(head: bytes) -> tuple[int, str]:
    """Return the offset at which the SQL starts in a file's first bytes, and an error message.

    The message is empty if SQL was found. Otherwise it has the form "is …: do …", to follow the file's name.
    """
    start = len(_MARK) if head.startswith(_MARK) else 0
    text = head[start:].lstrip()
    if not text:
        return 0, f"is empty: dump the database again, {AGAIN}"
    for magic, description, remedy in _OTHERS:
        if re.match(magic, text, re.DOTALL) or re.match(magic, head, re.DOTALL):
            return 0, f"is {description}, not a database dump of MariaDB or MySQL: {remedy}"
    if dialect := dialects.server(text):
        return 0, f"is a script for {dialect}, not for MariaDB or MySQL: {_COPY}"
    match = _SQL.search(head, start)
    if match is not None and head.count(b"\n", 0, match.start(1)) <= _SAID and b"\0" not in head[: match.start(1)]:
        return match.start(1), ""
    if (error_match := _FAILED.search(text)) is not None:
        return 0, f"has no dump, only an error: {_shown(error_match[1])}"
    description = "binary data" if b"\0" in text[:_SHOWN] else repr(_shown(text))
    return 0, f"is not a database dump (it begins with {description}): make one, {AGAIN}"


def unfinished(head: bytes, tail: bytes) -> str:
    """Return an error message if the dump does not end as its header implies, else an empty string."""
    if (error_match := _FAILED.search(tail)) is not None:
        return f"is incomplete, it ends with an error: {_shown(error_match[1])}"
    for header, footer in _ENDS:
        if re.search(header, head, re.MULTILINE) and not re.search(footer, tail, re.MULTILINE):
            return "is incomplete: the last lines of a dump are missing; dump again"
    if not _STATEMENT.search(_COMMENT.sub(b"", tail)):
        return "is incomplete: it ends within a statement; dump again"
    return ""


def folder(names: Iterable[str]) -> str:
    """Return the error message for a directory with these file names that was given as a dump."""
    filenames = set(names)
    extensions = {name.rpartition(".")[2].lower() for name in filenames}
    if "@.json" in filenames:
        return f"is a dump of MySQL Shell: dump it again as one file, {AGAIN}"
    if any("-schema" in name for name in filenames):
        return f"is a dump of mydumper: dump it again as one file, {AGAIN}"
    if extensions & {"ibd", "frm", "myd"} or "ibdata1" in filenames:
        return f"is a copy of a server's data directory: {_SERVER}, {AGAIN}"
    if {"sql", "txt"} <= extensions:
        return f"is a dump of mysqldump --tab: dump it again without --tab, {AGAIN}"
    if sum(name.lower().endswith(".sql") for name in filenames) > 1:
        return (
            f"has several dumps: if each has one table (MySQL Workbench), dump the database again as one file, {AGAIN}"
        )
    return "is a folder: name the dump in it"


class Letters:
    """Detector for dumps that were saved in a Windows code page instead of UTF-8."""

    def __init__(self) -> None:
        self._other = self._settled = False

    def see(self, line: bytes) -> None:
        """Inspect one line of the dump.

        A line with multibyte UTF-8 or binary data ends the detection, and the dump is accepted.
        """
        if self._settled or line.isascii():
            return
        if _MULTIPLE.search(line) or _BINARY.search(line):
            self._settled = True
        elif _LETTER.search(line):
            self._other = True

    def lost(self, head: bytes) -> str:
        """Return an error message if the dump uses a Windows code page, else an empty string.

        A dump whose ``head`` declares a character set other than UTF-8 is accepted.
        """
        charsets = {charset.lower() for charset in _NAMES.findall(head)}
        if not self._other or self._settled or any(not charset.startswith(b"utf8") for charset in charsets):
            return ""
        return (
            "is not in UTF-8, as it says, but in an old code page: an editor saved it so, and letters like ñ would be lost. "
            "Take the dump as it was made, or convert it: iconv -f windows-1252 -t utf-8 OLD > NEW"
        )


def _shown(text: bytes) -> str:
    return text.splitlines()[0][:_SHOWN].decode("utf-8", "replace").strip() if text.strip() else ""
