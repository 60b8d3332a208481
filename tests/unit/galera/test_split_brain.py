"""Two primary components of one cluster: seen, said, and nothing done before a person chose."""

from dataclasses import replace

import pytest

from tests.unit.status.healthy_stack import expecting
from webha.galera import operations as galera
from webha.galera.components import describe_split_brain
from webha.galera.decisions import decide_join, decide_restart, find_cluster_problems, find_deploy_blockers
from webha.status.decisions import _check_galera
from webha.status.state import NodeStatus

from ..captured_facts import CONVERGED, fact
from ..stubs import NAMES as NODES
from ..stubs import perform
from .test_galera import BARE, OTHER, stale, synced

NAMES = ("a", "b", "c")
ADDRESSES = {"a": "10.0.0.1:3306", "b": "10.0.0.2:3306", "c": "10.0.0.3:3306"}


def of(*members, names=NAMES):
    return dict(zip(names, members, strict=True))


def sees(names, member=None, **changes):
    """A primary node in whose component are these nodes."""
    member = member or synced(size=len(names), **changes)
    return replace(member, status=member.status | {"wsrep_incoming_addresses": ",".join(map(ADDRESSES.get, names))})


TWO = sees("ab")
PARTED = of(TWO, TWO, sees("c"))
WORDS = (
    "2 primary components: a, b (2 nodes) and c (1 node). Each accepts writes that the others never get. On c, the "
    "smaller side, one node at a time: 'systemctl stop mariadb; rm /var/lib/mysql/grastate.dat; systemctl start "
    "mariadb'. It takes a full copy, and what was written only there since the split is lost (dump it first if you "
    "need it)"
)


def test_galera_split_brain_message_names_the_smaller_side_and_the_writes_it_loses():
    assert describe_split_brain(PARTED) == WORDS
    assert describe_split_brain(of(TWO, TWO, sees("c", uuid=OTHER))) == WORDS
    assert describe_split_brain(of(synced(size=2), synced(size=2), synced(size=1, uuid=OTHER))) == WORDS


def test_galera_split_brain_is_reported_once_instead_of_each_nodes_cluster_size():
    assert find_cluster_problems(PARTED) == [WORDS]
    layer = _check_galera({name: NodeStatus(galera=one) for name, one in PARTED.items()}, expecting(galera_tls=False))
    assert layer.problems == (WORDS,)


def test_galera_split_brain_with_equal_sides_asks_the_administrator_to_choose():
    words = describe_split_brain(of(sees("a"), BARE, sees("c")))
    assert "2 primary components: a (1 node) and c (1 node)" in words
    assert "Decide whose data to keep; on the others, one node at a time" in words
    assert describe_split_brain(of(sees("a"), sees("b"), sees("c"))).startswith("3 primary components")


@pytest.mark.parametrize(
    "members",
    [
        of(sees("abc"), sees("abc"), sees("abc")),
        of(sees("a"), sees("ab"), BARE),
        of(sees("a"), sees("ab"), sees("abc")),
        of(sees("ab"), sees("bc"), sees("abc")),
        of(sees("abc"), sees("ab"), None),
        of(sees("ab"), sees("ab"), sees("c", cluster="non-Primary")),
        of(synced(size=2), synced(size=3), synced(size=1)),
        of(sees("c"), BARE, None),
    ],
)
def test_galera_membership_change_between_two_queries_is_not_reported_as_split_brain(members):
    assert describe_split_brain(members) == ""


def test_galera_split_brain_blocks_deploy_join_and_restart():
    assert find_deploy_blockers(PARTED) == [WORDS]
    assert decide_join("b", of(sees("a"), BARE, sees("c"))).action == "refuse"
    assert "primary components" in decide_join("b", of(sees("a"), BARE, sees("c"))).reason
    old = sees("ab", stale())
    assert decide_restart("b", of(sees("ab"), old, sees("c"))).reason.startswith("2 primary components")
    assert decide_restart("b", of(sees("ab"), old, sees("abc"))).action == "restart"
    refused = perform(galera.assert_synced, NODES, peers=of(*PARTED.values(), names=NODES)).refused
    assert refused.startswith("2 primary components: nodoha, nodoha2 (2 nodes) and nodoha3 (1 node)")


@pytest.mark.parametrize("suite", CONVERGED)
def test_galera_fact_reads_the_member_addresses_from_captured_output(suite):
    assert fact(suite, "galera").component_addresses == {"10.0.0.133:3306", "10.0.0.134:3306", "10.0.0.135:3306"}
