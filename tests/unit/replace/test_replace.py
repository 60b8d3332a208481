"""May a new machine take the place of a lost one? Only where the others are whole, and the old one is off."""

from dataclasses import replace

import pytest

from tests.unit.cluster.test_membership_changes import configuration
from tests.unit.status.healthy_stack import MEMBER, peer
from webha.cluster.state import CrmNode
from webha.galera.state import GaleraNodeState
from webha.gluster.state import PoolMember
from webha.ground.inventory import Node
from webha.replace import preflight
from webha.replace.decisions import Membership, describe_node_changes, find_node_change_problems

from ..gluster.test_replacement import A, B, C, member, store
from ..stubs import NAMES

ADDRESSES = dict(zip(NAMES, ("10.0.0.133", "10.0.0.134", "10.0.0.135"), strict=True))
LEFT = tuple(CrmNode(name, name != B) for name in NAMES)


def whole(name, **changes):
    others = tuple(replace(one, connected=one.hostnames != (B,)) for one in member(name).pool)
    there = Membership(
        galera=replace(MEMBER, status=MEMBER.status | {"wsrep_incoming_addresses": "10.0.0.133,10.0.0.135"}),
        cluster=peer(nodes=LEFT),
        gluster=member(name, pool=others),
        debts={B: 12},
        serves=True,
        answering=("10.0.0.134 02:00:0a:00:00:86",),
        holds_vip=name == A,
    )
    return replace(there, **changes)


BARE = Membership(
    galera=GaleraNodeState(False, "inactive"),
    cluster=replace(peer(), corosync="inactive", pacemaker="inactive", status=None),
    gluster=store(installed=False, glusterd="inactive", pool=None, volumes=None, brick="absent"),
)


def places(**changes):
    return {A: whole(A), B: BARE, C: whole(C)} | changes


def said(**changes):
    return "\n".join(find_node_change_problems([B], ADDRESSES, places(**changes), "fs_ha"))


def told(nodes=ADDRESSES, new=(B,), **changes):
    return describe_node_changes(new, nodes, places(**changes), "fs_ha")


def test_fresh_machine_may_replace_a_lost_node_if_the_other_nodes_are_healthy():
    assert said() == ""
    first, database, files, keys = told()
    assert first == "nodoha2 (10.0.0.134) takes its place in the cluster; nodoha and nodoha3 keep serving."
    assert database.endswith("it gets what it lacks from nodoha3")
    assert "the others fill its brick" in files
    assert keys == "A machine that was a member has its keys: it must stay off."


def test_interrupted_node_replacement_can_be_resumed():
    half = replace(BARE, galera=MEMBER, gluster=member(B, replacing=True, brick="empty"))
    assert said(nodoha2=half) == ""
    _, database, files, _ = told(nodoha2=half)
    assert "it is a member" in database
    assert "the others fill its brick" in files


def test_node_replacement_is_allowed_while_another_node_is_a_state_transfer_donor():
    member = whole(C).galera
    donor = replace(member, status=member.status | {"wsrep_local_state_comment": "Donor/Desynced"})
    assert said(nodoha3=whole(C, galera=donor)) == ""


def test_replacement_plan_copies_nothing_to_a_node_with_a_synced_database_and_filled_brick():
    _, database, files, _ = told(nodoha2=whole(B))
    assert "it is a member" in database
    assert "its brick belongs to the volume" in files


ONLINE = tuple(CrmNode(name, True) for name in NAMES)
CONNECTED = tuple(PoolMember((name,), True, "3", name) for name in (B, C))


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"cluster": peer(nodes=ONLINE)}, "nodoha sees it in Corosync"),
        (
            {
                "galera": replace(
                    MEMBER, status=MEMBER.status | {"wsrep_incoming_addresses": "10.0.0.134:3306,10.0.0.135"}
                )
            },
            "sees it in Galera",
        ),
        ({"gluster": member(A, pool=CONNECTED)}, "sees it in Gluster"),
        ({"answering": ("10.0.0.134 02:00:0a:00:00:86", "10.0.0.134 52:54:00:00:00:01")}, "both answer for 10.0.0.134"),
    ],
)
def test_node_replacement_is_refused_while_the_old_machine_is_still_running(changes, words):
    found = said(nodoha=whole(A, **changes))
    assert "the old machine nodoha2 is still on" in found
    assert words in found


@pytest.mark.parametrize(
    ("changes", "words"),
    [
        ({"galera": replace(MEMBER, status=MEMBER.status | {"wsrep_local_state_comment": "Joined"})}, "not Synced"),
        ({"cluster": peer(nodes=LEFT, quorate=False)}, "no quorum"),
        ({"gluster": member(C, volumes=())}, "the volume fs_ha is not known"),
        ({"serves": False}, "its brick does not run"),
        ({"debts": {A: 3}}, "nodoha lacks 3 files that nodoha3 has"),
        ({"debts": None}, "cannot tell"),
    ],
)
def test_node_replacement_is_refused_if_a_remaining_node_is_unhealthy(changes, words):
    found = said(nodoha3=whole(C, **changes))
    assert words in found
    assert "the other nodes must be healthy first" in found


