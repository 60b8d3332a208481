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


def test_a_bare_machine_among_whole_nodes_is_taken_in():
    assert said() == ""
    first, database, files, keys = told()
    assert first == "nodoha2 (10.0.0.134) takes its place in the cluster; nodoha and nodoha3 keep serving."
    assert database.endswith("it gets what it lacks from nodoha3")
    assert "the others fill its brick" in files
    assert keys == "A machine that was a member has its keys: it must stay off."


def test_a_run_that_was_cut_off_goes_on():
    half = replace(BARE, galera=MEMBER, gluster=member(B, replacing=True, brick="empty"))
    assert said(nodoha2=half) == ""
    _, database, files, _ = told(nodoha2=half)
    assert "it is a member" in database
    assert "the others fill its brick" in files


def test_a_copy_that_is_under_way_is_no_trouble():
    member = whole(C).galera
    donor = replace(member, status=member.status | {"wsrep_local_state_comment": "Donor/Desynced"})
    assert said(nodoha3=whole(C, galera=donor)) == ""


def test_a_member_whose_database_and_brick_are_whole_lacks_nothing():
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
def test_the_old_machine_that_is_still_on_is_noticed(changes, words):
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
def test_the_others_must_be_whole(changes, words):
    found = said(nodoha3=whole(C, **changes))
    assert words in found
    assert "the other nodes must be healthy first" in found


@pytest.mark.parametrize("silent", [None, replace(BARE, galera=None)])
def test_what_is_unknown_is_refused(silent):
    assert said(nodoha2=silent) == "nodoha2: cannot read its state"


def test_only_a_node_of_the_inventory_is_replaced():
    assert preflight.validate_node_name(B, NAMES) == B
    with pytest.raises(ValueError, match="node is 'other', but must be one of nodoha, "):
        preflight.validate_node_name("other", NAMES)


def test_the_plan_is_printed_where_nothing_is_in_the_way(capsys):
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

    def test_a_machine_of_another_name_takes_the_brick_of_the_one_that_left(self):
        assert find_node_change_problems([D], RENAMED, self.renamed(), "fs_ha") == []
        first, _, files, last, _ = describe_node_changes([D], RENAMED, self.renamed(), "fs_ha")
        assert first.startswith("nodoha4 (10.0.0.136) takes its place in the cluster; nodoha and nodoha3 keep")
        assert "the others fill its brick" in files
        assert last == "nodoha2 (10.0.0.134) leaves the cluster."

    def test_a_machine_of_another_address_may_not_meet_the_old_one(self):
        nodes = ADDRESSES | {B: "10.0.0.200"}
        assert find_node_change_problems([B], nodes, places(), "fs_ha") == []
        online = whole(A, cluster=peer(nodes=ONLINE))
        assert (
            "the old machine nodoha2 is still on"
            in find_node_change_problems([B], nodes, places(nodoha=online), "fs_ha")[0]
        )

    def test_a_fourth_and_a_fifth_node_mount_the_volume(self):
        nodes = ADDRESSES | {D: "10.0.0.136", E: "10.0.0.137"}
        there = {name: whole(name, cluster=peer(), debts={}) for name in NAMES} | {D: BARE, E: BARE}
        assert find_node_change_problems([D, E], nodes, there, "fs_ha") == []
        lines = describe_node_changes([D, E], nodes, there, "fs_ha")
        assert len(lines) == 6
        assert lines[5].endswith("it mounts the volume, whose copies stay on nodoha, nodoha2, nodoha3")

    def test_who_is_on_does_not_leave(self):
        nodes = {A: "10.0.0.133", C: "10.0.0.135", D: "10.0.0.136"}
        there = {A: whole(A, cluster=peer(nodes=ONLINE)), C: whole(C), D: whole(C)}
        (said,) = find_node_change_problems([], nodes, there, "fs_ha")
        assert said.startswith("the old machine nodoha2 is still on (nodoha sees it in Corosync)")

    @pytest.mark.parametrize(("name", "address"), [("web2", "10.0.0.134"), (B, "10.0.0.200")])
    def test_a_node_that_runs_keeps_its_name_and_address(self, name, address):
        nodes = {A: "10.0.0.133", name: address, C: "10.0.0.135"}
        there = {one: whole(A, cluster=peer(nodes=ONLINE), debts={}) for one in nodes}
        (said,) = find_node_change_problems([], nodes, there, "fs_ha")
        assert said.startswith(f"{name} ({address}) runs as nodoha2 (10.0.0.134): a node keeps its name")

    def test_a_cluster_of_the_inventory_is_left_alone_whatever_its_state(self):
        there = {name: whole(name, debts={A: 5}) for name in NAMES}
        assert (
            find_node_change_problems([], ADDRESSES, there, "fs_ha")
            == describe_node_changes([], ADDRESSES, there, "fs_ha")
            == []
        )

    def test_new_machines_never_outnumber_the_members_that_are_there(self):
        nodes = RENAMED | {E: "10.0.0.137"}
        (said,) = find_node_change_problems([D, E], nodes, self.renamed(nodoha5=BARE), "fs_ha")
        assert said.startswith("2 members are no majority of the inventory's 4 nodes")

    def test_a_run_that_was_cut_off_before_the_volume_left_the_lost_node_goes_on(self):
        """Corosync has the new list by then, and the bricks still owe the lost node what was written since."""
        ring = configuration(
            {1: Node(A, "10.0.0.133", "a"), 3: Node(C, "10.0.0.135", "c"), 4: Node(D, "10.0.0.136", "d")}
        )
        there = self.renamed()
        for name in (A, C):
            cluster = replace(there[name].cluster, running_configuration=ring)
            there[name] = replace(there[name], cluster=cluster)
        assert find_node_change_problems([D], RENAMED, there, "fs_ha") == []
