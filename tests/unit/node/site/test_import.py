"""Imports into a real MariaDB: the result works under the site's account, and problems are reported."""

import gzip
import re
import subprocess
from pathlib import Path

import pytest

from tests.unit.site import sample_dumps
from tests.unit.site.sample_dumps import mysqldump, table
from tests.unit.site.transfer.test_dumps import ACCEPTED_DUMPS, MYSQL8
from webha.site.transfer import dumps
from webha_node.site.transfer import importer
from webha_node.sql import import_checks
from webha_node.system import sql
from webha_node.system.refusal import ChangeError

from ..mariadb import PRESENT, server
from .volume import FakeSite, create_volume

__all__ = ["server"]

pytestmark = PRESENT
PASSWORD = "of the site"
SHOP = mysqldump(table() + sample_dumps.ROWS + sample_dumps.TRIGGER + sample_dumps.VIEW)
DEFINERS = "SELECT definer FROM information_schema.{} WHERE {}_schema='drupal'"


@pytest.fixture
def root(server, tmp_path):
    """A volume, an empty database and the site's account, with a socket that the web server's user can reach."""
    Path(sql.SOCKET_PATH).parent.chmod(0o755)
    server.run_query(
        "DROP DATABASE drupal; CREATE DATABASE drupal; CREATE OR REPLACE USER web@localhost IDENTIFIED BY "
        f"'{PASSWORD}'; GRANT ALL PRIVILEGES ON drupal.* TO web@localhost; USE drupal"
    )
    return create_volume(tmp_path)


def import_dump(root: Path, tmp_path: Path, text: str | bytes, **options: bool) -> None:
    """Prepare a dump as the control machine does, then import it as the node does."""
    dumps.convert_dump.cache_clear()
    (tmp_path / "d.sql").write_bytes(text.encode() if isinstance(text, str) else text)
    prepared = dumps.prepare_dump(tmp_path / "d.sql", tmp_path / "cache")
    importer.import_database(FakeSite(root), prepared.path, prepared.checksum, **options)


def run_sql_as_site(statement: str, password: str = PASSWORD) -> str:
    options = (
        "--no-defaults",
        f"--socket={sql.SOCKET_PATH}",
        "--user=web",
        "--default-character-set=utf8mb4",
        "-N",
        "-B",
    )
    command = ("mariadb", *options, "drupal", "-e", statement)
    result = subprocess.run(command, capture_output=True, text=True, check=False, env={"MYSQL_PWD": password})
    return result.stdout.strip() or result.stderr.strip()


@pytest.mark.parametrize(
    "form", ["mariadb-dump 10.11.8", "phpMyAdmin", "Adminer", "HeidiSQL", "Navicat", "line ends of Windows"]
)
def test_dumps_from_common_tools_import_with_accents_and_auto_increment_intact(root, tmp_path, form, capsys):
    import_dump(root, tmp_path, ACCEPTED_DUMPS[form])
    assert run_sql_as_site("SELECT title FROM node WHERE nid=1") == "Peña año"
    assert run_sql_as_site("INSERT INTO node (title) VALUES ('new'); SELECT MAX(nid) FROM node") == "3"
    assert "ENGINE=InnoDB" in run_sql_as_site("SHOW CREATE TABLE node")
    assert capsys.readouterr().out.strip() == "imported: 1 table"


@pytest.mark.parametrize("collation", ["utf8_unicode_ci", "utf8_general_ci", "utf8_bin"])
def test_dump_import_accepts_collations_under_their_old_utf8_names(root, tmp_path, collation):
    """The server lists these collations only as utf8mb3_…."""
    import_dump(root, tmp_path, mysqldump(table("utf8", collation) + sample_dumps.ROWS))
    assert run_sql_as_site("SELECT title FROM node WHERE nid=1") == "Peña año"


def test_imported_views_and_triggers_work_and_are_owned_by_the_sites_database_account(server, root, tmp_path, capsys):
    import_dump(root, tmp_path, SHOP)
    assert capsys.readouterr().out.strip() == "imported: 1 table, 1 view, 1 trigger"
    assert (
        run_sql_as_site("INSERT INTO node (title) VALUES ('señal'); SELECT title FROM published WHERE nid=3") == "SEÑAL"
    )
    assert server.run_query(DEFINERS.format("views", "table")).strip() == "web@localhost"
    assert server.run_query(DEFINERS.format("triggers", "trigger")).strip() == "web@localhost"


