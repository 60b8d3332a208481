"""Taking a node out of service and back, and the order and messages of a rolling update."""

from dataclasses import replace

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.cluster.admin_overrides import describe_overrides
from webha.cluster.state import parse_cib_summary
from webha.ground.problem import list_messages
from webha.upkeep import decisions
from webha.upkeep.facts import PendingWork
from webha_node.system.behind import SETTINGS, Ban
from webha_node.system.crm_mon import CrmResource, Placement

from ..captured_facts import parse_capture, read_capture
from ..prepared import prepare
from ..stubs import NAMES

A, B, C = NAMES
PEER = parse_capture("trixie", "cluster")
SINCE = "2026-12-20 07:10 a new disk"


def build_peers(*standby, notes=None, is_stopping=False):
    serving = [name for name in NAMES if is_stopping or name not in standby]
    resources = tuple(CrmResource("WebServer", (name,), failed=False, blocked=False) for name in serving)
    nodes = tuple(replace(node, standby=node.name in standby) for node in PEER.status.nodes)
    peer = replace(PEER, status=replace(PEER.status, nodes=nodes, resources=resources), notes=notes or {})
    return dict.fromkeys(NAMES, peer)


def test_only_one_node_at_a_time_may_be_taken_out_of_service():
    assert decisions.decide_leave_service(A, build_peers()).action == "leave"
    assert decisions.decide_leave_service(A, build_peers(A)).action == "nothing"
    refused = decisions.decide_leave_service(A, build_peers(B))
    assert refused.action == "refuse"
    assert refused.reason.startswith(f"{B} is out of service: bring it back first")


def test_node_stays_in_service_while_another_has_missed_a_command():
    peer = build_peers()[A]
    ban = Placement(Ban(SETTINGS, B).id, "HA_VIP", B, ban=True)
    peers = dict.fromkeys(NAMES, replace(peer, status=replace(peer.status, bans=(ban,))))
    assert f"{B} could not take over" in decisions.decide_leave_service(A, peers).reason
    assert decisions.decide_leave_service(B, peers).action == "leave"


def test_a_node_in_standby_is_not_out_of_service_until_apache_has_stopped():
    assert decisions.decide_leave_service(A, build_peers(A, is_stopping=True)).action == "leave"


def test_if_pacemaker_does_not_answer_starting_node_maintenance_is_refused_but_ending_it_is_tried():
    assert decisions.decide_leave_service(A, dict.fromkeys(NAMES)).action == "refuse"
    assert decisions.decide_return_to_service(A, dict.fromkeys(NAMES)).action == "back"


def test_ending_maintenance_acts_only_on_a_node_that_is_in_standby_or_marked_as_under_maintenance():
    assert decisions.decide_return_to_service(A, build_peers()).action == "nothing"
    assert decisions.decide_return_to_service(A, build_peers(A)).action == "back"
    assert decisions.decide_return_to_service(A, build_peers(notes={A: SINCE})).action == "back"
    assert decisions.decide_return_to_service(A, build_peers(notes={B: SINCE})).action == "nothing"


def test_status_shows_start_time_and_reason_of_maintenance_and_the_command_to_end_it():
    peer = build_peers(A, notes={A: SINCE})[A]
    assert list_messages(describe_overrides(peer, ())) == [
        f"{A} is out of service for planned work since {SINCE}: tasks/back.py --data node={A} brings it back"
    ]
    assert list_messages(describe_overrides(build_peers(A)[A], ())) == [
        f"{A} is in standby: run tasks/back.py --data node={A}"
    ]


def test_maintenance_note_is_read_from_the_pacemaker_node_attributes():
    cib = read_capture("trixie", "cib").partition("@@webha-begin cib\n")[2].partition("\n@@webha-end")[0]
    attributes = (
        '<instance_attributes id="nodes-1"><nvpair id="x" name="webha-maintenance" '
        f'value="{SINCE}"/></instance_attributes>'
    )
    assert parse_cib_summary(cib).notes == {}
    cib_with_note = cib.replace(f'<node id="1" uname="{A}"/>', f'<node id="1" uname="{A}">{attributes}</node>')
    assert parse_cib_summary(cib_with_note).notes == {A: SINCE}


@pytest.mark.parametrize("task", ["tasks/maintenance.py", "tasks/back.py"])
def test_tasks_that_start_and_end_maintenance_require_a_node_name_from_the_inventory(task):
    with pytest.raises(PyinfraError, match=f"say which node with --data node=NAME: name one of {', '.join(NAMES)}"):
        prepare(task)
    with pytest.raises(PyinfraError, match="www is not in the inventory"):
        prepare(task, node="www")


def test_rolling_update_visits_out_of_service_nodes_first_and_the_active_node_last():
    assert decisions.sort_nodes_for_update(NAMES, [], [A]) == [B, C, A]
    assert decisions.sort_nodes_for_update(NAMES, [C], [A]) == [C, B, A]
    assert decisions.sort_nodes_for_update(NAMES, [B], [B]) == [B, A, C]


def test_rolling_update_visits_out_of_service_nodes_before_nodes_offline_in_pacemaker():
    assert decisions.sort_nodes_for_update(NAMES, [C], [B], absent=[A]) == [C, A, B]
    assert decisions.sort_nodes_for_update(NAMES, [], [A], absent=[C]) == [C, B, A]


def test_stopped_rolling_update_reports_finished_and_remaining_nodes_and_how_to_resume():
    message = decisions.describe_stopped_rollout(C, [B, C, A], f"{C}: mariadb.service does not start")
    assert message == (
        f"stopped at {C}: mariadb.service does not start; done: {B}; not begun: {A}. "
        "The others serve the site; correct this, then run the same again"
    )


def test_node_is_listed_as_out_of_service_if_it_is_in_standby_or_marked_as_under_maintenance():
    assert decisions.find_out_of_service_nodes(build_peers()) == []
    assert decisions.find_out_of_service_nodes(build_peers(B)) == [B]
    assert decisions.find_out_of_service_nodes(build_peers(notes={C: SINCE})) == [C]


def test_pending_upgrades_restarts_and_reboot_are_summarised_in_one_line():
    assert PendingWork((), (), "").describe_work() == "nothing to do"
    assert PendingWork(("bash", "tar"), ("ssh.service",), "a kernel").describe_work() == (
        "2 newer packages (bash tar); ssh.service run replaced code; the machine needs a restart: a kernel"
    )


@pytest.mark.parametrize(("option", "expected"), [("needed", "needed"), (True, "always"), (False, "never")])
def test_reboot_option_is_normalised_to_always_never_or_needed(option, expected):
    assert decisions.normalize_reboot_option(option) == expected