@pytest.mark.parametrize("silent", [None, replace(BARE, galera=None)])
def test_node_replacement_is_refused_if_a_nodes_state_is_unreadable(silent):
    assert said(nodoha2=silent) == "nodoha2: cannot read its state: run tasks/status.py"


def test_node_to_replace_must_be_in_the_inventory():
    assert preflight.validate_node_name(B, NAMES) == B
    with pytest.raises(ValueError, match="node is 'other', but must be one of nodoha, "):
        preflight.validate_node_name("other", NAMES)


def test_node_replacement_plan_is_printed_only_if_no_problem_is_found(capsys):
    judge = preflight.make_node_change_check([B], ADDRESSES, "fs_ha")
    assert judge(places()) == []
    assert "takes its place in the cluster" in capsys.readouterr().err
    assert judge(places(nodoha2=None))
    assert capsys.readouterr().err == ""


D, E = "nodoha4", "nodoha5"
RENAMED = {A: "10.0.0.133", D: "10.0.0.136", C: "10.0.0.135"}


class TestOtherNodes:
    """The inventory has other nodes than the cluster."""

    def renamed(self, **changes):
        return {A: whole(A), D: BARE, C: whole(C)} | changes

    def test_new_node_with_a_different_name_takes_over_the_departed_nodes_brick(self):
        assert find_node_change_problems([D], RENAMED, self.renamed(), "fs_ha") == []
        first, _, files, last, _ = describe_node_changes([D], RENAMED, self.renamed(), "fs_ha")
        assert first.startswith("nodoha4 (10.0.0.136) takes its place in the cluster; nodoha and nodoha3 keep")
        assert "the others fill its brick" in files
        assert last == "nodoha2 (10.0.0.134) leaves the cluster."

    def test_replacement_with_a_new_address_is_refused_while_the_old_machine_is_online(self):
        nodes = ADDRESSES | {B: "10.0.0.200"}
        assert find_node_change_problems([B], nodes, places(), "fs_ha") == []
        online = whole(A, cluster=peer(nodes=ONLINE))
        assert (
            "the old machine nodoha2 is still on"
            in find_node_change_problems([B], nodes, places(nodoha=online), "fs_ha")[0]
        )

    def test_fourth_and_fifth_node_mount_the_gluster_volume_without_getting_a_brick(self):
        nodes = ADDRESSES | {D: "10.0.0.136", E: "10.0.0.137"}
        there = {name: whole(name, cluster=peer(), debts={}) for name in NAMES} | {D: BARE, E: BARE}
        assert find_node_change_problems([D, E], nodes, there, "fs_ha") == []
        lines = describe_node_changes([D, E], nodes, there, "fs_ha")
        assert len(lines) == 6
        assert lines[5].endswith("it mounts the volume, whose copies stay on nodoha, nodoha2, nodoha3")

    def test_node_cannot_be_removed_from_the_cluster_while_it_is_online(self):
        nodes = {A: "10.0.0.133", C: "10.0.0.135", D: "10.0.0.136"}
        there = {A: whole(A, cluster=peer(nodes=ONLINE)), C: whole(C), D: whole(C)}
        (said,) = find_node_change_problems([], nodes, there, "fs_ha")
        assert said.startswith("the old machine nodoha2 is still on (nodoha sees it in Corosync)")

    @pytest.mark.parametrize(("name", "address"), [("web2", "10.0.0.134"), (B, "10.0.0.200")])
    def test_changing_the_name_or_address_of_a_running_node_is_refused(self, name, address):
        nodes = {A: "10.0.0.133", name: address, C: "10.0.0.135"}
        there = {one: whole(A, cluster=peer(nodes=ONLINE), debts={}) for one in nodes}
        (said,) = find_node_change_problems([], nodes, there, "fs_ha")
        assert said.startswith(f"{name} ({address}) runs as nodoha2 (10.0.0.134): a node keeps its name")

    def test_node_change_check_plans_nothing_if_the_cluster_already_matches_the_inventory(self):
        there = {name: whole(name, debts={A: 5}) for name in NAMES}
        assert (
            find_node_change_problems([], ADDRESSES, there, "fs_ha")
            == describe_node_changes([], ADDRESSES, there, "fs_ha")
            == []
        )

    def test_adding_nodes_is_refused_if_the_online_members_would_not_be_a_majority(self):
        nodes = RENAMED | {E: "10.0.0.137"}
        (said,) = find_node_change_problems([D, E], nodes, self.renamed(nodoha5=BARE), "fs_ha")
        assert said.startswith("2 members are no majority of the inventory's 4 nodes")

    def test_node_replacement_interrupted_between_corosync_and_gluster_can_be_resumed(self):
        """Corosync has the new list by then, and the bricks still owe the lost node what was written since."""
        ring = configuration(
            {1: Node(A, "10.0.0.133", "a"), 3: Node(C, "10.0.0.135", "c"), 4: Node(D, "10.0.0.136", "d")}
        )
        there = self.renamed()
        for name in (A, C):
            cluster = replace(there[name].cluster, running_configuration=ring)
            there[name] = replace(there[name], cluster=cluster)
        assert find_node_change_problems([D], RENAMED, there, "fs_ha") == []
