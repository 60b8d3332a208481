"""An import groups a dump's rows into transactions. The tests use a real MariaDB that limits their size."""

import io

import pytest

from webha_node.sql import database, transactions
from webha_node.sql.dump import rewrite_dump
from webha_node.system.sql import build_client_command

from ..mariadb import LARGEST, PRESENT, server

__all__ = ["server"]
pytestmark = PRESENT
FIRST, SECOND = b"INSERT INTO t VALUES ('a');", b"INSERT INTO t VALUES ('b');"


def load(dump):
    lines = rewrite_dump(io.BytesIO(b"CREATE OR REPLACE TABLE t (v TEXT);\n" + dump))
    command = (*build_client_command(), "drupal")
    return database.load_dump(lines, command, set_transactions=transactions.group_inserts)


def count_commits(server):
    return int(server.run_query("SHOW GLOBAL STATUS LIKE 'Com_commit'").split()[-1])


def test_single_rows_share_transactions_that_stay_below_the_write_set_limit(server, monkeypatch):
    monkeypatch.setattr(transactions, "TRANSACTION_BYTES", LARGEST // 4)
    before = count_commits(server)
    assert load(b"SET autocommit=0;\n" + b"INSERT INTO t VALUES ('%s');\n" % (b"x" * 1000) * 5000) == ""
    assert (int(server.run_query("SELECT COUNT(*) FROM t")), count_commits(server) - before) == (5000, 10)


@pytest.mark.parametrize(
    "dump",
    [
        FIRST + SECOND,
        FIRST + b"\r\n" + SECOND[:-1],
        FIRST + b"\n" + SECOND + b" -- the end",
        FIRST + b"\n" + SECOND + b"\n/* never closed\n",
        FIRST + b"\n/* two\nlines */ INSERT INTO t\nVALUES ('b');\n",
        b"BEGIN;\n" + FIRST + b"\nCOMMIT;\nLOCK TABLES t WRITE;\n" + SECOND + b"\nUNLOCK TABLES;\n",
        FIRST + b"\nSET TRANSACTION ISOLATION LEVEL READ COMMITTED;\n" + SECOND,
        FIRST + b"\nDELIMITER '//'\n" + SECOND[:-1] + b"//\n",
        FIRST + b"\nDELIMITER $$\n" + SECOND[:-1] + b"$$\n",
        FIRST + b"\n DELIMITER ;;\nCREATE OR REPLACE PROCEDURE p() BEGIN\n" + SECOND + b"\nEND;;\nDELIMITER ;\nCALL p;",
    ],
)
def test_every_row_is_committed_however_the_dump_goes_on(server, dump):
    assert load(dump) == ""
    assert server.run_query("SELECT v FROM t ORDER BY v").split() == ["a", "b"]


def test_no_commit_is_added_inside_a_string_that_has_no_backslash_escapes(server):
    assert load(b"SET sql_mode=NO_BACKSLASH_ESCAPES;\nINSERT INTO t VALUES ('a\\'), ('b;c');\n") == ""
    assert server.run_query("SELECT MAX(v) FROM t").strip() == "b;c"


@pytest.mark.usefixtures("server")
def test_error_names_the_line_of_the_dump():
    assert "at line 4:" in load(FIRST + b"\nDO 1;\nINSERT INTO missing VALUES (1);\n")


def test_ignored_duplicate_does_not_undo_the_earlier_rows_of_its_transaction(server):
    header = b"ALTER TABLE t MODIFY v CHAR(1) PRIMARY KEY;\nSET unique_checks=0, foreign_key_checks=0;\n"
    assert load(header + FIRST + SECOND + SECOND.replace(b"INSERT", b"INSERT IGNORE")) == ""
    assert server.run_query("SELECT v FROM t ORDER BY v").split() == ["a", "b"]
    assert "ERROR" in load(header + FIRST + FIRST)
