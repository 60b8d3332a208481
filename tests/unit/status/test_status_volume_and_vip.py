"""The status of the upper layers: the volume, the site on it and the virtual address."""

from dataclasses import replace

import pytest

from webha.cluster.state import PageResponse
from webha.status.decisions import build_report
from webha.status.state import NodeStatus

from ..stubs import NAMES
from .healthy_stack import (
    BRICKS,
    EXPECTED,
    GLUSTER,
    MAC_ADDRESSES,
    NOT_REACHED,
    PEER,
    SITE,
    VIP,
    A,
    B,
    C,
    build_cluster_peer,
    build_healthy_nodes,
    build_machine,
    build_nodes_with,
    build_peer_with_resource,
    find_problems_by_layer,
    replace_fields,
)

FOREIGN_MAC = "02:ff:ff:ff:ff:ff"


def build_gluster_state(**changes):
    return replace(GLUSTER, **changes)


def build_gluster_with_peer(**changes):
    return build_gluster_state(pool=(replace(GLUSTER.pool[0], **changes), *GLUSTER.pool[1:]))


@pytest.mark.parametrize(
    ("state", "message"),
    [
        (build_gluster_state(pool=None), "unknown, glusterd did not answer in time"),
        (build_gluster_state(volumes=None), "unknown, glusterd did not answer in time"),
        (build_gluster_with_peer(connected=False), f"{GLUSTER.pool[0].hostnames[0]} is not connected"),
        (build_gluster_with_peer(state="5"), f"{GLUSTER.pool[0].hostnames[0]} is not connected"),
        (build_gluster_state(volumes=()), "volume fs_ha is not there"),
        (build_gluster_state(volumes=(replace(GLUSTER.volumes[0], status="Stopped"),)), "volume fs_ha is Stopped"),
        (build_gluster_state(mounted=None, reachable=True), "the volume is not mounted at the docroot"),
        (build_gluster_state(reachable=False), "the docroot is mounted and does not answer"),
    ],
)
def test_status_reports_each_problem_with_a_nodes_gluster_peers_volume_or_mount(state, message):
    assert find_problems_by_layer(build_nodes_with(C, gluster=state)) == {"gluster": [f"{C}: {message}"]}


def test_status_does_not_report_an_ext4_mount_at_the_docroot_as_a_hanging_gluster_mount():
    (line,) = find_problems_by_layer(build_nodes_with(C, gluster=build_gluster_state(mounted="ext4")))["gluster"]
    assert "does not answer" not in line


@pytest.mark.parametrize("reporters", [(A,), NAMES], ids=["one node reports it", "all nodes report it"])
def test_status_reports_a_down_gluster_brick_once_with_the_command_to_start_it(reporters):
    nodes = build_nodes_with(*reporters, bricks=BRICKS | {f"{B}:/gluster": False})
    message = f"{B}:/gluster: the brick is down: gluster volume start fs_ha force"
    assert find_problems_by_layer(nodes) == {"gluster": [message]}
    assert build_report(nodes, EXPECTED).layers["gluster"].state == "2 of 3 bricks serve"


def test_status_reports_an_expected_gluster_brick_that_is_missing_from_every_nodes_brick_list():
    nodes = build_nodes_with(bricks={brick: True for brick in BRICKS if not brick.startswith(f"{C}:")})
    assert "gluster" in find_problems_by_layer(nodes)


def test_status_expects_no_count_of_pending_heals_from_a_node_without_a_brick():
    bricks = {brick: True for brick in BRICKS if not brick.startswith(f"{C}:")}
    state = build_gluster_state(volumes=(replace(GLUSTER.volumes[0], bricks=tuple(bricks)),))
    nodes = build_nodes_with(gluster=state, bricks=bricks)
    nodes[C] = replace_fields(nodes[C], gluster=replace(state, brick="absent"), heal=None)
    assert find_problems_by_layer(nodes) == {}


def test_status_reports_the_highest_count_of_pending_gluster_heals_from_any_node():
    nodes = (
        build_nodes_with(A, heal=3)
        | {B: replace_fields(build_healthy_nodes()[B], heal=12)}
        | {C: replace_fields(build_healthy_nodes()[C], heal=None)}
    )
    assert find_problems_by_layer(nodes) == {
        "gluster": [
            f"{C}: unknown, whether files of its brick need healing",
            "12 files need healing: gluster volume heal fs_ha info",
        ]
    }


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"code": None}, "unknown, the volume or the database did not answer in time"),
        ({"tables": None}, "unknown, the volume or the database did not answer in time"),
        ({"code": "partial"}, "the code on the volume is partial: run tasks/drupal.py"),
        ({"code": "none"}, "the code on the volume is none: run tasks/drupal.py"),
        (
            {"tables": 0},
            "the site is not installed, or its database was emptied: import its dump, or run tasks/drupal.py",
        ),
        ({"tables": 0, "settings": "absent"}, "the site is not installed: run tasks/drupal.py"),
        ({"installing": True}, "the site is not installed: run tasks/drupal.py"),
    ],
)
def test_status_reports_a_site_that_is_incomplete_not_installed_or_unreadable(changes, message):
    assert find_problems_by_layer(build_nodes_with(B, drupal=replace(SITE, **changes))) == {
        "drupal": [f"{B}: {message}"]
    }


def test_status_names_both_nodes_if_two_have_the_virtual_ip():
    assert find_problems_by_layer(build_nodes_with(C, held=True)) == {
        "vip": [f"{A} and {C} both have {VIP}: remove it from one of them (ip address del), and look at crm_mon there"]
    }