def test_dump_import_leaves_the_sites_database_account_unchanged_whether_it_succeeds_or_fails(server, root, tmp_path):
    before = server.run_query("SHOW CREATE USER web@localhost")
    import_dump(root, tmp_path, SHOP)
    assert server.run_query("SHOW CREATE USER web@localhost") == before
    importer.database.drop_all_objects("drupal")
    with pytest.raises(ChangeError, match="ERROR 1050"):
        import_dump(root, tmp_path, mysqldump(f"CREATE TABLE a (i INT);\nCREATE TABLE a (i INT);\n{sample_dumps.ROWS}"))
    assert server.run_query("SHOW CREATE USER web@localhost") == before


def create_real_dump(server, statements: str, *extra_options: str) -> bytes:
    """Create a database with ``statements``, and return its dump from the real mariadb-dump."""
    server.run_query(
        "CREATE OR REPLACE DATABASE shop; CREATE OR REPLACE USER owner@localhost; "
        f"GRANT ALL ON shop.* TO owner@localhost; USE shop; SET NAMES utf8mb4; {statements}"
    )
    options = ("--no-defaults", f"--socket={sql.SOCKET_PATH}", "--routines", "--events", *extra_options)
    result = subprocess.run(("mariadb-dump", *options, "--databases", "shop"), capture_output=True, check=True)
    server.run_query("DROP DATABASE shop; DROP USER owner@localhost")
    return result.stdout


SHOP_SCHEMA = """
CREATE TABLE `order` (id INT AUTO_INCREMENT PRIMARY KEY, source VARCHAR(20), cents INT, tax INT AS (cents / 5) STORED) COLLATE=utf8mb4_uca1400_ai_ci;
CREATE TABLE log (id INT AUTO_INCREMENT PRIMARY KEY, what TEXT) ENGINE=MyISAM ROW_FORMAT=FIXED;
INSERT INTO `order` (source, cents) VALUES ('web', 100), ('Peña; \\n-- \\'x', 200);
CREATE DEFINER=owner@localhost FUNCTION euros(cents INT) RETURNS DECIMAL(9,2) DETERMINISTIC RETURN cents / 100;
CREATE DEFINER=owner@localhost PROCEDURE clean() SELECT COUNT(*) FROM log
USE INDEX (PRIMARY) WHERE id < 0;
CREATE DEFINER=owner@localhost TRIGGER noted AFTER INSERT ON `order` FOR EACH ROW INSERT INTO shop.log (what) VALUES (CONCAT('order ', NEW.id));
CREATE DEFINER=owner@localhost TRIGGER kept BEFORE DELETE ON `order` FOR EACH ROW SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT='orders stay';
CREATE DEFINER=owner@localhost VIEW bill AS SELECT id, euros(cents) AS sum FROM `order`;
CREATE DEFINER=owner@localhost EVENT nightly ON SCHEDULE EVERY 1 DAY DO CALL clean();
"""  # noqa: E501


def test_real_mariadb_dump_with_views_triggers_routines_and_events_works_after_import(server, root, tmp_path, capsys):
    dumped = create_real_dump(server, SHOP_SCHEMA)
    import_dump(root, tmp_path, dumped)
    output = capsys.readouterr().out.splitlines()
    assert output[0] == "imported: 2 tables, 1 view, 2 triggers, 1 function, 1 procedure, 1 event"
    assert output[1:] == [import_checks._SCHEDULER_OFF_MESSAGE]
    assert run_sql_as_site("INSERT INTO `order` (cents) VALUES (300); SELECT MAX(what) FROM log") == "order 3"
    assert run_sql_as_site("SELECT sum FROM bill WHERE id=3; CALL clean()").split() == ["3.00", "0"]
    assert run_sql_as_site("SELECT COUNT(*) FROM `order`") == "3"
    for table_, schema in (("routines", "routine"), ("events", "event"), ("triggers", "trigger")):
        assert set(server.run_query(DEFINERS.format(table_, schema)).split()) == {"web@localhost"}


