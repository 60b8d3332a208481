"""Detect which database server an SQL script was written for, from its keywords. Does no I/O."""

import re

_STRING_LITERAL = re.compile(rb"'(?:[^'\\]|\\.|'')*'")  # row data says nothing about the dialect
# Syntax specific to MariaDB and MySQL. Their scripts may contain other servers' keywords in a column name or a comment.
_MYSQL_SYNTAX = re.compile(
    rb"(?im)^-- (MySQL|MariaDB) dump |/\*M?!\d|\bAUTO_INCREMENT\b|\b(ENGINE|TYPE)\s*=\s*(InnoDB|MyISAM|Aria|MEMORY)\b"
)
_FOREIGN_SYNTAX = (
    (
        "SQL Server",
        (
            rb"\[dbo\]|\bdbo\.\w|^GO\s*$|\]\s*\[n?(int|bigint|varchar|text)\]|\bIDENTITY\s*\(\d+, "
            rb"*\d+\)|^SET (IDENTITY_INSERT|ANSI_NULLS)\b|Type\s*: SQL Server"
        ),
    ),
    (
        "Oracle",
        rb"\bVARCHAR2\s*\(|\bNUMBER\s*\(\d|^REM INSERTING|^SET DEFINE OFF|^prompt |Type\s*: Oracle",
    ),
    (
        "SQLite",
        rb"\bAUTOINCREMENT\b|^PRAGMA \w|^BEGIN TRANSACTION;|^-- Adminer \S+ SQLite|Type\s*: SQLite",
    ),
    (
        "PostgreSQL",
        rb"PostgreSQL|^COPY .* FROM stdin;|^CREATE TABLE (IF NOT EXISTS "
        rb")?\"?public\"?\.|\bpg_catalog\.|\bnextval\(''|''::\w|\bOWNER TO\b"
        rb"|^SET (statement_timeout|standard_conforming_strings)\b",
    ),
    ("DB2", rb"\bDB2LOOK\b|\bORGANIZE BY ROW\b"),
    ("Firebird", rb"^SET SQL DIALECT\b|^CREATE GENERATOR\b"),
    ("H2 or HSQLDB", rb"^-- H2 \d|^CREATE (CACHED|MEMORY) TABLE\b|^SET DATABASE (UNIQUE|DEFAULT)\b"),
    ("ClickHouse", rb"\bENGINE\s*=\s*\w*MergeTree\b"),
)
_FOREIGN_PATTERNS = tuple(
    (name, re.compile(pattern, re.IGNORECASE | re.MULTILINE)) for name, pattern in _FOREIGN_SYNTAX
)


def detect_foreign_dialect(head: bytes) -> str:
    """Return the name of the database server that a script is for, judging by its first bytes.

    Returns an empty string for MariaDB and MySQL, and if the dialect cannot be determined.
    """
    if _MYSQL_SYNTAX.search(head):
        return ""
    text = _STRING_LITERAL.sub(b"''", head)
    return next((name for name, pattern in _FOREIGN_PATTERNS if pattern.search(text)), "")
