"""Telling a managed cluster, even one without its corosync.conf, from Debian's default cluster and a foreign one."""

from dataclasses import replace

import pytest

from webha.cluster import operations as cluster
from webha.cluster.decisions import classify_existing_cluster
from webha.cluster.state import ClusterNodeState

from ..stubs import NAMES, execute_operation
from .test_cluster import BARE, build_peer, configuration
from .test_cluster_operations import by_node_name

DEBIAN_DEFAULT = {"configuration": configuration("debian"), "shipped": True}


@pytest.mark.parametrize(
    "state",
    [
        build_peer(),
        ClusterNodeState(False, "inactive", "inactive"),
        ClusterNodeState(True, "inactive", "inactive", configuration=configuration("debian"), shipped=True),
        ClusterNodeState(
            True, "inactive", "inactive", configuration=f"# Written by pyinfra-webha.\n{configuration('shop')}"
        ),
        ClusterNodeState(True, "inactive", "inactive", has_cib=True),
    ],
    ids=["ours", "bare", "shipped, never started", "our file of another name, never started", "no name"],
)
def test_node_that_is_already_in_this_cluster_or_in_no_cluster_needs_no_cleanup_before_a_deploy(state):
    assert classify_existing_cluster(state, "hacloud").action == "nothing"


@pytest.mark.parametrize(
    "state",
    [
        build_peer(**DEBIAN_DEFAULT, running_configuration=configuration("debian")),
        build_peer(running_configuration=configuration("debian")),
        ClusterNodeState(True, "failed", "inactive", **DEBIAN_DEFAULT, has_cib=True),
    ],
    ids=["runs", "runs under our file", "left a CIB"],
)
def test_deploy_decides_to_remove_the_default_one_node_cluster_of_debians_corosync_package(state):
    assert classify_existing_cluster(state, "hacloud").action == "remove"


def test_deployed_cluster_named_debian_is_not_mistaken_for_debians_sample_corosync_cluster():
    debian = f"# Written by pyinfra-webha.\n{configuration('debian')}"
    assert (
        classify_existing_cluster(build_peer(configuration=debian, running_configuration=None), "debian").action
        == "nothing"
    )


@pytest.mark.parametrize(
    "state",
    [
        build_peer(configuration=configuration("shop")),
        build_peer(running_configuration=configuration("shop")),
        ClusterNodeState(True, "inactive", "inactive", configuration=configuration("shop"), has_cib=True),
        ClusterNodeState(True, "inactive", "inactive", configuration=configuration("shop")),
        build_peer(configuration=configuration("debian"), running_configuration=configuration("shop")),
    ],
)
def test_deploy_refuses_a_node_that_belongs_to_another_cluster_and_names_that_cluster(state):
    verdict = classify_existing_cluster(state, "hacloud")
    assert verdict.action == "refuse"
    assert "'shop', not to 'hacloud'" in verdict.reason


def test_deploy_refuses_to_remove_debians_sample_corosync_cluster_if_it_has_user_resources_and_lists_them():
    used = build_peer(**DEBIAN_DEFAULT, running_configuration=None, has_cib=True, resources=("shop_ip",))
    assert classify_existing_cluster(used, "hacloud").action == "refuse"
    assert "(shop_ip)" in classify_existing_cluster(used, "hacloud").reason


@pytest.mark.parametrize(
    "state",
    [
        build_peer(configuration=configuration("debian"), running_configuration=configuration("debian")),
        build_peer(configuration="totem {\n}\n", running_configuration=None),
        build_peer(
            configuration="# by hand\n" + configuration(), running_configuration="# by hand\n" + configuration()
        ),
        ClusterNodeState(True, "active", "active", has_cib=True, resources=("shop_ip",)),
        ClusterNodeState(True, "inactive", "inactive", has_cib=True, resources=("shop_ip",)),
    ],
    ids=["a debian of their own", "without a name", "our name by hand", "no file", "a configuration left"],
)
def test_node_with_a_hand_made_corosync_cluster_is_refused(state):
    assert classify_existing_cluster(state, "hacloud").action == "refuse"
    assert classify_existing_cluster(state, "hacloud", {"a": state, "b": build_peer(key="ours")}).action == "refuse"


MANAGED_CIB = {"has_cib": True, "resources": ("HA_VIP", "WebServer", "shop_ip"), "agent": True}


