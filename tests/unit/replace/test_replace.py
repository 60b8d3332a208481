"""A new machine may replace a lost one only if the other nodes are healthy and the old machine is off."""

from dataclasses import replace

import pytest

from tests.unit.cluster.test_membership_changes import configuration
from tests.unit.status.healthy_stack import MEMBER, build_cluster_peer
from webha.galera.state import GaleraNodeState
from webha.gluster.state import PoolMember
from webha.ground.inventory import Node
from webha.replace import preflight
from webha.replace.decisions import Membership, describe_node_changes, find_node_change_problems
from webha_node.system.crm_mon import CrmNode

from ..gluster.test_gluster import make_node_state
from ..gluster.test_replacement import A, B, C, make_member_state
from ..stubs import NAMES

ADDRESSES = dict(zip(NAMES, ("10.0.0.133", "10.0.0.134", "10.0.0.135"), strict=True))
WITHOUT_LOST_NODE = tuple(CrmNode(name, name != B) for name in NAMES)


def build_healthy_view(name, **changes):
    others = tuple(
        replace(pool_member, connected=pool_member.hostnames != (B,)) for pool_member in make_member_state(name).pool
    )
    view = Membership(
        galera=replace(MEMBER, status=MEMBER.status | {"wsrep_incoming_addresses": "10.0.0.133,10.0.0.135"}),
        cluster=build_cluster_peer(nodes=WITHOUT_LOST_NODE),
        gluster=make_member_state(name, pool=others),
        debts={B: 12},
        serves=True,
        answering=("10.0.0.134 02:00:0a:00:00:86",),
        holds_vip=name == A,
    )
    return replace(view, **changes)


BARE = Membership(
    galera=GaleraNodeState(False, "inactive"),
    cluster=replace(build_cluster_peer(), corosync="inactive", pacemaker="inactive", status=None),
    gluster=make_node_state(installed=False, glusterd="inactive", pool=None, volumes=None, brick="absent"),
)


def build_views(**changes):
    return {A: build_healthy_view(A), B: BARE, C: build_healthy_view(C)} | changes


def describe_problems(**changes):
    return "\n".join(find_node_change_problems([B], ADDRESSES, build_views(**changes), "fs_ha"))


def describe_plan(nodes=ADDRESSES, new=(B,), **changes):
    return describe_node_changes(new, nodes, build_views(**changes), "fs_ha")


def test_fresh_machine_may_replace_a_lost_node_if_the_other_nodes_are_healthy():
    assert describe_problems() == ""
    first, database, files, keys = describe_plan()
    assert first == "nodoha2 (10.0.0.134) takes its place in the cluster; nodoha and nodoha3 keep serving."
    assert database.endswith("it gets what it lacks from nodoha3")
    assert "the others fill its brick" in files
    assert keys == "A machine that was a member has its keys: it must stay off."


def test_interrupted_node_replacement_can_be_resumed():
    half_joined = replace(BARE, galera=MEMBER, gluster=make_member_state(B, replacing=True, brick="empty"))
    assert describe_problems(nodoha2=half_joined) == ""
    _, database, files, _ = describe_plan(nodoha2=half_joined)
    assert "it is a member" in database
    assert "the others fill its brick" in files


def test_node_replacement_is_allowed_while_another_node_is_a_state_transfer_donor():
    member = build_healthy_view(C).galera
    donor = replace(member, status=member.status | {"wsrep_local_state_comment": "Donor/Desynced"})
    assert describe_problems(nodoha3=build_healthy_view(C, galera=donor)) == ""


def test_node_replacement_plan_copies_no_data_to_a_node_whose_database_and_gluster_brick_are_in_sync():
    _, database, files, _ = describe_plan(nodoha2=build_healthy_view(B))
    assert "it is a member" in database
    assert "its brick belongs to the volume" in files


ONLINE = tuple(CrmNode(name, True) for name in NAMES)
CONNECTED = tuple(PoolMember((name,), True, "3", name) for name in (B, C))


