"""The file that other programs read: its shape, and that it is whole, readable by all, and without surprises."""

import json
import os
from dataclasses import replace

import pytest

from webha_node.monitor import state
from webha_node.monitor.state import Measurements, Problem

PROBLEM = Problem("gluster-heal", "gluster", "3 files", "gluster volume heal fs_ha info", since=1000.0)


def test_the_shape_is_what_readers_rely_on():
    found = json.loads(
        state.serialize_state("nodoha", 1234.56, [PROBLEM], Measurements(ready=True, disk_free={"/": 0.63}))
    )
    assert (found["format"], found["at"], found["name"]) == (1, 1234.6, "nodoha")
    assert found["problems"][0] == {
        "code": "gluster-heal",
        "layer": "gluster",
        "text": "3 files",
        "help": "gluster volume heal fs_ha info",
        "about": "",
        "since": 1000.0,
    }
    assert list(found["values"]) == [
        *("ready", "holds_vip", "quorum", "nodes_online", "nodes", "galera_state", "galera_size"),
        *("galera_flow_control_paused", "volume_mounted", "bricks_up", "bricks", "files_to_heal", "restore_point_age"),
        *("drill_age", "certificate_expires", "disk_free", "overloaded"),
    ]


def test_what_was_not_seen_is_null():
    values = json.loads(state.serialize_state("nodoha", 0, [], Measurements(nodes=3, bricks=3)))["values"]
    assert {name for name, one in values.items() if one is not None} == {"nodes", "bricks", "disk_free"}


@pytest.fixture(autouse=True)
def path(tmp_path, monkeypatch):
    monkeypatch.setattr(state, "STATE_PATH", tmp_path / "watch/state.json")
    return state.STATE_PATH


def test_everybody_reads_it_whatever_the_umask_is(path):
    before = os.umask(0o077)
    try:
        state.write_state_file("{}")
        state.write_state_file('{"a": 1}')
    finally:
        os.umask(before)
    assert (path.stat().st_mode & 0o777, path.parent.stat().st_mode & 0o777) == (0o644, 0o755)
    assert json.loads(path.read_text()) == {"a": 1}
    assert list(path.parent.iterdir()) == [path]


def test_a_new_program_knows_what_the_one_before_it_found():
    other = replace(PROBLEM, about="x")
    state.write_state_file(state.serialize_state("nodoha", 1, [PROBLEM, other], Measurements()))
    assert state.read_previous_problems() == {("gluster-heal", ""): PROBLEM, ("gluster-heal", "x"): other}


@pytest.mark.parametrize(
    "text", ["", "[]", "{}", '{"problems": 5}', '{"problems": [{"code": "a"}]}', '{"problems": [{"new": 1}]}']
)
def test_a_file_of_another_kind_is_none(path, text):
    assert state.read_previous_problems() == {}
    path.parent.mkdir()
    path.write_text(text)
    assert state.read_previous_problems() == {}