def test_status_reports_that_no_node_has_the_virtual_ip():
    nodes = build_nodes_with(held=False)
    assert find_problems_by_layer(nodes)["vip"] == [
        f"no node has {VIP}, so the site cannot be reached there: see crm_mon -1rf"
    ]
    assert build_report(nodes, EXPECTED).layers["vip"].state == f"{VIP} on no node"


def test_virtual_ip_location_is_unknown_if_only_an_unreachable_node_could_have_it():
    nodes = build_nodes_with(held=False) | {C: None}
    assert find_problems_by_layer(nodes)["vip"] == [
        f"{C}: {NOT_REACHED}",
        f"unknown, none of the nodes that answered has {VIP}",
    ]


def test_virtual_ip_location_is_unknown_if_no_node_answered_the_check():
    lines = find_problems_by_layer(build_nodes_with(held=None))["vip"]
    assert [line for line in lines if line.startswith("no node has")] == []
    assert any("unknown" in line for line in lines)


@pytest.mark.parametrize("reporters", [(B,), (B, C)])
def test_status_reports_once_that_a_machine_outside_the_inventory_answers_for_the_virtual_ip(reporters):
    nodes = build_healthy_nodes() | {
        name: replace(build_healthy_nodes()[name], machine=build_machine(name, vip_holder=FOREIGN_MAC))
        for name in reporters
    }
    assert find_problems_by_layer(nodes) == {"vip": [f"{FOREIGN_MAC}, not in the inventory, answers for {VIP}"]}


def test_status_does_not_mistake_an_unreachable_node_for_an_outside_machine_using_the_virtual_ip():
    nodes = build_nodes_with(B, held=True, machine=build_machine(B, vip_holder=MAC_ADDRESSES[A])) | {A: None}
    assert find_problems_by_layer(nodes)["vip"] == [f"{A}: {NOT_REACHED}"]


def test_status_reports_no_virtual_ip_conflict_if_the_active_nodes_mac_address_is_unknown():
    assert "vip" not in find_problems_by_layer(build_nodes_with(A, machine=None))


@pytest.mark.parametrize(
    ("page", "message"),
    [
        (PageResponse(0), f"http://{VIP}/ does not answer"),
        (None, f"unknown, whether http://{VIP}/ answers"),
        (PageResponse(500, "hacloud"), f"http://{VIP}/ answers 500"),
        (PageResponse(503, "hacloud"), f"http://{VIP}/ answers 503"),
        *(
            (
                PageResponse(200, site),
                (
                    f"http://{VIP}/ answers 200 with a page that is not this site's: 'apachectl -S' on the active "
                    "node, then tasks/apache.py"
                ),
            )
            for site in ("", "another")
        ),
    ],
)
def test_status_reports_a_failing_front_page_with_the_node_that_requested_it(page, message):
    assert find_problems_by_layer(build_nodes_with(B, page=page)) == {"vip": [f"{B}: {message}"]}


@pytest.mark.parametrize("page", [200, 302, 403, 404])
def test_status_counts_http_200_302_403_and_404_as_a_served_site(page):
    assert find_problems_by_layer(build_nodes_with(page=PageResponse(page, "hacloud"))) == {}


def test_status_reports_a_stopped_virtual_ip_resource():
    assert find_problems_by_layer(build_nodes_with(cluster=build_peer_with_resource(nodes=()))) == {
        "vip": ["HA_VIP runs nowhere, but must run on exactly one node: see crm_mon -1rf"]
    }


def test_status_names_both_nodes_if_pacemaker_runs_the_virtual_ip_twice():
    assert find_problems_by_layer(build_nodes_with(cluster=build_peer_with_resource(nodes=(A, B)))) == {
        "vip": [f"HA_VIP runs on {A} and {B}, but must run on exactly one node: see crm_mon -1rf"]
    }


def test_status_reports_a_web_server_stopped_on_one_node_even_if_the_site_is_served():
    kept = tuple(resource for resource in PEER.status.resources if resource.id != "WebServer" or resource.nodes != (C,))
    assert len(kept) == len(PEER.status.resources) - 1
    assert find_problems_by_layer(build_nodes_with(cluster=build_cluster_peer(resources=kept))) == {
        "vip": [f"WebServer does not run on {C}: see crm_mon -1rf"]
    }


@pytest.mark.parametrize(
    ("kept", "missing"),
    [
        ([resource for resource in PEER.status.resources if resource.id == "HA_VIP"], ["WebServer"]),
        ([resource for resource in PEER.status.resources if resource.id == "WebServer"], ["HA_VIP"]),
        ([], ["HA_VIP", "WebServer"]),
    ],
)
def test_status_suggests_the_vip_task_if_a_pacemaker_resource_is_not_configured(kept, missing):
    assert find_problems_by_layer(build_nodes_with(cluster=build_cluster_peer(resources=tuple(kept)))) == {
        "vip": [f"{resource} is configured nowhere: run tasks/vip.py" for resource in missing]
    }


def test_status_does_not_report_missing_resources_if_pacemakers_state_is_unknown():
    assert find_problems_by_layer(build_nodes_with(cluster=None)).keys() == {"cluster"}
    assert not any("configured" in line for line in find_problems_by_layer(dict.fromkeys(NAMES, NodeStatus()))["vip"])


def test_status_suggests_replacing_a_node_whose_gluster_brick_was_wiped():
    (message,) = find_problems_by_layer(build_nodes_with(B, gluster=replace(GLUSTER, brick="empty")))["gluster"]
    assert message.startswith(f"{B}: /gluster is not the brick it was")
    assert f"tasks/replace.py --data node={B}" in message
