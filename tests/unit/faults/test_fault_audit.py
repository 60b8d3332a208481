"""How the fault benchmark's audit evaluates the nodes' output, and when it considers the cluster healthy."""

import json

import pytest

from lab.packet_loss import LossRule, find_rule_handles
from tests.faults.audit import evaluate_outputs, split_sections
from tests.faults.fault_run import check_status_reports_fault, compute_overlap_after_resume
from tests.faults.scenarios import parse_bootstrap_advice
from tests.lab.nodes import ADDRESSES, find_resource_problem
from webha.galera.recovery import describe_recovery_options
from webha.galera.state import GaleraNodeState
from webha_node.galera.grastate import Grastate

NODE = '<node name="{}" online="{}" standby="{}" pending="false" unclean="false"/>'
RESOURCE = '<resource id="{}" role="Started" active="true" failed="{}" blocked="false"><node name="{}"/></resource>'


def build_crm_mon_xml(
    *, web=tuple(ADDRESSES), vip=("nodoha",), cloned=True, online="true", standby="false", failed="false"
):
    nodes = "".join(NODE.format(name, online if name == "nodoha2" else "true", standby) for name in ADDRESSES)
    servers = "".join(RESOURCE.format("WebServer", failed, name) for name in web)
    addresses = "".join(RESOURCE.format("HA_VIP", "false", name) for name in vip)
    servers = f'<clone id="WebServer-clone">{servers}</clone>' if cloned else servers
    return f"<pacemaker-result><nodes>{nodes}</nodes><resources>{servers}{addresses}</resources></pacemaker-result>"


WSREP = (
    "wsrep_cluster_size\t3\nwsrep_cluster_state_uuid\tu\nwsrep_cluster_status\tPrimary\n"
    "wsrep_local_state_comment\tSynced"
)
HEALTHY_NODE = {
    "vip": "0",
    "cib": "abc -",
    "membership": "Total votes:      3\nQuorate:          Yes",
    "wsrep": WSREP,
    "checksum": "42",
    "rows": "1001\n1003",
    "files": ".\n..\n1001\n1003\n1005",
    "disk": " 41%\n 41%",
    "page": "200",
}
HEALTHY_CLUSTER = {
    "crm": build_crm_mon_xml(),
    "heal": "Number of entries: 0\n" * 3,
    "split": "Number of entries in split-brain: 0\n" * 3,
}


def build_node_outputs(**second_node_overrides):
    return {
        "nodoha": HEALTHY_NODE | {"vip": "1"},
        "nodoha2": HEALTHY_NODE | second_node_overrides,
        "nodoha3": dict(HEALTHY_NODE),
    }


def list_findings(numbers=(1001, 1003), cluster_overrides=None, **second_node_overrides):
    return evaluate_outputs(
        build_node_outputs(**second_node_overrides), HEALTHY_CLUSTER | (cluster_overrides or {}), numbers
    ).sentences


def test_post_failure_audit_finds_no_problem_in_a_healthy_cluster():
    assert list_findings() == []


@pytest.mark.parametrize(
    ("overrides", "message"),
    [
        ({"vip": "1"}, "nodoha and nodoha2 holds 10.0.0.250"),
        ({"cib": "abd -"}, "cluster configurations differ"),
        ({"checksum": "43"}, "checksums of the rows differ"),
        ({"membership": "Total votes: 2\nQuorate: Yes"}, "nodoha2: corosync's membership"),
        ({"wsrep": WSREP.replace("Synced", "Donor/Desynced")}, "nodoha2: the database is"),
        ({"wsrep": WSREP.replace("\tu", "\tv")}, "not of one cluster"),
        ({"page": "500"}, "nodoha2: the page answers 500"),
        ({"disk": "95%\n41%"}, "disks are [95, 41] % full"),
    ],
)
def test_post_failure_audit_reports_each_kind_of_node_problem_exactly_once(overrides, message):
    findings = list_findings(**overrides)
    assert len(findings) == 1
    assert message in findings[0]


def test_post_failure_audit_reports_an_unreachable_node():
    outputs = build_node_outputs() | {"nodoha3": {}}
    assert "nodoha3: does not answer" in evaluate_outputs(outputs, HEALTHY_CLUSTER, []).sentences


def test_post_failure_audit_reports_acknowledged_writes_that_are_missing_on_a_node():
    findings = evaluate_outputs(build_node_outputs(rows="1001"), HEALTHY_CLUSTER, [1001, 1003, 1005])
    assert findings.missing == {"nodoha": 1, "nodoha2": 2, "nodoha3": 1}
    assert "nodoha2 lacks 2 acknowledged writes, 2 of them as rows and 0 as files" in findings.sentences


