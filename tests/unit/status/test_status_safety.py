"""The status reports manual changes that would allow a split brain."""

from dataclasses import replace

import pytest

from webha.cluster.safety import build_cluster_properties, find_unsafe_properties
from webha.cluster.state import parse_crm_mon
from webha.ground.problem import list_messages
from webha.status.decisions import build_report

from ..captured_facts import CONVERGED, parse_capture
from .healthy_stack import GLUSTER, PEER, B, build_cluster_peer, build_expected_stack, build_nodes_with

PROPERTIES = {"no-quorum-policy": "stop", "cluster-recheck-interval": "60s"}
DESIRED_PROPERTIES = build_cluster_properties(False, PROPERTIES)
OPTIONS = {"cluster.quorum-type": "auto", "cluster.server-quorum-type": "server", "cluster.heal-timeout": "29"}


def find_problems(nodes):
    report = build_report(nodes, build_expected_stack(cluster_properties=PROPERTIES, gluster_options=OPTIONS))
    return {name: list(layer.problems) for name, layer in report.layers.items() if layer.problems}


@pytest.mark.parametrize("suite", CONVERGED)
def test_status_finds_no_unsafe_pacemaker_properties_on_an_unmodified_cluster(suite):
    assert list_messages(find_unsafe_properties(parse_capture(suite, "cluster").status, DESIRED_PROPERTIES)) == []
    assert list_messages(find_unsafe_properties(None, DESIRED_PROPERTIES)) == []
    assert find_problems(build_nodes_with()) == {}


def build_peer_with_properties(**changes):
    names = {key.replace("_", "-"): value for key, value in changes.items()}
    return build_cluster_peer(properties={**PEER.status.properties, **names})


def test_status_reports_no_quorum_policy_ignore_once_for_the_whole_cluster():
    (problem,) = find_problems(build_nodes_with(cluster=build_peer_with_properties(no_quorum_policy="ignore")))[
        "cluster"
    ]
    assert problem.startswith(
        "Pacemaker's property no-quorum-policy is ignore, but the settings say stop "
        "(what a node without the majority does): run"
    )


def test_status_accepts_a_no_quorum_policy_that_matches_the_settings():
    assert (
        list_messages(
            find_unsafe_properties(
                build_peer_with_properties(no_quorum_policy="ignore").status, {"no-quorum-policy": "ignore"}
            )
        )
        == []
    )
    assert (
        list_messages(
            find_unsafe_properties(
                build_peer_with_properties(no_quorum_policy="suicide").status, {"no-quorum-policy": "fence"}
            )
        )
        == []
    )


def test_status_reports_stonith_enabled_without_a_fencing_device():
    fenced = build_peer_with_properties(stonith_enabled="true")
    problems = find_problems(build_nodes_with(cluster=fenced))["cluster"]
    assert problems[0].startswith("Pacemaker's property stonith-enabled is true, but the settings say false")
    assert problems[1].startswith(
        "stonith-enabled is true, but there is no fencing device, so Pacemaker starts nothing"
    )
    assert (
        list_messages(find_unsafe_properties(replace(fenced.status, fencing=True), {"stonith-enabled": "true"})) == []
    )


def test_crm_mon_parser_recognises_a_fencing_device_by_its_stonith_agent():
    resource = '<resource id="f" resource_agent="{}" role="Started" active="true" failed="false" blocked="false"/>'
    text = "<pacemaker-result><summary/><nodes/><resources>{}</resources></pacemaker-result>"
    assert parse_crm_mon(text.format(resource.format("stonith:fence_xvm"))).fencing
    assert not parse_crm_mon(text.format(resource.format("ocf:heartbeat:IPaddr2"))).fencing


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"cluster.quorum-type": "none"}, (
"cluster.quorum-type of fs_ha is none, as after a recovery: run tasks/nodes.py"
)),
        ({"cluster.server-quorum-type": None}, (
"cluster.server-quorum-type of fs_ha is not set, but the settings say server"
)),
    ],
)  # fmt: skip
def test_status_reports_disabled_gluster_quorum_once_for_the_whole_cluster(options, message):
    (volume,) = GLUSTER.volumes
    current_options = {name: value for name, value in {**volume.options, **options}.items() if value is not None}
    (problem,) = find_problems(
        build_nodes_with(gluster=replace(GLUSTER, volumes=(replace(volume, options=current_options),)))
    )["gluster"]
    assert problem.startswith(message)
    assert B not in problem
