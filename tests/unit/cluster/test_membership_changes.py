"""Changes to a running cluster's nodes or cluster-wide settings are refused before the run changes anything."""

from dataclasses import replace

import pytest

from webha.cluster.corosync_conf import parse_nodelist
from webha.cluster.decisions import (
    assign_node_ids,
    decide_config_activation,
    find_changes_needing_full_stop,
    find_departed_nodes,
    find_inventory_mismatches,
)
from webha.cluster.state import ClusterNodeState
from webha.ground.inventory import Node
from webha.ground.render import render
from webha_node.system.crm_mon import CrmNode, CrmStatus

NAMES = ("nodoha", "nodoha2", "nodoha3")
NODES = tuple(Node(name, f"10.0.0.{133 + i}", f"{name}.example.org") for i, name in enumerate(NAMES))


def configuration(nodes=NODES, **changes):
    values = {
        "cluster_name": "hacloud",
        "token": 3000,
        "token_coefficient": None,
        "crypto_cipher": "aes256",
        "crypto_hash": "sha256",
        "port": 5405,
        "knet_ping_timeout": 10000,
    }
    numbered = nodes if isinstance(nodes, dict) else dict(enumerate(nodes, 1))
    return render("cluster/corosync.conf.j2", nodes=numbered, **values | changes)


def build_running_state(**changes):
    text = configuration()
    return ClusterNodeState(**{"installed": True, "corosync": "active", "pacemaker": "active", "configuration": text, "running_configuration": text} | changes)  # fmt: skip  # noqa: E501


def by_node_name(*peers):
    return dict(zip(NAMES, peers, strict=True))


ALL_RUNNING = by_node_name(build_running_state(), build_running_state(), build_running_state())
BARE = ClusterNodeState(False, "inactive", "inactive")


def test_corosync_nodelist_is_parsed_in_the_order_of_node_ids():
    assert parse_nodelist(configuration()) == tuple((node.name, node.address) for node in NODES)
    assert parse_nodelist("nodelist {\n node {\n nodeid: 10\n name: b\n }\n node {\n nodeid: 9\n name: a\n }\n}") == (
        ("a", ""),
        ("b", ""),
    )
    assert parse_nodelist("nonsense") == ()


def test_inventory_check_passes_for_a_matching_cluster_for_empty_machines_and_for_stopped_nodes():
    stopped = build_running_state(corosync="inactive", running_configuration=None)
    for peers in (
        ALL_RUNNING,
        by_node_name(BARE, BARE, BARE),
        by_node_name(build_running_state(), BARE, build_running_state()),
        by_node_name(stopped, stopped, stopped),
    ):
        assert find_inventory_mismatches(peers, NODES) == []
    assert find_inventory_mismatches(by_node_name(stopped, stopped, stopped), NODES[::-1]) == []


@pytest.mark.parametrize(
    "nodes",
    [
        NODES[:2],
        (*NODES, Node("nodoha4", "10.0.0.136", "x")),
        (NODES[0], NODES[1], Node("nodoha3", "10.0.0.200", "x")),
        (NODES[0], NODES[1], Node("web3", "10.0.0.135", "x")),
    ],
)
def test_deploy_refuses_an_inventory_with_changed_nodes_and_suggests_the_task_for_node_changes(nodes):
    (message,) = find_inventory_mismatches(ALL_RUNNING, nodes)
    assert (
        "on nodoha, nodoha2, nodoha3 consists of nodoha (10.0.0.133), nodoha2 (10.0.0.134), nodoha3 (10.0.0.135)"
        in message
    )
    assert f"the inventory has {', '.join(f'{node.name} ({node.address})' for node in nodes)}: correct" in message
    assert "'pyinfra inventory.py tasks/nodes.py'" in message


def test_reordering_the_inventory_is_accepted_and_keeps_the_corosync_node_ids():
    assert find_inventory_mismatches(ALL_RUNNING, NODES[::-1]) == []
    assert assign_node_ids(ALL_RUNNING, NODES[::-1]) == dict(enumerate(NODES, 1))


NEW = Node("nodoha4", "10.0.0.136", "x")


