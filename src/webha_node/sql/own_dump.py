"""Read the dumps that this project makes with mariadb-dump.

A site chooses the names of its tables and the text of its routines, which can look like any line of a dump. Only text
between statements counts as the dump's structure. This module does no I/O.
"""

import re
from binascii import hexlify, unhexlify
from collections.abc import Iterable, Iterator

from webha_node.sql.dump import DELIMITER_PATTERN, convert_to_innodb
from webha_node.sql.lexer import StatementLexer

_QUOTED_NAME = rb"`((?:[^`]|``)*)`"
_CREATE_TABLE_PATTERN = re.compile(rb"CREATE TABLE %s \(" % _QUOTED_NAME)
# The beginning of a view, a trigger, an event or a routine.
_DEFINER_PATTERN = re.compile(rb"\A((?:/\*!\d+ )?CREATE\b[^`'\"]*?)DEFINER=([`\"])(?:(?!\2).|\2\2)*\2(?:@\2.*?\2)?")
_VIEW_PATTERN = re.compile(rb"/\*!50001 CREATE ALGORITHM=[^`]*VIEW %s" % _QUOTED_NAME)
# The errors mean that access is denied, or that the view needs another one that was left out.
_OPTIONAL_VIEW = b"""DELIMITER ;;
BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR 1044, 1142, 1143, 1370, 1146, 1356 SELECT 'skipped view %s';
EXECUTE IMMEDIATE X'%s'; END;;
DELIMITER ;
"""
# A view can be created before one that it reads, and is broken if that one is left out. No dump would work with it.
_DROP_BROKEN_VIEW = b"""DELIMITER ;;
BEGIN NOT ATOMIC DECLARE EXIT HANDLER FOR 1356 BEGIN EXECUTE IMMEDIATE CONCAT('DROP VIEW ', @view);
SELECT 'skipped view %s'; END; DECLARE EXIT HANDLER FOR SQLEXCEPTION BEGIN END;
SET @view = CONVERT(X'60%s60' USING utf8mb4); PREPARE trial FROM CONCAT('SELECT * FROM ', @view); END;;
DELIMITER ;
"""


def split_dump(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield each statement, and each line between statements. Rows, which begin with "(", come one at a time."""
    lexer, statement, is_in_rows = StatementLexer(), list[bytes](), False
    for line in lines:
        if is_in_rows:  # their line breaks are escaped
            is_in_rows = not line.endswith(b";\n")
            yield line
        elif not statement and (match := DELIMITER_PATTERN.match(line)):
            lexer.delimiter = match[1]
            yield line
        elif not statement and (line.isspace() or line.startswith((b"--", b"/*M!999999", b"/*!999999"))):
            yield line
        else:
            statement.append(line)
            has_ended = lexer.find_statement_end(line) is not None
            is_in_rows = not has_ended and not lexer.open_token and statement[0].startswith(b"INSERT INTO `")
            if has_ended or is_in_rows:
                yield b"".join(statement)
                statement.clear()
    yield from statement


def remove_definers(lines: Iterable[bytes], *, skips_denied_views: bool = True) -> Iterator[bytes]:
    """Yield the dump's lines, so that its views, triggers, routines and events belong to the account that loads it.

    A view of root's may read a database that this account cannot. It is left out, rather than keeping the site down.
    Tables become InnoDB.
    """
    views = []
    for text in split_dump(lines):
        if text.startswith((b"(", b"INSERT")):
            yield text
        elif _CREATE_TABLE_PATTERN.match(text):
            yield from re.findall(rb".*\n|.+", convert_to_innodb(text))
        else:
            statement = _DEFINER_PATTERN.sub(rb"\1", text)
            if skips_denied_views and (view := _VIEW_PATTERN.match(statement)):
                views.append(hexlify(view[1]))
                statement = _OPTIONAL_VIEW % (views[-1], hexlify(statement.removesuffix(b";\n")))
            yield from re.findall(rb".*\n|.+", statement)
    for name in views:
        yield from (_DROP_BROKEN_VIEW % (name, name)).splitlines(keepends=True)


def describe_skipped_views(client_output: bytes) -> list[str]:
    """Return a note for each view that the lines from :func:`remove_definers` have left out."""
    return [
        f"note: the view {decode_name(unhexlify(name))} was left out, because it reads another database "
        "(docs/isolation.md, Backups and restores)"
        for name in re.findall(rb"(?m)^skipped view ((?:[0-9a-f]{2})+)$", client_output)
    ]


def count_rows(lines: Iterable[bytes]) -> dict[str, int]:
    """Return the number of rows of each table."""
    counts: dict[str, int] = {}
    table = ""
    for text in split_dump(lines):
        if text.startswith(b"(") or (text.startswith(b"INSERT INTO ") and text.endswith(b";\n")):
            counts[table] = counts.get(table, 0) + 1
        elif match := _CREATE_TABLE_PATTERN.match(text):
            table = decode_name(match[1])
            counts[table] = 0
    return counts


def decode_name(quoted: bytes) -> str:
    return quoted.replace(b"``", b"`").decode("utf-8", "replace")
