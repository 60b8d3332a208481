"""MariaDB settings that can lose acknowledged writes are reported, but do not stop a run."""

from dataclasses import replace

import pytest

from webha.galera import operations as galera
from webha.galera.durability import find_durability_problems
from webha.galera.facts import _QUERIED_VARIABLES, Galera
from webha.galera.state import parse_status
from webha.ground.problem import list_messages
from webha.run import summary

from ..stubs import NAMES, execute_operation
from .test_galera import BARE, synced


def build_node_with(**variables):
    return replace(synced(), status=synced().status | variables)


def by_node(*members):
    return dict(zip(NAMES, members, strict=True))


@pytest.mark.parametrize(
    "variables",
    [
        {},
        {"innodb_flush_log_at_trx_commit": "1", "wsrep_on": "ON", "wsrep_osu_method": "TOI", "log_bin": "OFF"},
        {"innodb_flush_log_at_trx_commit": "3"},
        {"log_bin": "OFF", "sync_binlog": "0"},
        {"log_bin": "ON", "sync_binlog": "1"},
    ],
)
def test_mariadb_settings_that_cannot_lose_writes_cause_no_warning(variables):
    assert list_messages(find_durability_problems(by_node(build_node_with(**variables), BARE, None))) == []


@pytest.mark.parametrize(
    ("variables", "fragments"),
    [
        ({"innodb_flush_log_at_trx_commit": "2"}, ("innodb_flush_log_at_trx_commit is 2", "lose acknowledged writes")),
        ({"innodb_flush_log_at_trx_commit": "0"}, ("is 0", "'SET GLOBAL innodb_flush_log_at_trx_commit=1'")),
        ({"log_bin": "ON", "sync_binlog": "0"}, ("lose acknowledged writes", "'SET GLOBAL sync_binlog=1'")),
        ({"log_bin": "ON", "sync_binlog": "100"}, ("sync_binlog 100", "lose acknowledged writes")),
        ({"wsrep_on": "OFF"}, ("stays on that node", "'SET GLOBAL wsrep_on=ON'")),
        ({"wsrep_osu_method": "RSU"}, ("not altered on the other nodes", "'SET GLOBAL wsrep_OSU_method=TOI'")),
    ],
)
def test_mariadb_setting_that_can_lose_writes_is_reported_with_the_sql_that_fixes_it(variables, fragments):
    (line,) = list_messages(find_durability_problems(by_node(synced(), build_node_with(**variables), synced())))
    assert line.startswith("nodoha2: ")
    assert [fragment for fragment in fragments if fragment not in line] == []


def test_unsafe_mariadb_setting_is_noted_in_the_final_summary_and_does_not_stop_the_deploy(monkeypatch):
    notes = []
    monkeypatch.setattr(summary, "add_final_note", notes.append)
    outcome = execute_operation(
        galera.assert_synced, NAMES, peers=by_node(synced(), build_node_with(wsrep_on="OFF"), synced())
    )
    assert outcome.idle
    assert notes == list_messages(find_durability_problems({"nodoha2": build_node_with(wsrep_on="OFF")}))


def test_galera_status_query_includes_every_variable_needed_to_detect_settings_that_can_lose_writes():
    queried = {name.lower() for name in _QUERIED_VARIABLES.split()}
    needed = {"innodb_flush_log_at_trx_commit", "log_bin", "sync_binlog", "wsrep_on", "wsrep_osu_method"}
    assert needed <= queried
    assert all(f"'{name}'" in Galera().command() for name in _QUERIED_VARIABLES.split())
    assert parse_status("wsrep_OSU_method\tRSU\n") == {"wsrep_osu_method": "RSU"}