@pytest.mark.parametrize(
    ("nodes", "expected_ids"),
    [
        ((*NODES, NEW), [1, 2, 3, 4]),
        ((NEW, NODES[1], NODES[2]), [2, 3, 4]),
        ((NODES[0], Node("nodoha2", "10.0.0.200", "x"), NODES[2]), [1, 3, 4]),
        ((NODES[0], Node("nodoha9", "10.0.0.134", "x"), NODES[2]), [1, 3, 4]),
    ],
)
def test_nodes_keep_their_corosync_ids_and_no_id_is_reused_for_another_machine(nodes, expected_ids):
    found = assign_node_ids(by_node_name(build_running_state(), BARE, build_running_state()), nodes)
    assert list(found) == expected_ids
    assert set(found.values()) == set(nodes)
    new_configuration = configuration(found)
    reloaded = build_running_state(running_configuration=new_configuration, configuration=new_configuration)
    assert assign_node_ids(by_node_name(reloaded, BARE, reloaded), nodes) == found, "the next run"


def test_corosync_node_ids_stay_the_same_when_an_interrupted_node_change_is_run_again():
    nodes = (NODES[0], NEW, NODES[2])
    text = configuration(assign_node_ids(ALL_RUNNING, nodes))
    new = ClusterNodeState(True, "inactive", "inactive", configuration=text)
    assert assign_node_ids(
        by_node_name(build_running_state(configuration=text), new, build_running_state()), nodes
    ) == assign_node_ids(ALL_RUNNING, nodes)


def test_adding_a_node_to_the_nodelist_only_reloads_corosync():
    peer = build_running_state(configuration=configuration((*NODES, NEW)), running_key=None)
    assert decide_config_activation(peer).action == "reload"


def status(*nodes):
    return CrmStatus("nodoha", True, tuple(CrmNode(name, online, id=number) for name, online, number in nodes))


def test_only_offline_nodes_that_left_the_corosync_nodelist_are_removed_from_pacemaker():
    left = build_running_state(
        running_configuration=configuration({1: NODES[0], 3: NODES[2], 4: NEW}),
        status=status(("nodoha", True, "1"), ("nodoha2", False, "2"), ("nodoha3", False, "3")),
    )
    assert find_departed_nodes(left, ("nodoha", "nodoha3", "nodoha4")) == ["nodoha2"]
    assert find_departed_nodes(left, NAMES) == ["2"], "a new machine has the name, and the number is the old one's"
    online = replace(left, status=status(("nodoha2", True, "2")))
    assert (
        find_departed_nodes(online, NAMES)
        == find_departed_nodes(replace(left, status=None), NAMES)
        == find_departed_nodes(None, NAMES)
        == []
    )


def test_inventory_check_reports_an_unreadable_node_or_a_node_list_that_differs_on_just_one_node():
    assert len(find_inventory_mismatches(by_node_name(BARE, build_running_state(), BARE), NODES[:2])) == 1
    assert find_inventory_mismatches(by_node_name(build_running_state(), None, build_running_state()), NODES) == [
        "nodoha2: cannot tell whether a cluster runs there, and of which nodes: check systemctl status corosync"
    ]


def test_changing_the_corosync_port_on_a_running_cluster_is_refused_but_timeouts_may_change():
    assert find_changes_needing_full_stop(ALL_RUNNING, configuration()) == []
    assert find_changes_needing_full_stop(ALL_RUNNING, configuration(token=1000, knet_ping_timeout=5000)) == [], (
        "what corosync reloads"
    )
    found = find_changes_needing_full_stop(ALL_RUNNING, configuration(port=5407))
    assert [problem.partition(":")[0] for problem in found] == list(NAMES)
    assert "totem.interface.mcastport changed" in found[0]
    assert find_changes_needing_full_stop(by_node_name(BARE, BARE, BARE), configuration(port=5407)) == []


def test_node_and_port_changes_are_detected_despite_an_edited_conf_but_not_in_debians_sample_corosync_cluster():
    lost = build_running_state(configuration="# edited\ntotem {\n}\n")
    assert len(find_inventory_mismatches(by_node_name(lost, lost, lost), NODES[:2])) == 1
    assert len(find_changes_needing_full_stop(by_node_name(lost, lost, lost), configuration(port=5407))) == 3
    debian_default = build_running_state(
        running_configuration=(
            "totem {\n cluster_name: debian\n}\nnodelist {\n node {\n name: node1\n nodeid: 1\n }\n}\n"
        )
    )
    assert find_inventory_mismatches(by_node_name(debian_default, BARE, BARE), NODES) == []
    assert find_changes_needing_full_stop(by_node_name(debian_default, BARE, BARE), configuration()) == []
