"""Recovery from a loss of all nodes while grastate.dat names no cluster, as during a schema change."""

from dataclasses import replace

import pytest

from tests.unit.stubs import NAMES
from webha_node.galera.decisions import ClusterView, DatabaseState, decide_next_action
from webha_node.galera.grastate import NO_HISTORY_UUID

from .simulated_cluster import Node, SimulatedCluster

INTACT, INTERRUPTED = Node(), Node(saved_uuid=NO_HISTORY_UUID)
SUSPECT = replace(INTERRUPTED, was_interrupted=False)


def run_cluster(seed: int, nodes: tuple[Node, ...], seqnos: tuple[int, ...]) -> SimulatedCluster:
    rows = zip(NAMES, nodes, seqnos, strict=True)
    cluster = SimulatedCluster(seed, {name: replace(node, seqno=seqno) for name, node, seqno in rows})
    cluster.run_until_primary(NAMES)
    return cluster


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(
    ("nodes", "seqnos", "chosen"),
    [
        ((INTERRUPTED,) * 3, (7, 8, 8), 1),
        ((INTACT, INTACT, INTERRUPTED), (7, 7, 8), 2),
        ((SUSPECT, INTERRUPTED, INTACT), (8, 8, 8), 2),
        ((SUSPECT, INTERRUPTED, INTACT), (8, 8, 7), 1),
    ],
)
def test_most_advanced_node_bootstraps_and_an_intact_one_is_preferred(seed, nodes, seqnos, chosen):
    cluster = run_cluster(seed, nodes, seqnos)
    assert (cluster.bootstraps, cluster.primary) == ([NAMES[chosen]], list(NAMES))


def test_no_node_bootstraps_if_the_most_advanced_one_may_be_inconsistent():
    cluster = run_cluster(0, (SUSPECT, INTERRUPTED, INTACT), (9, 8, 8))
    assert not cluster.bootstraps
    assert any("may be incomplete or inconsistent" in node.last_reason for node in cluster.nodes.values())


def test_node_without_a_saved_cluster_joins_although_innodb_names_a_former_one():
    states = {"a": DatabaseState("down", "01d", 7, will="wants", doubt="suspect"), "b": DatabaseState("primary", "fe")}
    assert decide_next_action(ClusterView("a", ("a", "b", "c"), frozenset("ab"), states)).action == "start"
