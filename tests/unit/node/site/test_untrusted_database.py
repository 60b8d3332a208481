"""Nothing in a site's database gains root's privileges through a dump, a restore or a drill."""

import gzip
import os
import re
import subprocess
from pathlib import Path

import pytest

from tests import awkward_content
from webha_node.backup import record, table_restore
from webha_node.backup.repository import BackupError
from webha_node.sql import database, dumping, restoring, session_relay
from webha_node.system import sql
from webha_node.web.account import APACHE_ACCOUNT

from ..mariadb import PRESENT, server

__all__ = ["server"]

pytestmark = PRESENT
IS_LOCKED = "SELECT JSON_EXTRACT(Priv, '$.account_locked') FROM mysql.global_priv WHERE User='web'"


def write_dump(path: Path) -> Path:
    dumping.dump_database("drupal", path)
    path.write_bytes(gzip.decompress(path.read_bytes()))
    return path


@pytest.fixture
def dump(server, tmp_path):
    database.drop_all_objects("drupal")
    assert server.run_query("SHOW TABLES") == ""
    server.run_query(awkward_content.SQL)
    return write_dump(tmp_path / "d.sql")


def test_awkward_database_is_restored_and_its_objects_belong_to_the_site(server, dump, tmp_path):
    restoring.restore_database("drupal", dump, "web", APACHE_ACCOUNT)
    expected = dict.fromkeys((*awkward_content.TABLES, "plain"), 2)
    assert record.count_dump_rows(dump) == record.count_dump_rows(write_dump(tmp_path / "again.sql")) == expected
    rows = server.run_query("INSERT INTO plain VALUES (3, ''); SELECT HEX(v) FROM plain WHERE id <> 2")
    assert sql.decode_hex_rows(rows) == [[awkward_content.ROW], ["web@localhost"]]
    for kind, column in (("views", "table"), ("routines", "routine"), ("events", "event")):
        query = f"SELECT definer FROM information_schema.{kind} WHERE {column}_schema='drupal'"
        assert server.run_query(query) == "web@localhost\n"


@pytest.mark.parametrize("table", ["plain", "line\nbreak"])
def test_heading_inside_a_routine_does_not_become_part_of_a_table(server, dump, table):
    server.run_query(f"DELETE FROM `{table}`")
    restoring.restore_database(
        "drupal", table_restore.extract_table(dump, table), "web", APACHE_ACCOUNT, is_partial=True
    )
    assert server.run_query(f"SHOW TABLES LIKE 'marker'; SELECT COUNT(*) FROM `{table}`") == "2\n"


def test_dump_cannot_write_outside_its_database_and_the_account_is_unlocked_afterwards(server, tmp_path):
    (path := tmp_path / "d.sql").write_text("CREATE DATABASE marker;\n")
    with pytest.raises(database.DatabaseError, match="ERROR 1044"):
        restoring.restore_database("drupal", path, "web", APACHE_ACCOUNT)
    with pytest.raises(BackupError, match="ERROR 1044"):
        server.load_dump(path)
    assert server.run_query(f"SHOW DATABASES LIKE 'marker'; {IS_LOCKED}") == "false\n"


def test_account_is_locked_before_the_tables_are_dropped(server, dump, monkeypatch):
    states = []
    monkeypatch.setattr(database, "drop_all_objects", lambda _: states.append(server.run_query(IS_LOCKED)))
    restoring.restore_database("drupal", dump, "web", APACHE_ACCOUNT)
    assert states == ["true\n"]


def test_restore_ends_the_open_connections_of_the_site(dump):
    command, environment = (
        (*sql.build_client_command("web"), "--unbuffered"),
        {**os.environ, "MYSQL_PWD": "of the site"},
    )
    with subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as page:
        print("SELECT 'before';", file=page.stdin, flush=True)
        assert page.stdout.readline() == "before\n"
        restoring.restore_database("drupal", dump, "web", APACHE_ACCOUNT)
        assert "after" not in page.communicate("SELECT 'after' FROM DUAL;\n")[0].splitlines()
    assert page.returncode == 1


def test_nothing_is_dropped_if_the_account_cannot_log_in(server, dump):
    server.run_query("CREATE OR REPLACE USER stranger@localhost IDENTIFIED BY 'x'")
    with pytest.raises(database.DatabaseError, match="Access denied"):
        restoring.restore_database("drupal", dump, "stranger", APACHE_ACCOUNT)
    assert server.run_query("SELECT COUNT(*) FROM plain") == "2\n"


def test_scratch_server_is_unprivileged_and_reads_no_files(server):
    assert Path(sql.SOCKET_PATH).stat().st_uid != 0
    assert server.run_query("SELECT LOAD_FILE('/etc/debian_version')") == "NULL\n"


@pytest.mark.usefixtures("dump")
def test_dump_does_not_read_a_view_in_place_of_a_table(server, tmp_path):
    with session_relay.open_relay(sql.SOCKET_PATH, "") as socket:
        command = (*sql.build_client_command(), f"--socket={socket}", "drupal", "-e", "SELECT * FROM `odd\tview`")
        assert b"ERROR 1176" in subprocess.run(command, capture_output=True, check=False).stderr
    server.run_query("SET GLOBAL log_output='TABLE', general_log=1")
    write_dump(tmp_path / "again.sql")
    query = (
        "SET GLOBAL general_log=0; SELECT argument FROM mysql.general_log WHERE argument LIKE 'SELECT%FROM `plain`%'"
    )
    assert server.run_query(query).endswith("USE INDEX ()\n")


@pytest.mark.usefixtures("dump")
def test_roots_view_of_another_database_is_left_out_with_a_note_until_access_is_granted(server, tmp_path, capsys):
    server.run_query(
        "CREATE DATABASE other; CREATE TABLE other.t AS SELECT 7 AS i; CREATE VIEW report AS SELECT * FROM other.t; "
        "CREATE VIEW año AS SELECT * FROM report; CREATE VIEW a AS SELECT * FROM año; "
        "CREATE VIEW summary AS SELECT * FROM report; CREATE VIEW `zñ` AS SELECT 'ñ;' AS v"
    )
    path = write_dump(tmp_path / "views.sql")
    restoring.restore_database("drupal", path, "web", APACHE_ACCOUNT)
    assert server.run_query("SELECT v FROM `zñ`") == "ñ;\n"
    server.load_dump(path)
    assert re.findall(r"the view (\w+) was left out", capsys.readouterr().out) == ["report", "summary", "a", "año"] * 2
    assert "zñ".encode() in write_dump(tmp_path / "next.sql").read_bytes()
    server.run_query("GRANT SELECT ON other.* TO web@localhost")
    restoring.restore_database(
        "drupal", table_restore.extract_table(path, "report"), "web", APACHE_ACCOUNT, is_partial=True
    )
    assert server.run_query("SELECT i FROM report") == "7\n"