@pytest.mark.parametrize(
    "state",
    [
        build_peer(configuration="# by hand\n" + configuration(), has_cib=True, resources=MANAGED_CIB["resources"]),
        build_peer(**DEBIAN_DEFAULT, **MANAGED_CIB),
        build_peer(configuration=None, **MANAGED_CIB),
        ClusterNodeState(True, "inactive", "inactive", **DEBIAN_DEFAULT, **MANAGED_CIB),
        ClusterNodeState(True, "inactive", "inactive", configuration="# by hand\n" + configuration(), **MANAGED_CIB),
    ],
    ids=["line 1 edited", "Debian's on disk", "no file", "Debian's, stopped", "line 1 edited, stopped"],
)
def test_deploy_restores_a_lost_or_edited_corosync_conf_on_a_cluster_that_it_created(state):
    verdict = classify_existing_cluster(state, "hacloud")
    assert verdict.action == "nothing"
    assert "is restored" in verdict.reason


def test_node_with_an_edited_corosync_conf_counts_as_a_member_if_a_deployed_node_has_the_same_key():
    edited = build_peer(
        configuration="# by hand\n" + configuration(), running_configuration=None, resources=("shop_ip",)
    )
    assert classify_existing_cluster(edited, "hacloud", {"a": edited, "b": build_peer()}).action == "nothing"
    assert (
        classify_existing_cluster(edited, "hacloud", {"a": edited, "b": build_peer(key="another")}).action == "refuse"
    )
    assert classify_existing_cluster(edited, "hacloud", {"a": edited, "b": edited}).action == "refuse"


def test_node_reverted_to_debians_corosync_conf_keeps_its_cib_unless_another_node_runs_the_cluster():
    """Someone accepted the package's corosync.conf at dpkg's prompt, and Corosync started with it."""
    lost = build_peer(**DEBIAN_DEFAULT, **MANAGED_CIB, running_configuration=configuration("debian"))
    assert classify_existing_cluster(lost, "hacloud", {"a": lost, "b": build_peer()}).action == "remove"
    assert classify_existing_cluster(lost, "hacloud", {"a": lost, "b": lost, "c": None}).action == "stop"


def test_error_for_a_hand_built_cluster_does_not_advise_deleting_resources_named_like_the_deploys_own():
    """A cluster that was built by hand from the how-to has the same resource names."""
    by_hand = build_peer(**DEBIAN_DEFAULT, running_configuration=None, has_cib=True, resources=("HA_VIP", "WebServer"))
    assert "remove that cluster first" in classify_existing_cluster(by_hand, "hacloud").reason
    assert "delete" not in classify_existing_cluster(by_hand, "hacloud").reason
    more = replace(by_hand, resources=("HA_VIP", "shop_ip"))
    assert "pyinfra-webha did not make (shop_ip)" in classify_existing_cluster(more, "hacloud").reason


@pytest.mark.parametrize(
    ("state", "expected_text"),
    [
        (
            build_peer(**DEBIAN_DEFAULT, running_configuration=configuration("debian")),
            "systemctl stop pacemaker.service corosync.service",
        ),
        (None, "cannot read"),
        (build_peer(configuration=configuration("shop")), "'shop'"),
    ],
)
def test_deploy_stops_debians_sample_corosync_cluster_but_refuses_to_stop_another_or_an_unreadable_cluster(
    state, expected_text
):
    assert (
        expected_text
        in execute_operation(
            cluster.remove_default_cluster, "hacloud", NAMES, peers=by_node_name(state, BARE, BARE)
        ).text
    )


def test_removing_debians_sample_corosync_cluster_keeps_the_deployed_cib_unless_another_node_runs_the_cluster():
    lost = build_peer(configuration=configuration("debian"), running_configuration=configuration("debian"), agent=True)
    (text,) = execute_operation(
        cluster.remove_default_cluster, "hacloud", NAMES, peers=by_node_name(lost, lost, lost)
    ).texts
    assert "systemctl stop pacemaker.service corosync.service" in text
    assert "rm " not in text
    assert (
        "rm -rf"
        in execute_operation(
            cluster.remove_default_cluster, "hacloud", NAMES, peers=by_node_name(lost, build_peer(), lost)
        ).text
    )


@pytest.mark.parametrize("state", [build_peer(), BARE])
def test_removing_debians_sample_corosync_cluster_does_nothing_on_an_already_deployed_or_empty_node(state):
    assert execute_operation(
        cluster.remove_default_cluster, "hacloud", NAMES, peers=by_node_name(state, BARE, BARE)
    ).idle
