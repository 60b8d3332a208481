"""Loading dumps into a real MariaDB: each statement is its own write set, and every row can be restored."""

import gzip

import pytest

from webha_node.backup import table_restore
from webha_node.backup.repository import BackupError
from webha_node.sql import database, dumping, restoring
from webha_node.sql.transactions import strip_transaction_starts
from webha_node.web.account import APACHE_ACCOUNT

from ..mariadb import LARGEST, PRESENT, server

__all__ = ["server"]

ROWS, ROW_BYTES = 25, 100_000  # together, the rows exceed the write set limit
AUTOCOMMIT_OFF = b"SET @OLD_AUTOCOMMIT=@@AUTOCOMMIT, @@AUTOCOMMIT=0;\n"
COMMIT_AND_RESET = b"COMMIT;\nSET AUTOCOMMIT=@OLD_AUTOCOMMIT;\n"
# As mariadb-dump 11.8 writes a table.
TABLE = b"""
--
-- Table structure for table `large`
--

DROP TABLE IF EXISTS `large`;
CREATE TABLE `large` (
  `v` longtext
) ENGINE=InnoDB;

--
-- Dumping data for table `large`
--

%s/*!40000 ALTER TABLE `large` DISABLE KEYS */;
%s/*!40000 ALTER TABLE `large` ENABLE KEYS */;
%s
/*!40103 SET TIME_ZONE=@OLD_TIME_ZONE */;
"""
INSERT_ROW = b"INSERT INTO `large` VALUES\n('" + b"x" * ROW_BYTES + b"');\n"
MARIADB_11_DUMP = b"/*!40103 SET @OLD_TIME_ZONE=@@TIME_ZONE */;\n" + TABLE % (
    AUTOCOMMIT_OFF,
    INSERT_ROW * ROWS,
    COMMIT_AND_RESET,
)


def count_rows(server):
    return int(server.run_query("SELECT COUNT(*) FROM large"))


@PRESENT
def test_table_larger_than_galeras_write_set_limit_is_restored_from_a_mariadb_11_dump(server, tmp_path):
    assert ROWS * ROW_BYTES > LARGEST
    path = tmp_path / "d.sql.gz"
    path.write_bytes(gzip.compress(MARIADB_11_DUMP, 1))
    restoring.restore_database("drupal", path, "web", APACHE_ACCOUNT)
    assert count_rows(server) == ROWS
    server.run_query("DELETE FROM large LIMIT 3")
    plain = tmp_path / "d.sql"
    plain.write_bytes(MARIADB_11_DUMP)
    restoring.restore_database(
        "drupal", table_restore.extract_table(plain, "large"), "web", APACHE_ACCOUNT, is_partial=True
    )
    assert count_rows(server) == ROWS
    server.run_query("DROP TABLE large")
    server.load_dump(plain)  # as the restore drill does
    assert count_rows(server) == ROWS


@PRESENT
@pytest.mark.parametrize(
    "statement",
    [
        b"INSERT INTO large SELECT REPEAT('x', 100000) FROM seq_1_to_40;\n",
        b"INSERT INTO large VALUES ('%s');\n" % (b"x" * (LARGEST + 1)),
    ],
    ids=["many rows", "one row"],
)
def test_trial_restore_of_a_backup_fails_if_a_statement_exceeds_galeras_write_set_limit(server, tmp_path, statement):
    path = tmp_path / "d.sql"
    path.write_bytes(TABLE % (b"", statement, b""))
    with pytest.raises(BackupError, match="raise wsrep_max_ws_size"):
        server.load_dump(path)


@PRESENT
def test_database_restore_succeeds_for_a_row_whose_escaped_text_exceeds_max_allowed_packet(server, tmp_path):
    server.run_query(f"SET GLOBAL max_allowed_packet={1 << 20}")
    server.run_query("CREATE TABLE quotes AS SELECT REPEAT('\\'', 600000) AS v")
    dumping.dump_database("drupal", tmp_path / "d.sql.gz")
    restoring.restore_database("drupal", tmp_path / "d.sql.gz", "web", APACHE_ACCOUNT)
    assert server.run_query("SELECT LENGTH(v) FROM quotes").strip() == "600000"
    assert server.run_query("SELECT @@GLOBAL.max_allowed_packet").strip() == str(1 << 20)


@PRESENT
@pytest.mark.usefixtures("server")
def test_database_restore_error_shows_the_sql_error_without_the_long_statement(tmp_path):
    path = tmp_path / "d.sql"
    path.write_bytes(b"INSERT INTO nowhere VALUES ('" + b"x" * 100_000 + b"');\n")
    with pytest.raises(database.DatabaseError, match=r"ERROR 1146 .*nowhere' doesn't exist$"):
        restoring.restore_database("drupal", path, "web", APACHE_ACCOUNT)