@pytest.mark.parametrize(
    "max_timestamp", ["2038-01-19 03:14:07", "2106-02-07 06:28:15"], ids=["before 11.5", "since 11.5"]
)
def test_system_versioned_table_imports_with_its_history_from_old_and_new_mariadb_versions(
    server, root, tmp_path, max_timestamp
):
    statements = (
        "CREATE TABLE t (i INT PRIMARY KEY, a TEXT) WITH SYSTEM VERSIONING; INSERT INTO t VALUES (1,'x'),(2,'y'); "
        "UPDATE t SET a='z' WHERE i=1"
    )
    dumped = create_real_dump(server, statements, "--dump-history")
    dumped = re.sub(rb"(2038|2106)-[\d: -]+(?=\.999999)", max_timestamp.encode(), dumped)
    assert dumped.count(max_timestamp.encode()) == 2
    import_dump(root, tmp_path, dumped)
    assert run_sql_as_site("SELECT GROUP_CONCAT(a ORDER BY i) FROM t") == "z,y"
    assert run_sql_as_site("SELECT COUNT(*) FROM t FOR SYSTEM_TIME ALL") == "3"


@pytest.mark.parametrize("end", ["", " SEQUENCE=1"], ids=["phpMyAdmin", "MySQL's mysqldump"])
def test_sequence_dumped_as_a_table_continues_from_its_last_value_after_import(root, tmp_path, end):
    import_dump(root, tmp_path, mysqldump(table() + sample_dumps.ROWS + sample_dumps.SEQUENCE.format(end=end)))
    assert run_sql_as_site("SELECT NEXTVAL(node_seq); SELECT NEXTVAL(node_seq)").split() == ["1100", "1105"]
    assert "nocache" in run_sql_as_site("SHOW CREATE SEQUENCE node_seq")


@pytest.mark.parametrize("value", ["'1;CREATE/**/DATABASE/**/outside;#'", "'two words'", "NULL", "0xff"])
def test_table_that_only_resembles_a_sequence_is_kept_and_its_values_are_not_run_as_sql(server, root, tmp_path, value):
    dump = sample_dumps.SEQUENCE.format(end="").replace("`start_value` bigint(21) NOT NULL", "`start_value` blob")
    import_dump(root, tmp_path, mysqldump(table() + sample_dumps.ROWS + dump.replace(" 100,", f" {value},")))
    assert server.run_query("SHOW DATABASES LIKE 'outside'") == ""
    assert run_sql_as_site(f"SELECT start_value <=> {value} FROM node_seq") == "1"


def test_table_with_a_sequences_columns_and_several_rows_is_kept(root, tmp_path):
    dump = sample_dumps.SEQUENCE.format(end="").replace("0, 0);", "0, 0), (1, 1, 9, 1, 1, 0, 0, 0);")
    import_dump(root, tmp_path, mysqldump(table() + sample_dumps.ROWS + dump))
    assert run_sql_as_site("SELECT COUNT(*) FROM node_seq") == "2"


def test_sequence_with_a_quote_and_a_line_separator_in_its_name_is_imported(root, tmp_path):
    name = "a``;\u2028b"
    dump = sample_dumps.SEQUENCE.format(end="").replace("node_seq", name)
    import_dump(root, tmp_path, mysqldump(table() + sample_dumps.ROWS + dump))
    assert run_sql_as_site(f"SELECT NEXTVAL(`{name}`)") == "1100"


@pytest.mark.usefixtures("server")
def test_roots_database_client_runs_no_shell_commands(tmp_path):
    with pytest.raises(ChangeError):
        importer.database.run_sql(f"\\! touch {tmp_path}/ran\n")
    assert not (tmp_path / "ran").exists()


def test_check_after_import_reports_a_broken_trigger_without_changing_data(server, root, tmp_path, capsys):
    """The trigger needs another database of the old server; the view does not."""
    server.run_query("CREATE OR REPLACE DATABASE crm; CREATE TABLE crm.log (what TEXT)")
    dumped = create_real_dump(
        server,
        (
            "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT); INSERT INTO t (a) VALUES (1), (2); CREATE "
            "TRIGGER far AFTER UPDATE ON t FOR EACH ROW INSERT INTO crm.log VALUES ('x'); "
            "CREATE VIEW near AS SELECT id FROM t"
        ),
    )
    server.run_query("DROP DATABASE crm")
    with pytest.raises(ChangeError, match="a trigger of the table t fails"):
        import_dump(root, tmp_path, dumped)
    import_dump(root, tmp_path, dumped, accepts_damage=True)
    output = capsys.readouterr().out
    assert "a trigger of the table t fails (UPDATE): ERROR 1142" in output or "ERROR 1146" in output
    assert "near" not in output
    assert run_sql_as_site("SELECT GROUP_CONCAT(a) FROM t") == "1,2"


