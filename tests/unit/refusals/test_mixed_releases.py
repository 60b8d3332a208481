"""Nodes with different Debian releases: which tasks are refused, and which still run."""

import sys

import pytest

from webha.ground.problem import list_messages
from webha.machine.decisions import find_mixed_release_problems

from ..stubs import NAMES
from .nodes import answer, refused

MISMATCH_MESSAGE = "nodoha runs Debian 13, nodoha2 runs Debian 12, nodoha3 runs Debian 13: "
DEBIAN_12 = "@@webha-begin distribution\ndebian 12 bookworm\n\n@@webha-end distribution 0"
UPGRADE = "@@webha-begin upgrade\n{}\n\n@@webha-end upgrade 0"


def build_answers(upgrade=""):
    return {
        name: [UPGRADE.format(upgrade), *([answer("machine", os="debian 12"), DEBIAN_12] if name == "nodoha2" else ())]
        for name in NAMES
    }


def test_deploy_refuses_nodes_with_different_debian_releases_before_any_change():
    assert MISMATCH_MESSAGE in refused("deploy.py", build_answers())


@pytest.mark.parametrize("step", ["cluster", "gluster", "vip"])
def test_cluster_gluster_and_vip_steps_refuse_nodes_with_different_debian_releases(step):
    assert MISMATCH_MESSAGE in refused(f"tasks/{step}.py", build_answers())


def test_deploy_accepts_nodes_with_different_debian_releases_while_a_debian_upgrade_is_in_progress():
    output = refused("tasks/guards.py", build_answers("under way"), minimum_ram_mb=999999999)
    assert "of memory" in output
    assert "Debian" not in output


def test_restore_accepts_nodes_with_different_debian_releases(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["pyinfra", "inventory.py", "tasks/restore.py"])
    assert "Debian" not in refused("tasks/guards.py", build_answers(), minimum_ram_mb=999999999)


def test_node_with_an_unknown_debian_release_does_not_count_as_a_release_mismatch():
    assert list_messages(find_mixed_release_problems({"a": 13, "b": None, "c": 13})) == []
    assert list_messages(find_mixed_release_problems({"a": 12, "b": 12})) == []
