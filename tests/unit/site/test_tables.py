"""Tables that stall a Galera cluster or are not replicated: detection and repair in a real MariaDB."""

import pytest

from webha.ground.problem import list_messages
from webha.site import tables
from webha_node.monitor import conditions

from ..node.mariadb import PRESENT, server

__all__ = ["server"]

SUITABLE_TABLES = """
CREATE TABLE keyed (a INT PRIMARY KEY);
CREATE TABLE `unique` (a INT NOT NULL, UNIQUE (a));
CREATE VIEW seen AS SELECT 1 AS a;
CREATE SEQUENCE counted;
"""
UNSUITABLE_TABLES = {
    "no key": "CREATE TABLE t (a INT, b TEXT); INSERT INTO t VALUES (1, 'x'), (1, 'x')",
    "a key that may be NULL": (
        "CREATE TABLE t (a INT, b TEXT, UNIQUE (a)); INSERT INTO t VALUES (NULL, 'x'), (NULL, 'x')"
    ),
    "a key of a part of the text": (
        "CREATE TABLE t (a INT, b VARCHAR(20) NOT NULL, UNIQUE (b(5))); INSERT INTO t VALUES (1, 'x'), (1, 'y')"
    ),
    "a counter without a key of its own": (
        "CREATE TABLE t (a INT AUTO_INCREMENT, b TEXT, KEY (a)); INSERT INTO t (b) VALUES ('x'), ('x')"
    ),
}


def find_table_problems(server):
    return tables.parse_table_problems("drupal", server.run_query(conditions.build_table_check_query("drupal")))


@PRESENT
def test_tables_with_primary_keys_views_and_sequences_pass_the_galera_suitability_check(server):
    server.run_query(SUITABLE_TABLES)
    assert find_table_problems(server) == ()


@PRESENT
@pytest.mark.parametrize("statements", UNSUITABLE_TABLES.values(), ids=UNSUITABLE_TABLES)
def test_suggested_sql_fixes_a_table_unsuitable_for_galera_and_keeps_its_rows(server, statements):
    server.run_query(f"DROP TABLE IF EXISTS t; {statements}")
    before = server.run_query("SELECT * FROM t")
    problems = find_table_problems(server)
    assert {problem.name for problem in problems} == {"t"}
    server.run_query(" ".join(problem.mend for problem in problems))
    assert find_table_problems(server) == ()
    assert server.run_query("SELECT * FROM t") == before


@PRESENT
@pytest.mark.parametrize("engine", ["MyISAM", "Aria", "MEMORY"])
def test_table_that_galera_does_not_replicate_is_left_to_the_deploy(server, engine):
    server.run_query(f"DROP TABLE IF EXISTS t; CREATE TABLE t (a INT PRIMARY KEY) ENGINE={engine}")
    (problem,) = tables.describe_table_problems(find_table_problems(server))
    assert (problem.text, "deploy" in problem.command) == (
        f"the table t is {engine}, which Galera does not replicate",
        True,
    )


def test_missing_primary_key_report_gives_sql_for_five_tables_and_only_names_the_rest():
    answer = "".join(f"t{number}\tInnoDB\t\t0\n" for number in range(7))
    lines = list_messages(tables.describe_table_problems(tables.parse_table_problems("drupal", answer)))
    assert lines[0].startswith("the table t0 has no primary key: USE `drupal`; ALTER TABLE `t0` ADD COLUMN")
    assert lines[5:] == ["the same is true of 2 more tables: t5, t6"]
    assert list_messages(tables.describe_table_problems(())) == []
