"""A Galera split brain is detected and reported, and blocks all changes until an administrator resolves it."""

from dataclasses import replace

import pytest

from tests.unit.status.healthy_stack import build_expected_stack
from webha.galera import operations as galera
from webha.galera.components import describe_split_brain
from webha.galera.decisions import decide_join, decide_restart, find_cluster_problems, find_deploy_blockers
from webha.ground.problem import list_messages
from webha.status.database import check_galera
from webha.status.state import NodeStatus

from ..captured_facts import CONVERGED, parse_capture
from ..stubs import NAMES as NODES
from ..stubs import execute_operation
from .test_galera import BARE, OTHER, build_outdated_node, synced

NAMES = ("a", "b", "c")
ADDRESSES = {"a": "10.0.0.1:3306", "b": "10.0.0.2:3306", "c": "10.0.0.3:3306"}


def by_node(*members, names=NAMES):
    return dict(zip(names, members, strict=True))


def build_primary_node(names, member=None, **changes):
    """Return a primary node whose component consists of the nodes ``names``."""
    member = member or synced(size=len(names), **changes)
    return replace(member, status=member.status | {"wsrep_incoming_addresses": ",".join(map(ADDRESSES.get, names))})


MAJORITY_NODE = build_primary_node("ab")
SPLIT_CLUSTER = by_node(MAJORITY_NODE, MAJORITY_NODE, build_primary_node("c"))
SPLIT_MESSAGE = (
    "2 primary components: a, b (2 nodes) and c (1 node). Each accepts writes that the others never get. On c, the "
    "smaller side, one node at a time: 'systemctl stop mariadb; rm /var/lib/mysql/grastate.dat; systemctl start "
    "mariadb'. It takes a full copy, and what was written only there since the split is lost (dump it first if you "
    "need it)"
)


def test_galera_split_brain_message_names_the_smaller_side_and_the_writes_it_loses():
    assert describe_split_brain(SPLIT_CLUSTER) == SPLIT_MESSAGE
    assert (
        describe_split_brain(by_node(MAJORITY_NODE, MAJORITY_NODE, build_primary_node("c", uuid=OTHER)))
        == SPLIT_MESSAGE
    )
    assert describe_split_brain(by_node(synced(size=2), synced(size=2), synced(size=1, uuid=OTHER))) == SPLIT_MESSAGE


def test_galera_split_brain_is_reported_as_one_problem_instead_of_a_wrong_cluster_size_per_node():
    assert list_messages(find_cluster_problems(SPLIT_CLUSTER)) == [SPLIT_MESSAGE]
    layer = check_galera(
        {name: NodeStatus(galera=member) for name, member in SPLIT_CLUSTER.items()},
        build_expected_stack(galera_tls=False),
    )
    assert layer.problems == (SPLIT_MESSAGE,)


def test_galera_split_brain_with_equal_sides_asks_the_administrator_to_choose():
    message = describe_split_brain(by_node(build_primary_node("a"), BARE, build_primary_node("c")))
    assert "2 primary components: a (1 node) and c (1 node)" in message
    assert "Decide whose data to keep; on the others, one node at a time" in message
    assert describe_split_brain(
        by_node(build_primary_node("a"), build_primary_node("b"), build_primary_node("c"))
    ).startswith("3 primary components")


@pytest.mark.parametrize(
    "members",
    [
        by_node(build_primary_node("abc"), build_primary_node("abc"), build_primary_node("abc")),
        by_node(build_primary_node("a"), build_primary_node("ab"), BARE),
        by_node(build_primary_node("a"), build_primary_node("ab"), build_primary_node("abc")),
        by_node(build_primary_node("ab"), build_primary_node("bc"), build_primary_node("abc")),
        by_node(build_primary_node("abc"), build_primary_node("ab"), None),
        by_node(build_primary_node("ab"), build_primary_node("ab"), build_primary_node("c", cluster="non-Primary")),
        by_node(synced(size=2), synced(size=3), synced(size=1)),
        by_node(build_primary_node("c"), BARE, None),
    ],
)
def test_galera_membership_change_between_two_queries_is_not_reported_as_split_brain(members):
    assert describe_split_brain(members) == ""


def test_galera_split_brain_blocks_deploy_join_and_restart():
    assert find_deploy_blockers(SPLIT_CLUSTER) == [SPLIT_MESSAGE]
    assert decide_join("b", by_node(build_primary_node("a"), BARE, build_primary_node("c"))).action == "refuse"
    assert (
        "primary components" in decide_join("b", by_node(build_primary_node("a"), BARE, build_primary_node("c"))).reason
    )
    outdated = build_primary_node("ab", build_outdated_node())
    assert decide_restart("b", by_node(build_primary_node("ab"), outdated, build_primary_node("c"))).reason.startswith(
        "2 primary components"
    )
    assert (
        decide_restart("b", by_node(build_primary_node("ab"), outdated, build_primary_node("abc"))).action == "restart"
    )
    refused = execute_operation(
        galera.assert_synced, NODES, peers=by_node(*SPLIT_CLUSTER.values(), names=NODES)
    ).refused
    assert refused.startswith("2 primary components: nodoha, nodoha2 (2 nodes) and nodoha3 (1 node)")


@pytest.mark.parametrize("suite", CONVERGED)
def test_galera_member_addresses_are_parsed_from_output_recorded_on_real_nodes(suite):
    assert parse_capture(suite, "galera").component_addresses == {
        "10.0.0.133:3306",
        "10.0.0.134:3306",
        "10.0.0.135:3306",
    }
