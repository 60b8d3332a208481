"""The problems that the status reports, given the data from every node."""

from dataclasses import replace

import pytest

from webha.galera.decisions import decide_bootstrap
from webha.galera.durability import find_durability_problems
from webha.status.decisions import LAYERS, build_report
from webha.status.hosts import DISK_FULL_PERCENT
from webha.status.state import NodeStatus, UnitStatus
from webha_node.system.crm_mon import CrmNode

from ..stubs import NAMES
from .healthy_stack import (
    EXPECTED,
    MEMBER,
    NOT_REACHED,
    NOW,
    PEER,
    UNITS,
    VIP,
    A,
    B,
    C,
    build_cluster_peer,
    build_expected_stack,
    build_galera_member,
    build_healthy_nodes,
    build_machine,
    build_nodes_with,
    build_peer_with_resource,
    find_problems_by_layer,
)


def test_status_finds_no_problems_in_a_healthy_cluster():
    assert find_problems_by_layer(build_healthy_nodes()) == {}


def test_status_of_a_healthy_cluster_gives_a_short_summary_of_each_component():
    states = {name: layer.state for name, layer in build_report(build_healthy_nodes(), EXPECTED).layers.items()}
    assert states.pop("backup").startswith("last point 0a1b2c3d, ")
    assert states == {
        "hosts": "3 of 3 nodes answer",
        "firewall": "closed on 3 of 3 nodes",
        "galera": "primary component of 3",
        "apache": f"ready on {A}, {B}, {C}",
        "cluster": f"coordinator {PEER.status.dc}",
        "gluster": "3 of 3 bricks serve",
        "drupal": "PHP 8.4",
        "vip": f"{VIP} on {A}",
    }


def test_status_shows_backups_as_off_and_healthy_if_the_owner_has_declined_them():
    layer = build_report(build_healthy_nodes(), build_expected_stack(backups=False)).layers["backup"]
    assert (layer.healthy, layer.state) == (True, "off (backups = False)")


@pytest.mark.parametrize("size", ["2", "3"])
def test_status_shows_an_unreachable_node_as_unknown_for_every_component_and_blames_no_other_node(size):
    nodes = build_nodes_with(galera=build_galera_member(cluster_size=size)) | {C: None}
    problems = find_problems_by_layer(nodes)
    assert problems["hosts"].pop() == f"if the machine of {C} is dead, replace it: tasks/replace.py --data node={C}"
    assert problems == {name: [f"{C}: {NOT_REACHED}"] for name in LAYERS}


def test_status_treats_a_node_missing_from_the_results_as_unreachable(monkeypatch):
    monkeypatch.setattr("time.time", NOW.timestamp)  # the report has the restore point's age in seconds
    nodes = build_healthy_nodes()
    del nodes[C]
    assert build_report(nodes, EXPECTED) == build_report(nodes | {C: None}, EXPECTED)


def test_status_shows_every_component_as_unknown_if_no_node_is_reachable():
    problems = find_problems_by_layer(dict.fromkeys(NAMES))
    assert list(problems) == list(LAYERS)
    assert all(lines[:3] == [f"{name}: {NOT_REACHED}" for name in NAMES] for lines in problems.values())


@pytest.mark.parametrize(
    "layer",
    [
        pytest.param(
            name,
        )
        if name == "apache"
        else name
        for name in LAYERS
    ],
)
def test_status_shows_no_component_as_healthy_if_reachable_nodes_return_no_data(layer):
    assert layer in find_problems_by_layer(dict.fromkeys(NAMES, NodeStatus()))


@pytest.mark.parametrize(
    ("part", "layer"),
    [
        ("machine", "hosts"),
        ("disks", "hosts"),
        ("failed", "hosts"),
        pytest.param(
            "read_only",
            "hosts",
        ),
        ("galera", "galera"),
        ("cluster", "cluster"),
        ("gluster", "gluster"),
        ("drupal", "drupal"),
        ("releases", "drupal"),
        pytest.param(
            "held",
            "vip",
        ),
    ],
)
def test_status_check_without_an_answer_marks_only_the_component_it_checks_as_unknown(part, layer):
    problems = find_problems_by_layer(build_nodes_with(B, **{part: None}))
    assert list(problems) == [layer]
    (line,) = problems[layer]
    assert line.startswith(f"{B}: ")
    assert "unknown" in line


