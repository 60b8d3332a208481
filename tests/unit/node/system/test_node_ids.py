"""Corosync's numbers, which are not 1, 2, 3 any more once nodes have come and gone."""

import pytest

from tests.unit.cluster.test_membership_changes import NODES, configuration
from webha_node.system import node_ids

NAMES = [one.name for one in NODES]


@pytest.fixture
def running(tmp_path, monkeypatch):
    monkeypatch.setattr(node_ids, "ACTIVE_CONFIG_PATH", tmp_path / "corosync.conf")
    return node_ids.ACTIVE_CONFIG_PATH


def test_corosyncs_own_file_says_them(running):
    running.write_text(configuration({1: NODES[0], 3: NODES[2], 4: NODES[1]}))
    assert node_ids.read_names_by_id(NAMES) == {1: "nodoha", 3: "nodoha3", 4: "nodoha2"}
    assert node_ids.read_names_by_id(NAMES[:1]) == {1: "nodoha"}


def test_before_corosync_has_run_they_are_counted(running):
    assert not running.exists()
    assert node_ids.read_names_by_id(NAMES) == {1: "nodoha", 2: "nodoha2", 3: "nodoha3"}
