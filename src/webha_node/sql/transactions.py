"""Choose the transactions in which a dump is loaded. This module does no I/O.

Galera replicates a transaction as one write set, which is held in memory and limited to 2 GB (wsrep_max_ws_size). But
each commit waits for the other nodes, so a commit for each row is slow.
"""

import re
from collections.abc import Iterable, Iterator

from webha_node.sql.dump import DATA_PATTERN, DELIMITER_PATTERN
from webha_node.sql.lexer import StatementLexer, skip_space

TRANSACTION_BYTES = 2_000_000
# Statements that start a multi-statement transaction. mariadb-dump 11.8 puts the first form around each table
# (--no-autocommit); phpMyAdmin writes the others.
_TRANSACTION_START_PATTERN = re.compile(
    rb"(SET\s+(@OLD_AUTOCOMMIT\b|(@@|SESSION\s+)?AUTOCOMMIT\s*=)|START TRANSACTION\s*;)", re.IGNORECASE
)
_NO_STATEMENT_PATTERN = re.compile(rb"\s*(?:\Z|--|#|/\*M?!999999|/\*(?!M?!)(?>.*?(?:\*/|\Z))\s*\Z)", re.DOTALL)
_NO_ESCAPES_PATTERN = re.compile(rb"NO_BACKSLASH_ESCAPES", re.IGNORECASE)


def strip_transaction_starts(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the dump's lines except those that start a transaction, so each statement commits alone."""
    return (piece for piece, _ in _split_statements(lines, StatementLexer()))


def group_inserts(lines: Iterable[bytes]) -> Iterator[bytes]:
    """Yield the dump's lines, so that consecutive INSERT statements share transactions of ``TRANSACTION_BYTES``.

    The added statements get no lines of their own, because MariaDB's errors give line numbers.
    """
    lexer, uncommitted_bytes, is_readable = StatementLexer(), 0, True
    for piece, starts_statement in _split_statements(lines, lexer):
        is_insert = is_readable and starts_statement and DATA_PATTERN.match(piece)
        if (
            uncommitted_bytes
            and starts_statement
            and (not is_insert or uncommitted_bytes + len(piece) > TRANSACTION_BYTES)
        ):
            yield b"COMMIT" + lexer.delimiter
            uncommitted_bytes = 0
        if is_insert and not uncommitted_bytes:
            # Without unique_checks, InnoDB fills an empty table in bulk (MDEV-515). A duplicate in an INSERT IGNORE
            # would then silently undo the whole transaction.
            yield b"SET unique_checks=1%sSTART TRANSACTION%s" % (lexer.delimiter, lexer.delimiter)
        if is_insert or uncommitted_bytes:
            uncommitted_bytes += len(piece)
        elif _NO_ESCAPES_PATTERN.search(piece):  # the lexer could take a string's contents for a statement
            is_readable = False
        yield piece
    if uncommitted_bytes:  # the dump may end inside a comment, or without a delimiter
        yield b"\n%s%s\nCOMMIT%s\n" % (b"*/" if lexer.open_token == b"/*" else b"", lexer.delimiter, lexer.delimiter)


def _split_statements(lines: Iterable[bytes], lexer: StatementLexer) -> Iterator[tuple[bytes, bool]]:
    """Yield the pieces of the lines, and whether each starts a statement, without the starts of transactions.

    The bodies of routines are left unchanged.
    """
    in_statement = False
    for line in lines:
        start = 0
        while start < len(line):
            is_between = not in_statement and not lexer.open_token
            if is_between and (match := DELIMITER_PATTERN.match(line, skip_space(line, start))):
                lexer.delimiter = match[1]
                yield line[start:], False
                break
            was_in_comment = lexer.open_token == b"/*" and not in_statement
            end = lexer.find_statement_end(line, start)
            piece = line[start:end]
            start += len(piece)
            is_comment = was_in_comment or (not in_statement and _NO_STATEMENT_PATTERN.match(piece))
            in_statement = end is None and not is_comment
            if not (is_between and end is not None and _TRANSACTION_START_PATTERN.match(piece)):
                yield piece, is_between and not is_comment
