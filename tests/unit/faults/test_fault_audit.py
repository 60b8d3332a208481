"""What the audit makes of the nodes' answers, and what the fault tests call whole."""

import json

import pytest

from lab.packet_loss import LossRule, find_rule_handles
from tests.faults.audit import judge, sections
from tests.faults.scenarios import command_of_status
from tests.faults.trial import after, unsaid
from tests.lab.nodes import ADDRESSES, resources_problem
from webha.galera.recovery import describe_recovery_options
from webha.galera.state import GaleraNodeState
from webha_node.galera.grastate import Grastate

NODE = '<node name="{}" online="{}" standby="{}" pending="false" unclean="false"/>'
RESOURCE = '<resource id="{}" role="Started" active="true" failed="{}" blocked="false"><node name="{}"/></resource>'


def crm(*, web=tuple(ADDRESSES), vip=("nodoha",), cloned=True, online="true", standby="false", failed="false"):
    nodes = "".join(NODE.format(name, online if name == "nodoha2" else "true", standby) for name in ADDRESSES)
    servers = "".join(RESOURCE.format("WebServer", failed, name) for name in web)
    addresses = "".join(RESOURCE.format("HA_VIP", "false", name) for name in vip)
    servers = f'<clone id="WebServer-clone">{servers}</clone>' if cloned else servers
    return f"<pacemaker-result><nodes>{nodes}</nodes><resources>{servers}{addresses}</resources></pacemaker-result>"


WSREP = (
    "wsrep_cluster_size\t3\nwsrep_cluster_state_uuid\tu\nwsrep_cluster_status\tPrimary\n"
    "wsrep_local_state_comment\tSynced"
)
WHOLE = {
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
OF_ALL = {
    "crm": crm(),
    "heal": "Number of entries: 0\n" * 3,
    "split": "Number of entries in split-brain: 0\n" * 3,
}


def answers(**of_the_second):
    return {"nodoha": WHOLE | {"vip": "1"}, "nodoha2": WHOLE | of_the_second, "nodoha3": dict(WHOLE)}


def sentences(numbers=(1001, 1003), of_all=None, **of_the_second):
    return judge(answers(**of_the_second), OF_ALL | (of_all or {}), numbers).sentences


def test_audit_of_a_healthy_cluster_has_no_findings():
    assert sentences() == []


@pytest.mark.parametrize(
    ("wrong", "said"),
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
def test_audit_reports_one_finding_for_each_kind_of_node_problem(wrong, said):
    found = sentences(**wrong)
    assert len(found) == 1
    assert said in found[0]


def test_audit_reports_an_unreachable_node():
    seen = answers() | {"nodoha3": {}}
    assert "nodoha3: does not answer" in judge(seen, OF_ALL, []).sentences


def test_audit_reports_acknowledged_writes_that_are_missing_on_a_node():
    found = judge(answers(rows="1001"), OF_ALL, [1001, 1003, 1005])
    assert found.missing == {"nodoha": 1, "nodoha2": 2, "nodoha3": 1}
    assert "nodoha2 lacks 2 acknowledged writes, 2 of them as rows and 0 as files" in found.sentences


def test_audit_reports_duplicate_database_rows():
    seen = {name: said | {"rows": "1001\n1001\n1003"} for name, said in answers().items()}
    found = judge(seen, OF_ALL, [1001])
    assert found.duplicates == 1
    assert found.sentences == ["1 numbers were written more than once"]


def test_audit_reports_pending_heals_and_an_unknown_split_brain_state():
    assert sentences(of_all={"heal": "Number of entries: 3"}) == ["files wait for healing: 3"]
    assert sentences(of_all={"split": ""}) == ["whether files are in split-brain was not told"]
    unconnected = {"split": "Number of entries in split-brain: -"}
    assert sentences(of_all=unconnected) == ["a brick did not tell whether files are in split-brain: -"]


def test_audit_output_is_split_into_named_sections():
    assert sections("@@ vip\n1\n@@ rows\n@@ page\n200") == {"vip": "1", "rows": "", "page": "200"}
    assert sections("") == {}


class TestResources:
    def test_apache_on_every_node_and_the_vip_on_one_node_is_healthy(self):
        assert resources_problem(crm()) == ""

    def test_single_apache_is_healthy_only_on_the_node_with_the_vip(self):
        assert resources_problem(crm(web=("nodoha",), cloned=False)) == ""
        assert "active" in resources_problem(crm(web=("nodoha2",), cloned=False))

    @pytest.mark.parametrize(
        "shape",
        [{"web": ("nodoha", "nodoha2")}, {"vip": ()}, {"vip": ("nodoha", "nodoha3")}, {"online": "false"}, {(
"standby"
): "true"}],
    )  # fmt: skip
    def test_missing_apache_missing_or_duplicate_vip_or_inactive_node_is_unhealthy(self, shape):
        assert resources_problem(crm(**shape)) != ""

    def test_resource_check_names_a_failed_pacemaker_resource(self):
        assert resources_problem(crm(failed="true")) == "failed: ['WebServer']"

    def test_resource_check_reports_a_crm_mon_error_as_unhealthy(self):
        assert resources_problem("crm_mon: Error: cluster is not available") == "crm_mon does not answer"


def test_fault_benchmark_extracts_the_galera_bootstrap_command_from_the_status_output():
    past = {
        name: GaleraNodeState(True, "activating", grastate=Grastate("772159c2", seqno, False))
        for name, seqno in (("nodoha2", 411), ("nodoha3", 412))
    }
    line = f"galera   PROBLEM  - no primary component: {describe_recovery_options({'nodoha': None, **past})}"
    name, command = command_of_status(f"hosts  fine\n{line}\n")
    assert name == "nodoha3"
    assert command.startswith("sed -i ")
    assert command.endswith("&& galera_new_cluster")
    assert command_of_status("hosts  fine") is None


def test_fault_benchmark_reports_a_status_that_misses_the_injected_fault():
    assert unsaid("galera", 1, "galera: nodoha3 is down") == []
    assert unsaid("galera", 1, "hosts: down") == ["while the fault lasted the status did not say 'galera'"]
    assert unsaid("galera", 0, "galera ok") == ["while the fault lasted the status found all well"]


def test_time_with_two_vip_owners_after_a_paused_node_resumes_is_measured_separately():
    held = {"old": [(0.0, 2.0), (62.0, 62.5)], "new": [(1.5, 90.0)]}
    assert after(held, [62.0]) == 0.5
    assert after(held, []) == 0


def test_packet_loss_rule_is_rendered_in_nftables_syntax():
    assert LossRule("nodoha", "all").nft_rule == 'iifname "nodoha" drop comment "nodoha all"'
    partial = LossRule("all", "nodoha2", 5405, 5)
    assert partial.nft_rule == 'oifname "nodoha2" udp dport 5405 numgen random mod 100 < 5 drop comment "all nodoha2"'


def test_packet_loss_rules_of_a_node_are_found_by_source_or_destination():
    rules = [
        {"rule": {"handle": 2, "comment": "nodoha all"}},
        {"rule": {"handle": 3, "comment": "nodoha3 nodoha"}},
        {"rule": {"handle": 4, "comment": "nodoha2 nodoha3"}},
    ]
    assert find_rule_handles(json.dumps({"nftables": [{"metainfo": {}}, *rules]}), "nodoha") == [2, 3]
