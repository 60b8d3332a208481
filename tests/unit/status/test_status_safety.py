"""The status reports manual changes that would allow a split brain."""

from dataclasses import replace

import pytest

from webha.cluster.safety import build_cluster_properties, find_unsafe_properties
from webha.cluster.state import parse_crm_mon
from webha.status.decisions import build_report

from ..captured_facts import CONVERGED, fact
from .healthy_stack import PEER, STORE, B, expecting, peer, with_

PROPERTIES = {"no-quorum-policy": "stop", "cluster-recheck-interval": "60s"}
WANTED = build_cluster_properties(False, PROPERTIES)
OPTIONS = {"cluster.quorum-type": "auto", "cluster.server-quorum-type": "server", "cluster.heal-timeout": "29"}


def found(nodes):
    judged = build_report(nodes, expecting(cluster_properties=PROPERTIES, gluster_options=OPTIONS))
    return {name: list(layer.problems) for name, layer in judged.layers.items() if layer.problems}


@pytest.mark.parametrize("suite", CONVERGED)
def test_status_finds_no_unsafe_pacemaker_properties_on_an_unmodified_cluster(suite):
    assert find_unsafe_properties(fact(suite, "cluster").status, WANTED) == []
    assert find_unsafe_properties(None, WANTED) == []
    assert found(with_()) == {}


def having(**changes):
    names = {key.replace("_", "-"): value for key, value in changes.items()}
    return peer(properties={**PEER.status.properties, **names})


def test_status_reports_no_quorum_policy_ignore_once_for_the_whole_cluster():
    (said,) = found(with_(cluster=having(no_quorum_policy="ignore")))["cluster"]
    assert said.startswith(
        "no-quorum-policy is ignore, but the settings say stop (what a node without the majority does): run"
    )


def test_status_accepts_a_no_quorum_policy_that_matches_the_settings():
    assert find_unsafe_properties(having(no_quorum_policy="ignore").status, {"no-quorum-policy": "ignore"}) == []
    assert find_unsafe_properties(having(no_quorum_policy="suicide").status, {"no-quorum-policy": "fence"}) == []


def test_status_reports_stonith_enabled_without_a_fencing_device():
    fenced = having(stonith_enabled="true")
    said = found(with_(cluster=fenced))["cluster"]
    assert said[0].startswith("stonith-enabled is true, but the settings say false")
    assert said[1].startswith("stonith-enabled is true, but there is no fencing device, so Pacemaker starts nothing")
    assert find_unsafe_properties(replace(fenced.status, fencing=True), {"stonith-enabled": "true"}) == []


def test_crm_mon_parser_recognises_a_fencing_device_by_its_stonith_agent():
    one = '<resource id="f" resource_agent="{}" role="Started" active="true" failed="false" blocked="false"/>'
    text = "<pacemaker-result><summary/><nodes/><resources>{}</resources></pacemaker-result>"
    assert parse_crm_mon(text.format(one.format("stonith:fence_xvm"))).fencing
    assert not parse_crm_mon(text.format(one.format("ocf:heartbeat:IPaddr2"))).fencing


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"cluster.quorum-type": "none"}, (
"cluster.quorum-type of fs_ha is none, as after a recovery: run tasks/nodes.py"
)),
        ({"cluster.server-quorum-type": None}, (
"cluster.server-quorum-type of fs_ha is not set, but the settings say server"
)),
    ],
)  # fmt: skip
def test_status_reports_disabled_gluster_quorum_once_for_the_whole_cluster(options, words):
    (volume,) = STORE.volumes
    now = {name: value for name, value in {**volume.options, **options}.items() if value is not None}
    (said,) = found(with_(gluster=replace(STORE, volumes=(replace(volume, options=now),))))["gluster"]
    assert said.startswith(words)
    assert B not in said