@pytest.mark.parametrize(
    ("changes", "fragment"),
    [
        ({"cluster": build_cluster_peer(nodes=ONLINE)}, "nodoha sees it in Corosync"),
        (
            {
                "galera": replace(
                    MEMBER, status=MEMBER.status | {"wsrep_incoming_addresses": "10.0.0.134:3306,10.0.0.135"}
                )
            },
            "sees it in Galera",
        ),
        ({"gluster": make_member_state(A, pool=CONNECTED)}, "sees it in Gluster"),
        ({"answering": ("10.0.0.134 02:00:0a:00:00:86", "10.0.0.134 52:54:00:00:00:01")}, "both answer for 10.0.0.134"),
    ],
)
def test_node_replacement_is_refused_while_the_old_machine_is_still_running(changes, fragment):
    problems = describe_problems(nodoha=build_healthy_view(A, **changes))
    assert "the old machine nodoha2 is still on" in problems
    assert fragment in problems


@pytest.mark.parametrize(
    ("changes", "fragment"),
    [
        ({"galera": replace(MEMBER, status=MEMBER.status | {"wsrep_local_state_comment": "Joined"})}, "not Synced"),
        ({"cluster": build_cluster_peer(nodes=WITHOUT_LOST_NODE, quorate=False)}, "no quorum"),
        ({"gluster": make_member_state(C, volumes=())}, "the volume fs_ha is not known"),
        ({"serves": False}, "its brick does not run"),
        ({"debts": None}, "cannot tell"),
    ],
)
def test_node_replacement_is_refused_if_a_remaining_node_is_unhealthy(changes, fragment):
    problems = describe_problems(nodoha3=build_healthy_view(C, **changes))
    assert fragment in problems
    assert "the other nodes must be healthy first" in problems


def test_lost_node_is_replaced_while_another_is_behind_because_gluster_heals_only_with_all_bricks():
    assert describe_problems(nodoha3=build_healthy_view(C, debts={A: 3, B: 12})) == ""


def test_fourth_node_is_not_added_until_the_three_bricks_have_healed():
    views = build_views(nodoha2=build_healthy_view(B), nodoha3=build_healthy_view(C, debts={A: 3}), nodoha4=BARE)
    problems = "\n".join(find_node_change_problems(["nodoha4"], ADDRESSES | {"nodoha4": "10.0.0.136"}, views, "fs_ha"))
    assert "nodoha lacks 3 files that nodoha3 has" in problems
    assert "the other nodes must be healthy first" in problems


@pytest.mark.parametrize("unreadable", [None, replace(BARE, galera=None)])
def test_node_replacement_is_refused_if_a_nodes_state_is_unreadable(unreadable):
    assert describe_problems(nodoha2=unreadable) == "nodoha2: cannot read its state: run tasks/status.py"


def test_node_to_replace_must_be_in_the_inventory():
    assert preflight.validate_node_name(B, NAMES) == B
    with pytest.raises(ValueError, match="node is 'other', but must be one of nodoha, "):
        preflight.validate_node_name("other", NAMES)


def test_node_replacement_plan_is_printed_only_if_no_problem_is_found(capsys):
    check = preflight.make_node_change_check([B], ADDRESSES, "fs_ha")
    assert check(build_views()) == []
    assert "takes its place in the cluster" in capsys.readouterr().err
    assert check(build_views(nodoha2=None))
    assert capsys.readouterr().err == ""


D, E = "nodoha4", "nodoha5"
RENAMED = {A: "10.0.0.133", D: "10.0.0.136", C: "10.0.0.135"}