def test_status_knows_gluster_bricks_as_long_as_one_node_reports_them():
    assert find_problems_by_layer(build_nodes_with(A, B, bricks=None)) == {}
    assert find_problems_by_layer(build_nodes_with(bricks=None)) == {
        "gluster": ["unknown, no node reported its bricks in time"]
    }


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        (
            {"disks": {"/": DISK_FULL_PERCENT, "/gluster": 9}},
            f"/ is {DISK_FULL_PERCENT} % full: free some space, before the database and the volume stop",
        ),
        ({"read_only": ("/var",)}, "/var is read-only: look at dmesg"),
        ({"failed": ("ssh.service",)}, "ssh.service has failed: journalctl -u ssh.service"),
    ],
)
def test_status_names_a_node_with_a_full_disk_read_only_file_system_or_failed_unit(changes, message):
    assert find_problems_by_layer(build_nodes_with(B, **changes)) == {"hosts": [f"{B}: {message}"]}


def test_status_reports_a_nodes_clock_skew_against_each_other_node():
    ending = "their clocks are 1.5 s apart: check timedatectl on both"
    assert find_problems_by_layer(build_nodes_with(B, machine=build_machine(B, clock_offset=-1.5))) == {
        "hosts": [f"{A} and {B}: {ending}", f"{B} and {C}: {ending}"]
    }


def test_status_accepts_clock_skew_up_to_the_configured_maximum():
    assert (
        find_problems_by_layer(
            build_nodes_with(B, machine=build_machine(B, clock_offset=EXPECTED.data.maximum_clock_skew))
        )
        == {}
    )


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (
            build_galera_member(local_state_comment="Joined"),
            f"{B}: MariaDB is not Synced in a primary component (active, Joined)",
        ),
        (build_galera_member(cluster_size="1"), f"{B}: Galera sees 1 of 3 nodes"),
        (
            replace(MEMBER, status=MEMBER.status | {"wsrep_on": "OFF"}),
            str(find_durability_problems({B: replace(MEMBER, status={"wsrep_on": "OFF"})})[0]),
        ),
    ],
)
def test_status_names_a_galera_node_that_is_unsynced_isolated_or_not_replicating(state, message):
    assert find_problems_by_layer(build_nodes_with(B, galera=state)) == {"galera": [message]}


@pytest.mark.parametrize("lost", [(), (C,)])
@pytest.mark.parametrize("seqno", [7, -1])
def test_status_gives_bootstrap_advice_if_galera_has_no_primary_component(lost, seqno):
    grastate = MEMBER.grastate._replace(seqno=seqno, safe_to_bootstrap=False)
    stopped = replace(MEMBER, unit="inactive", status={}, running=None, grastate=grastate)
    nodes = build_nodes_with(galera=stopped) | dict.fromkeys(lost)
    reason = decide_bootstrap({name: None if name in lost else stopped for name in NAMES}).reason
    summary = (
        "no node that answered is in a primary component"
        if lost
        else "no primary component, so the database accepts no writes"
    )
    assert find_problems_by_layer(nodes)["galera"][-1] == f"{summary}: {reason}"
    assert build_report(nodes, EXPECTED).layers["galera"].state == "primary component of 0"


@pytest.mark.parametrize(("layer", "query"), [("galera", "galera"), ("firewall", "firewall"), ("vip", "held")])
def test_status_summary_is_unknown_and_not_zero_if_no_node_answered(layer, query):
    for nodes in (build_nodes_with(**{query: None}), dict.fromkeys(NAMES)):
        assert build_report(nodes, EXPECTED).layers[layer].state == "unknown"


def test_status_does_not_claim_that_writes_are_blocked_if_galeras_state_is_unknown():
    lines = find_problems_by_layer(build_nodes_with(galera=None))["galera"]
    assert [line for line in lines if "accepts no writes" in line] == []


def test_status_reports_isolated_galera_nodes_even_while_another_node_is_unreachable():
    nodes = build_nodes_with(galera=build_galera_member(cluster_size="1")) | {C: None}
    assert [line for line in find_problems_by_layer(nodes)["galera"] if line.startswith((f"{A}:", f"{B}:"))] != []


@pytest.mark.parametrize(
    ("health", "message"),
    [
        (None, "the health page does not answer"),
        ("", "the health page does not answer"),
        ("database: not Synced; docroot: not mounted", "database: not Synced; docroot: not mounted"),
        (
            "<?php; // Written by",
            "Apache serves PHP source code, as its PHP module is off: run tasks/apache.py",
        ),
    ],
)
def test_status_reports_a_failing_health_page_on_active_and_passive_nodes(health, message):
    assert find_problems_by_layer(build_nodes_with(A, health=health)) == {"apache": [f"{A}: {message}"]}
    assert find_problems_by_layer(build_nodes_with(B, health=health)) == {"apache": [f"{B}: {message}"]}


