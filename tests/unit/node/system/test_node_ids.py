"""Corosync's node IDs, which are no longer 1, 2, 3 once nodes have been added and removed."""

import pytest

from tests.unit.cluster.test_membership_changes import NODES, configuration
from webha_node.system import node_ids

NAMES = [node.name for node in NODES]


@pytest.fixture
def active_config(tmp_path, monkeypatch):
    monkeypatch.setattr(node_ids, "ACTIVE_CONFIG_PATH", tmp_path / "corosync.conf")
    return node_ids.ACTIVE_CONFIG_PATH


def test_node_ids_are_read_from_the_active_corosync_configuration(active_config):
    active_config.write_text(configuration({1: NODES[0], 3: NODES[2], 4: NODES[1]}))
    assert node_ids.read_names_by_id(NAMES) == {1: "nodoha", 3: "nodoha3", 4: "nodoha2"}
    assert node_ids.read_names_by_id(NAMES[:1]) == {1: "nodoha"}


def test_node_ids_follow_the_inventory_order_before_corosync_has_run(active_config):
    assert not active_config.exists()
    assert node_ids.read_names_by_id(NAMES) == {1: "nodoha", 2: "nodoha2", 3: "nodoha3"}