class TestOtherNodes:
    """The inventory lists different nodes than the running cluster has."""

    def renamed(self, **changes):
        return {A: build_healthy_view(A), D: BARE, C: build_healthy_view(C)} | changes

    def test_new_node_with_a_different_name_takes_over_the_departed_nodes_brick(self):
        assert find_node_change_problems([D], RENAMED, self.renamed(), "fs_ha") == []
        first, _, files, last, _ = describe_node_changes([D], RENAMED, self.renamed(), "fs_ha")
        assert first.startswith("nodoha4 (10.0.0.136) takes its place in the cluster; nodoha and nodoha3 keep")
        assert "the others fill its brick" in files
        assert last == "nodoha2 (10.0.0.134) leaves the cluster."

    def test_replacement_with_a_new_address_is_refused_while_the_old_machine_is_online(self):
        nodes = ADDRESSES | {B: "10.0.0.200"}
        assert find_node_change_problems([B], nodes, build_views(), "fs_ha") == []
        online = build_healthy_view(A, cluster=build_cluster_peer(nodes=ONLINE))
        assert (
            "the old machine nodoha2 is still on"
            in find_node_change_problems([B], nodes, build_views(nodoha=online), "fs_ha")[0]
        )

    def test_fourth_and_fifth_node_mount_the_gluster_volume_without_getting_a_brick(self):
        nodes = ADDRESSES | {D: "10.0.0.136", E: "10.0.0.137"}
        views = {name: build_healthy_view(name, cluster=build_cluster_peer(), debts={}) for name in NAMES} | {
            D: BARE,
            E: BARE,
        }
        assert find_node_change_problems([D, E], nodes, views, "fs_ha") == []
        lines = describe_node_changes([D, E], nodes, views, "fs_ha")
        assert len(lines) == 6
        assert lines[5].endswith("it mounts the volume, whose copies stay on nodoha, nodoha2, nodoha3")

    def test_node_cannot_be_removed_from_the_cluster_while_it_is_online(self):
        nodes = {A: "10.0.0.133", C: "10.0.0.135", D: "10.0.0.136"}
        views = {
            A: build_healthy_view(A, cluster=build_cluster_peer(nodes=ONLINE)),
            C: build_healthy_view(C),
            D: build_healthy_view(C),
        }
        (problem,) = find_node_change_problems([], nodes, views, "fs_ha")
        assert problem.startswith("the old machine nodoha2 is still on (nodoha sees it in Corosync)")

    @pytest.mark.parametrize(("name", "address"), [("web2", "10.0.0.134"), (B, "10.0.0.200")])
    def test_changing_the_name_or_address_of_a_running_node_is_refused(self, name, address):
        nodes = {A: "10.0.0.133", name: address, C: "10.0.0.135"}
        views = {
            node_name: build_healthy_view(A, cluster=build_cluster_peer(nodes=ONLINE), debts={}) for node_name in nodes
        }
        (problem,) = find_node_change_problems([], nodes, views, "fs_ha")
        assert problem.startswith(f"{name} ({address}) runs as nodoha2 (10.0.0.134): a node keeps its name")

    def test_node_change_check_plans_nothing_if_the_cluster_already_matches_the_inventory(self):
        views = {name: build_healthy_view(name, debts={A: 5}) for name in NAMES}
        assert (
            find_node_change_problems([], ADDRESSES, views, "fs_ha")
            == describe_node_changes([], ADDRESSES, views, "fs_ha")
            == []
        )

    def test_adding_nodes_is_refused_if_the_online_members_would_not_be_a_majority(self):
        nodes = RENAMED | {E: "10.0.0.137"}
        (problem,) = find_node_change_problems([D, E], nodes, self.renamed(nodoha5=BARE), "fs_ha")
        assert problem.startswith("2 members are no majority of the inventory's 4 nodes")

    def test_node_replacement_interrupted_between_corosync_and_gluster_can_be_resumed(self):
        """Corosync already has the new node list, but the bricks still have pending heals for the lost node."""
        ring = configuration(
            {1: Node(A, "10.0.0.133", "a"), 3: Node(C, "10.0.0.135", "c"), 4: Node(D, "10.0.0.136", "d")}
        )
        views = self.renamed()
        for name in (A, C):
            cluster = replace(views[name].cluster, running_configuration=ring)
            views[name] = replace(views[name], cluster=cluster)
        assert find_node_change_problems([D], RENAMED, views, "fs_ha") == []