def test_status_names_a_node_whose_corosync_key_differs_from_the_others():
    (message,) = find_problems_by_layer(build_nodes_with(B, cluster=replace(PEER, key="other", running_key="other")))[
        "cluster"
    ]
    assert message.startswith(f"{B}: its Corosync key differs from the others'")


def test_status_reports_a_stopped_or_missing_webha_service():
    assert find_problems_by_layer(
        build_nodes_with(B, daemons=UNITS | {"webha-guard.service": UnitStatus(False, "enabled")})
    ) == {"cluster": [f"{B}: webha-guard.service does not run: systemctl start webha-guard.service"]}
    assert find_problems_by_layer(
        build_nodes_with(B, daemons=UNITS | {"webha-watch.service": UnitStatus(False, "")})
    ) == {"cluster": [f"{B}: webha-watch.service is not there: run deploy.py"]}
    assert find_problems_by_layer(build_nodes_with(C, daemons=None)) == {
        "cluster": [f"{C}: unknown, systemd did not report the state of its services in time"]
    }


def prefix_with_each_node(message):
    return [f"{name}{message}" for name in NAMES]


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (replace(PEER, status=None), "Pacemaker does not answer"),
        (replace(PEER, corosync="inactive", pacemaker="inactive", status=None), "Pacemaker does not answer"),
        (
            replace(PEER, running_configuration=PEER.configuration.replace("token:", "token: 9")),
            "totem.token changed",
        ),
        (replace(PEER, running_key="another"), "corosync was started with another key"),
        (
            replace(PEER, running_configuration=None),
            "cannot tell which configuration Corosync was started with: run tasks/cluster.py",
        ),
    ],
)
def test_status_names_a_node_with_pacemaker_down_or_corosync_on_an_outdated_configuration(state, message):
    assert find_problems_by_layer(build_nodes_with(B, cluster=state)) == {"cluster": [f"{B}: {message}"]}


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (build_cluster_peer(nodes=(*PEER.status.nodes[:2], CrmNode(C, online=False))), f": {C} is not online"),
        (build_cluster_peer(nodes=(*PEER.status.nodes, CrmNode("old", online=True))), ": old is not in the inventory"),
        (build_cluster_peer(quorate=False), ": no quorum"),
    ],
)
def test_status_reports_offline_nodes_unknown_nodes_and_lost_quorum_from_pacemaker(state, message):
    assert find_problems_by_layer(build_nodes_with(cluster=state)) == {"cluster": prefix_with_each_node(message)}


@pytest.mark.parametrize(("changes", "message"), [({"failed": True}, "has failed"), ({"blocked": True}, "is blocked")])
def test_status_reports_a_failed_or_blocked_pacemaker_resource_and_the_node_it_is_on(changes, message):
    (active_node,) = PEER.status.get_active_nodes("HA_VIP")
    assert find_problems_by_layer(build_nodes_with(cluster=build_peer_with_resource(**changes))) == {
        "cluster": prefix_with_each_node(f": HA_VIP {message}: crm_mon -1rf, then crm resource cleanup"),
        "vip": [f"HA_VIP {message} on {active_node}: crm_mon -1rf"],
    }


def test_status_reports_nodes_that_disagree_about_the_pacemaker_coordinator():
    other = next(name for name in NAMES if name != PEER.status.dc)
    first, second = sorted((other, PEER.status.dc))
    message = f"the nodes see different clusters: coordinator {first}, quorum; coordinator {second}, quorum"
    assert find_problems_by_layer(build_nodes_with(B, cluster=build_cluster_peer(dc=other))) == {"cluster": [message]}


def test_status_shows_each_sites_running_php_version_and_the_nodes_if_they_differ():
    nodes = build_nodes_with(running_php={"main": "8.3", "shop": "8.4"})
    nodes[C] = build_nodes_with(running_php={"main": "8.3", "shop": "8.5"})[C]
    expected = build_expected_stack(further_sites={"shop": {"server_name": "shop.example.org"}})
    state = build_report(nodes, expected).layers["drupal"].state
    assert state == f"main: PHP 8.3 | shop: PHP 8.4 on {A} and {B}, PHP 8.5 on {C}"