def test_post_failure_audit_reports_duplicate_database_rows():
    outputs = {name: output | {"rows": "1001\n1001\n1003"} for name, output in build_node_outputs().items()}
    findings = evaluate_outputs(outputs, HEALTHY_CLUSTER, [1001])
    assert findings.duplicates == 1
    assert findings.sentences == ["1 numbers were written more than once"]


def test_post_failure_audit_reports_pending_gluster_heals_and_an_unknown_split_brain_state():
    assert list_findings(cluster_overrides={"heal": "Number of entries: 3"}) == ["files wait for healing: 3"]
    assert list_findings(cluster_overrides={"split": ""}) == ["whether files are in split-brain was not told"]
    unconnected = {"split": "Number of entries in split-brain: -"}
    assert list_findings(cluster_overrides=unconnected) == ["a brick did not tell whether files are in split-brain: -"]


def test_post_failure_audit_splits_a_nodes_command_output_into_named_sections():
    assert split_sections("@@ vip\n1\n@@ rows\n@@ page\n200") == {"vip": "1", "rows": "", "page": "200"}
    assert split_sections("") == {}


class TestResources:
    def test_apache_on_every_node_and_the_vip_on_one_node_is_healthy(self):
        assert find_resource_problem(build_crm_mon_xml()) == ""

    def test_single_apache_is_healthy_only_on_the_node_with_the_vip(self):
        assert find_resource_problem(build_crm_mon_xml(web=("nodoha",), cloned=False)) == ""
        assert "active" in find_resource_problem(build_crm_mon_xml(web=("nodoha2",), cloned=False))

    @pytest.mark.parametrize(
        "shape",
        [
            {"web": ("nodoha", "nodoha2")},
            {"vip": ()},
            {"vip": ("nodoha", "nodoha3")},
            {"online": "false"},
            {"standby": "true"},
        ],
    )
    def test_missing_apache_missing_or_duplicate_vip_or_inactive_node_is_unhealthy(self, shape):
        assert find_resource_problem(build_crm_mon_xml(**shape)) != ""

    def test_resource_check_names_a_failed_pacemaker_resource(self):
        assert find_resource_problem(build_crm_mon_xml(failed="true")) == "failed: ['WebServer']"

    def test_resource_check_reports_a_crm_mon_error_as_unhealthy(self):
        assert find_resource_problem("crm_mon: Error: cluster is not available") == "crm_mon does not answer"


def test_failure_benchmark_extracts_the_galera_bootstrap_command_from_the_status_output():
    states = {
        name: GaleraNodeState(True, "activating", grastate=Grastate("772159c2", seqno, False))
        for name, seqno in (("nodoha2", 411), ("nodoha3", 412))
    }
    line = f"galera   PROBLEM  - no primary component: {describe_recovery_options({'nodoha': None, **states})}"
    name, command = parse_bootstrap_advice(f"hosts  fine\n{line}\n")
    assert name == "nodoha3"
    assert command == "rm -f /var/lib/mysql/grastate.dat; galera_new_cluster"
    assert parse_bootstrap_advice("hosts  fine") is None


def test_failure_benchmark_complains_if_the_status_command_does_not_show_the_simulated_failure():
    assert check_status_reports_fault("galera", 1, "galera: nodoha3 is down") == []
    assert check_status_reports_fault("galera", 1, "hosts: down") == [
        "while the fault lasted the status did not say 'galera'"
    ]
    assert check_status_reports_fault("galera", 0, "galera ok") == ["while the fault lasted the status found all well"]


def test_benchmark_measures_how_long_two_nodes_hold_the_vip_after_a_frozen_node_resumes():
    vip_spans = {"old": [(0.0, 2.0), (62.0, 62.5)], "new": [(1.5, 90.0)]}
    assert compute_overlap_after_resume(vip_spans, [62.0]) == 0.5
    assert compute_overlap_after_resume(vip_spans, []) == 0


def test_packet_loss_rule_is_rendered_in_nftables_syntax():
    assert LossRule("nodoha", "all").nft_rule == 'iifname "nodoha" drop comment "nodoha all"'
    partial = LossRule("all", "nodoha2", 5405, 5)
    assert partial.nft_rule == 'oifname "nodoha2" udp dport 5405 numgen random mod 100 < 5 drop comment "all nodoha2"'


def test_simulated_packet_loss_rules_are_found_whether_the_node_is_their_source_or_destination():
    rules = [
        {"rule": {"handle": 2, "comment": "nodoha all"}},
        {"rule": {"handle": 3, "comment": "nodoha3 nodoha"}},
        {"rule": {"handle": 4, "comment": "nodoha2 nodoha3"}},
    ]
    assert find_rule_handles(json.dumps({"nftables": [{"metainfo": {}}, *rules]}), "nodoha") == [2, 3]
