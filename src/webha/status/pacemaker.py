"""Status checks for Corosync, Pacemaker and fencing."""

import time
from collections.abc import Collection, Iterator, Mapping

from webha.cluster.admin_overrides import describe_overrides
from webha.cluster.decisions import decide_config_activation, find_membership_problems
from webha.cluster.safety import build_cluster_properties, find_unsafe_properties
from webha.cluster.state import ClusterNodeState
from webha.ground.problem import SHOW_RESOURCES, Problem, assign_node, build_problem, build_unknown
from webha.ground.verdict import Action
from webha.status import hosts
from webha.status.nodes import list_cluster_views
from webha.status.state import JOURNAL_LINES, ExpectedStack, LayerStatus, NodeStatuses
from webha.vip import manifest as vip
from webha_node.monitor import conditions
from webha_node.monitor.fencing import find_fencing_faults
from webha_node.system.crm_mon import CrmStatus
from webha_node.system.hints import TaskHint


def check_cluster(statuses: NodeStatuses, expected: ExpectedStack, skipped_units: Collection[str]) -> LayerStatus:
    """Check the cluster, and all units except ``skipped_units``."""
    problems = []
    for name, status in statuses.items():
        if status.cluster is None:
            problems.append(build_unknown("Corosync and Pacemaker did not answer in time").found_on(name))
        problems += assign_node(name, hosts.find_daemon_problems(status, lambda unit: unit not in skipped_units))
        if status.cluster is not None:
            problems += assign_node(name, _find_member_problems(status.cluster, expected.names))
    peers = {name: status.cluster for name, status in statuses.items() if status.cluster is not None}
    desired_properties = build_cluster_properties(expected.data.is_fencing_enabled, expected.data.cluster_properties)
    for peer in peers.values():
        problems += describe_overrides(peer, vip.CIB_OBJECT_IDS)
        problems += find_unsafe_properties(peer.status, desired_properties, peer.has_sbd)
    problems += _find_key_problems(peers)
    views = list_cluster_views(statuses)
    problems += _find_view_problems(views)
    return LayerStatus(_describe_state(views), tuple(problems))


def _find_member_problems(peer: ClusterNodeState, names: tuple[str, ...]) -> Iterator[Problem]:
    yield from find_membership_problems(peer.status, names)
    verdict = decide_config_activation(peer)
    if verdict.action not in (Action.NOTHING, Action.START):
        yield build_problem("settings-differ", verdict.reason, TaskHint("cluster"), "")
    for resource in conditions.list_failed_resources(peer.status) if peer.status else ():
        text = f"{resource.id} {'is blocked' if resource.blocked else 'has failed'}"
        advice = f"{SHOW_RESOURCES}, then crm resource cleanup"
        yield build_problem("resource-failed", text, SHOW_RESOURCES, advice, resource.nodes)


def _find_key_problems(peers: Mapping[str, ClusterNodeState]) -> list[Problem]:
    """Return a problem for each node whose Corosync key differs from the most common one.

    Such a node cannot exchange messages with the others.
    """
    digests = [peer.key for peer in peers.values() if peer.key]
    most_common = max(digests, key=digests.count, default=None)
    command = "systemctl restart corosync pacemaker"
    advice = f"copy /etc/corosync/authkey from another node, then '{command}'"
    problem = build_problem("corosync-key", "its Corosync key differs from the others'", command, advice)
    return [problem.found_on(name) for name, peer in peers.items() if peer.key and peer.key != most_common]


def _find_view_problems(views: Collection[CrmStatus]) -> Iterator[Problem]:
    """Yield the faults of fencing, and a difference between the nodes' views of the cluster."""
    for view in views:
        for fault in find_fencing_faults(view.fencing_state):
            nodes = [fault.about] if fault.code == "fence-failed" else []
            yield build_problem(fault.code, fault.text, fault.help, nodes=nodes)
    descriptions = {f"coordinator {view.dc or 'none'}, {'quorum' if view.quorate else 'no quorum'}" for view in views}
    if len(descriptions) > 1:
        text = f"the nodes see different clusters: {'; '.join(sorted(descriptions))}"
        yield build_problem("no-quorum", text, SHOW_RESOURCES, "")


def _describe_state(views: Collection[CrmStatus]) -> str:
    coordinators = sorted({view.dc for view in views if view.dc})
    parts = [f"coordinator {', '.join(coordinators)}"] if coordinators else []
    events = max((view.fencing_state.events for view in views), key=len, default=())
    for at, node in events[-JOURNAL_LINES:]:
        parts.append(f"{node} was fenced on {time.strftime('%Y-%m-%d at %H:%M:%S', time.localtime(at))}")
    return "; ".join(parts)
