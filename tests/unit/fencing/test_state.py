"""The problems that the status and the alerts derive from Pacemaker's fencing state."""

import pytest

from webha.cluster.safety import find_unsafe_properties
from webha.cluster.state import parse_cib_summary, parse_crm_mon
from webha.ground.problem import list_messages
from webha_node.monitor.fencing import find_fencing_faults, find_recent_fencing
from webha_node.system.crm_mon import CrmStatus

CRM_MON = """<pacemaker-result>
<summary><current_dc with_quorum="true"/><cluster_options stonith-enabled="true"/></summary>
<nodes><node name="a" unclean="true"/><node name="b" unclean="false"/></nodes>
<resources>
<resource id="fence-a" resource_agent="stonith:fence_ipmilan" role="Stopped" failed="false"/>
<resource id="fence-b" resource_agent="stonith:fence_ipmilan" role="Started" failed="false"/>
</resources>
<fence_history>
<fence_event target="a" status="failed" completed="1970-01-01 00:20:00.5Z"/>
<fence_event target="b" status="failed" completed="1970-01-01 00:09:00Z"/>
<fence_event target="b" status="success" completed="1970-01-01 01:10:00 +01:00"/>
</fence_history>
</pacemaker-result>"""


def parse_fencing_state(text):
    return parse_crm_mon(text).fencing_state


def test_failed_fencing_attempt_is_reported_only_while_its_target_node_is_unclean():
    faults = [(fault.code, fault.about) for fault in find_fencing_faults(parse_fencing_state(CRM_MON))]
    assert faults == [("fence-failed", "a"), ("fence-device", "fence-a")]
    assert not list(find_fencing_faults(parse_fencing_state(CRM_MON.replace('enabled="true"', 'enabled="false"'))))


@pytest.mark.parametrize(("now", "expected"), [(1199, ["b was fenced"]), (1201, [])])
def test_status_mentions_a_fenced_node_for_ten_minutes_after_it_was_fenced(now, expected):
    assert [problem.text for problem in find_recent_fencing(parse_fencing_state(CRM_MON), now)] == expected


@pytest.mark.parametrize(("timeout", "problem_count"), [("10s", 0), ("-1", 0), ("0", 1)])
def test_enabled_fencing_without_a_device_is_accepted_if_diskless_sbd_is_configured(timeout, problem_count):
    pairs = f'<nvpair name="have-watchdog" value="true"/><nvpair name="stonith-watchdog-timeout" value="{timeout}"/>'
    summary = parse_cib_summary(f"<cib><configuration><crm_config>{pairs}</crm_config></configuration></cib>")
    status = CrmStatus("a", quorate=True, nodes=(), properties={"stonith-enabled": "true"})
    assert len(list_messages(find_unsafe_properties(status, status.properties, summary.has_sbd))) == problem_count
