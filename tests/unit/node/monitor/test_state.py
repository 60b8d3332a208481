"""The monitor's state file, which other programs read: its schema and permissions."""

import json
import os
from dataclasses import replace

import pytest

from webha_node.monitor import state
from webha_node.monitor.state import Measurements, Problem

PROBLEM = Problem("gluster-heal", "gluster", "3 files", "gluster volume heal fs_ha info", since=1000.0)


def test_monitor_state_file_has_the_expected_json_keys_and_format_version():
    document = json.loads(
        state.serialize_state("nodoha", 1234.56, [PROBLEM], Measurements(ready=True, disk_free={"/": 0.63}))
    )
    assert (document["format"], document["at"], document["name"]) == (1, 1234.6, "nodoha")
    assert document["problems"][0] == {
        "code": "gluster-heal",
        "layer": "gluster",
        "text": "3 files",
        "help": "gluster volume heal fs_ha info",
        "about": "",
        "since": 1000.0,
    }
    assert list(document["values"]) == [
        *("ready", "holds_vip", "quorum", "nodes_online", "nodes", "galera_state", "galera_size"),
        *("galera_flow_control_paused", "volume_mounted", "bricks_up", "bricks", "files_to_heal", "restore_point_age"),
        *("drill_age", "certificate_expires", "disk_free", "overloaded"),
    ]


def test_unmeasured_values_are_null_in_the_monitor_state_file():
    values = json.loads(state.serialize_state("nodoha", 0, [], Measurements(nodes=3, bricks=3)))["values"]
    assert {name for name, value in values.items() if value is not None} == {"nodes", "bricks", "disk_free"}


@pytest.fixture(autouse=True)
def path(tmp_path, monkeypatch):
    monkeypatch.setattr(state, "STATE_PATH", tmp_path / "watch/state.json")
    return state.STATE_PATH


def test_monitor_state_file_is_world_readable_regardless_of_umask(path):
    old_umask = os.umask(0o077)
    try:
        state.write_state_file("{}")
        state.write_state_file('{"a": 1}')
    finally:
        os.umask(old_umask)
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o644, 0o755)
    assert json.loads(path.read_text()) == {"a": 1}
    assert list(path.parent.iterdir()) == [path]


def test_restarted_monitor_reads_previous_problems_from_its_state_file():
    other = replace(PROBLEM, about="x")
    state.write_state_file(state.serialize_state("nodoha", 1, [PROBLEM, other], Measurements()))
    assert state.read_previous_problems() == {("gluster-heal", ""): PROBLEM, ("gluster-heal", "x"): other}


@pytest.mark.parametrize(
    "text", ["", "[]", "{}", '{"problems": 5}', '{"problems": [{"code": "a"}]}', '{"problems": [{"new": 1}]}']
)
def test_missing_or_invalid_monitor_state_file_yields_no_previous_problems(path, text):
    assert state.read_previous_problems() == {}
    path.parent.mkdir()
    path.write_text(text)
    assert state.read_previous_problems() == {}