def test_dump_whose_values_the_database_server_would_alter_is_refused_and_can_be_repeated(root, tmp_path):
    """The first dump declares the wrong character set, in a way that only the server can detect."""
    with pytest.raises(ChangeError, match="some letters become"):
        import_dump(root, tmp_path, SHOP.encode().replace("Peña".encode(), b"Pe\xa4a"))
    out_of_range_dump = mysqldump("CREATE TABLE n (i TINYINT PRIMARY KEY);\nINSERT INTO n VALUES (1),(999);\n")
    with pytest.raises(ChangeError, match=r"1 values do not fit, and are changed. The first: Out of range"):
        import_dump(root, tmp_path, out_of_range_dump)
    import_dump(root, tmp_path, out_of_range_dump, accepts_damage=True)
    assert run_sql_as_site("SELECT MAX(i) FROM n") == "127"


def test_dump_without_a_header_is_imported_with_mysqldumps_session_settings(root, tmp_path):
    """0 stays 0 in an AUTO_INCREMENT column, and a table may precede the one that it references."""
    child = "CREATE TABLE a (i INT PRIMARY KEY, n INT UNSIGNED, FOREIGN KEY (n) REFERENCES node (nid));\n"
    import_dump(
        root,
        tmp_path,
        child + sample_dumps.table() + "INSERT INTO node VALUES (0,'anonymous');\nINSERT INTO a VALUES (1,0);\n",
    )
    assert run_sql_as_site("SELECT nid FROM node") == "0"


@pytest.mark.parametrize(
    ("statement", "advice"),
    [
        ("CREATE VIEW v AS SELECT euros(nid) FROM node", "dump again with --routines"),
        ("CREATE VIEW v AS SELECT * FROM orders", "dump all of it"),
        ("CREATE TABLE t (i INT, KEY ((i + 1)))", "Only another server or version supports this"),
        ("DELETE FROM crm.log", "mysqldump --databases NAME"),
    ],
)
def test_dump_import_error_for_a_rejected_statement_includes_advice(root, tmp_path, statement, advice):
    with pytest.raises(ChangeError, match=f"ERROR 1.*{advice}"):
        import_dump(root, tmp_path, mysqldump(f"{table()}{sample_dumps.ROWS}{statement};\n"))


def test_imported_dump_runs_with_only_the_privileges_of_the_sites_database_account(server, root, tmp_path):
    """Statements that the dump filter does not recognise reach the server, which refuses them."""
    server.run_query("CREATE OR REPLACE DATABASE others; CREATE TABLE others.t (i INT)")
    for statement in (
        "DELETE FROM others.t",
        "CREATE DATABASE/**/mine",
        "EXECUTE IMMEDIATE 'GRANT ALL ON *.* TO web@localhost'",
    ):
        with pytest.raises(ChangeError, match=r"ERROR 1(044|142|045)"):
            import_dump(root, tmp_path, mysqldump(f"{table()}{sample_dumps.ROWS}{statement};\n"))


def test_import_of_a_damaged_dump_leaves_no_temporary_password_on_the_database_account(server, root, tmp_path):
    before = server.run_query("SHOW CREATE USER web@localhost")
    path = tmp_path / "d.sql.gz"
    path.write_bytes(gzip.compress(SHOP.encode())[:-12])
    with pytest.raises(ChangeError, match="it is damaged"):
        importer.import_database(FakeSite(root), path, "sha256:1")
    assert server.run_query("SHOW CREATE USER web@localhost") == before


def test_sample_mysql_8_dump_imports_with_working_views_and_triggers(root, tmp_path, capsys):
    import_dump(root, tmp_path, MYSQL8.read_bytes())
    assert capsys.readouterr().out.strip() == "imported: 4 tables, 1 view, 2 triggers"
    assert run_sql_as_site(
        "INSERT INTO orders (title) VALUES ('chair'); SELECT * FROM titles; SELECT * FROM noted"
    ).split() == [
        "chair",
        "chair",
    ]
    assert re.search("COLLATE=utf8mb4_(uca1400_nopad|0900)_ai_ci", run_sql_as_site("SHOW CREATE TABLE users"))