@PRESENT
def test_database_restore_recreates_a_non_deterministic_stored_function(server, tmp_path):
    server.run_query("CREATE FUNCTION dice() RETURNS INT RETURN 4")
    dumping.dump_database("drupal", tmp_path / "d.sql.gz")
    server.run_query("SET GLOBAL log_bin_trust_function_creators=0")
    restoring.restore_database("drupal", tmp_path / "d.sql.gz", "web", APACHE_ACCOUNT)
    assert server.run_query("SELECT dice(), @@GLOBAL.log_bin_trust_function_creators").split() == ["4", "0"]
    server.run_query("SET GLOBAL log_bin_trust_function_creators=1")


@PRESENT
def test_restoring_a_single_table_or_view_restores_no_other_database_objects(server, tmp_path):
    server.run_query(
        "CREATE TABLE a (i INT); CREATE TABLE z (i INT); INSERT INTO a VALUES (1); "
        "CREATE VIEW b AS SELECT i + 1 AS j FROM a; CREATE SEQUENCE s; CREATE PROCEDURE p() SELECT 1"
    )
    dumping.dump_database("drupal", tmp_path / "d.sql.gz")
    plain = tmp_path / "d.sql"
    plain.write_bytes(gzip.decompress((tmp_path / "d.sql.gz").read_bytes()))
    server.run_query("DROP VIEW b; DROP TABLE z; DROP PROCEDURE p; SELECT NEXT VALUE FOR s")
    restoring.restore_database(
        "drupal", table_restore.extract_table(plain, "z"), "web", APACHE_ACCOUNT, is_partial=True
    )
    assert server.run_query("SELECT NEXT VALUE FOR s").strip() != "1"
    assert server.run_query("SHOW PROCEDURE STATUS WHERE db='drupal'") == ""
    restoring.restore_database(
        "drupal", table_restore.extract_table(plain, "b"), "web", APACHE_ACCOUNT, is_partial=True
    )
    assert server.run_query("SELECT j FROM b").strip() == "2"


def test_dump_loading_strips_transaction_starts_except_inside_stored_procedures():
    body = [
        b"DELIMITER ;;\n",
        b"CREATE PROCEDURE p() BEGIN\n",
        b"START TRANSACTION;\n",
        b"SET AUTOCOMMIT=0;\n",
        b"END;;\n",
    ]
    lines = [
        AUTOCOMMIT_OFF,
        b"INSERT INTO `a` VALUES\n",
        b"(1);\n",
        b"SET AUTOCOMMIT=@OLD_AUTOCOMMIT;\n",
        *body,
        b"DELIMITER ;\n",
    ]
    phpmyadmin = [
        b"SET AUTOCOMMIT = 0;\n",
        b"START TRANSACTION;\n",
        b'SET time_zone = "+00:00";\n',
        b"set autocommit=0;\n",
    ]
    assert list(strip_transaction_starts(lines)) == [*lines[1:3], *body, b"DELIMITER ;\n"]
    assert list(strip_transaction_starts(phpmyadmin)) == phpmyadmin[2:3]


@PRESENT
def test_database_restore_drops_objects_created_after_the_dump(server, tmp_path):
    database.drop_all_objects("drupal")
    server.run_query("CREATE TABLE kept (i INT)")
    dumping.dump_database("drupal", tmp_path / "d.sql.gz")
    server.run_query(
        "CREATE TABLE `a``b` (i INT) WITH SYSTEM VERSIONING; CREATE SEQUENCE s; CREATE VIEW v AS SELECT 1; CREATE "
        "FUNCTION f() RETURNS INT RETURN 1; CREATE PROCEDURE p() SELECT 1; "
        "CREATE EVENT e ON SCHEDULE EVERY 1 DAY DO SELECT 1"
    )
    restoring.restore_database("drupal", tmp_path / "d.sql.gz", "web", APACHE_ACCOUNT)
    assert server.run_query("SHOW TABLES").split() == ["kept"]
    assert server.run_query("SELECT name FROM mysql.proc WHERE db='drupal' UNION SELECT name FROM mysql.event") == ""


def test_dump_loading_does_not_deadlock_when_the_sql_client_writes_a_lot_to_stderr():
    """With -B the client echoes a failed statement, which can be megabytes, while more input is waiting."""
    client_script = (
        "head -c 1000000 /dev/zero | tr '\\0' x >&2; cat > /dev/null; "
        "printf -- '--------------\\nERROR 1197 here\\n' >&2; exit 1"
    )
    lines = [b"INSERT INTO t VALUES (1);\n"] * 100_000
    assert database.pipe_dump_to_client(lines, ("sh", "-c", client_script)) == "ERROR 1197 here"
