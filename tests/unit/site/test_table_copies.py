"""The comparison of the nodes' tables, with the output of a real MariaDB."""

import os
import subprocess
from dataclasses import replace

import pytest

from webha.ground.problem import list_messages
from webha.site.table_copies import build_table_copies_script, describe_differing_tables, parse_table_copies
from webha_node.system import hints, sql

from ..node.mariadb import PRESENT, server
from ..stubs import fake_program

__all__ = ["server"]
pytestmark = PRESENT
NAME = "`it's a ``ñ`"


def read_copies(server, statements):
    """Return a node's copies after ``statements``, at the cluster's position 7."""
    server.run_query(f"SET NAMES utf8mb4; CREATE OR REPLACE TABLE {NAME} (a INT PRIMARY KEY, b INT); {statements}")
    script = build_table_copies_script("drupal").replace("/run/mysqld/mysqld.sock", sql.SOCKET_PATH)
    script = script.replace("SHOW GLOBAL STATUS LIKE 'wsrep_last_committed'", "SELECT 'wsrep_last_committed', 7")
    return parse_table_copies(
        subprocess.check_output(["sh", "-c", script.replace("timeout 4", "timeout 60")], text=True)
    )


@pytest.fixture
def copies(server):
    return read_copies(server, f"INSERT INTO {NAME} VALUES (1, 1), (2, 2)")


def test_tables_with_equal_rows_on_all_nodes_are_not_reported(server, copies):
    same = read_copies(server, f"INSERT INTO {NAME} VALUES (2, 2), (1, 1)")
    assert list_messages(describe_differing_tables({"a": copies, "b": same}, "drupal")) == []


@pytest.mark.parametrize(("rows", "counts"), [("(1, 1)", "2 on a, 1 on b"), ("(1, 1), (2, 3)", "2 on a, 2 on b")])
def test_table_with_missing_or_changed_rows_on_one_node_is_reported(server, copies, rows, counts):
    other = read_copies(server, f"INSERT INTO {NAME} VALUES {rows}")
    (problem,) = list_messages(describe_differing_tables({"a": copies, "b": other}, "drupal"))
    assert f"the table it's a `ñ has different rows on the nodes ({counts})" in problem


def test_table_comparison_skips_recently_written_tables_if_nodes_are_at_different_galera_positions(server, copies):
    later = replace(read_copies(server, "DO 0"), position="8")
    assert list_messages(describe_differing_tables({"a": copies, "b": later}, "drupal")) == []
    quiet = {name: replace(node, recently_changed=frozenset()) for name, node in {"a": copies, "b": later}.items()}
    assert len(list_messages(describe_differing_tables(quiet, "drupal"))) == 1


def test_truncated_table_checksum_output_raises_an_error():
    with pytest.raises(ValueError, match="unpack"):
        parse_table_copies("version\t11.8\nwsrep_last_committed\t7\nrows\tusers\t1\n")


@pytest.mark.parametrize(("definer", "is_accepted"), [("web", True), ("root", False)])
def test_advice_reloads_a_table_and_its_triggers_with_only_the_sites_privileges(
    server, copies, tmp_path, definer, is_accepted
):
    trigger = f"CREATE DEFINER={definer}@localhost TRIGGER bump BEFORE INSERT ON {NAME} FOR EACH ROW SET NEW.b=99"
    right = read_copies(server, f"INSERT INTO {NAME} VALUES (1, 1); {trigger}")
    with hints.use_style(hints.HintStyle(is_webha=False, site="shop")):
        (problem,) = describe_differing_tables({"a": copies, "b": right}, "drupal")
    client = "mariadb --user=web --password='of the site' --database=drupal"
    cases = f"""'ssh NODE '*) shift 2; "$@";; 'sql --site shop '*) shift 3; {client} "$@";; *) exit 2"""
    fake_program(tmp_path, "webha", f'case "$*" in {cases};; esac')
    (tmp_path / ".my.cnf").write_text(f"[client]\nsocket={sql.SOCKET_PATH}\n")
    environment = {"PATH": f"{tmp_path}:{os.environ['PATH']}", "HOME": str(tmp_path)}
    result = subprocess.run(
        ["sh", "-c", problem.command], cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
    )
    assert (result.returncode == 0) == is_accepted, result.stderr
    assert server.run_query(f"SET NAMES utf8mb4; SELECT * FROM {NAME}").split() == ["1", "1"]
    assert ("bump" in server.run_query("SET NAMES utf8mb4; SHOW TRIGGERS")) == is_accepted
