"""Status checks for the active node: its addresses, its health URL and the front page."""

from collections.abc import Mapping
from http import HTTPStatus

from webha.cluster.address_resources import build_follower_resources
from webha.cluster.decisions import find_placement_problems
from webha.machine.decisions import find_networkd_vip_problems
from webha.status import front_page
from webha.status.state import ExpectedStack, LayerStatus, NodeStatus
from webha.vip import manifest as vip
from webha_node.system.hints import TaskHint


def check_active_node(statuses: Mapping[str, NodeStatus], expected: ExpectedStack) -> LayerStatus:
    data, problems = expected.data, []
    address = data.vip or f"the active node's marker {data.active_address}"
    active_nodes = [name for name, status in statuses.items() if status.vip.held]
    problems += [
        f"{name}: unknown, whether it has {address}" for name, status in statuses.items() if status.vip.held is None
    ]
    all_answered = len(statuses) == len(expected.names) and not problems
    if len(active_nodes) > 1:
        problems.append(
            f"{' and '.join(active_nodes)} both have {address}: remove it from one of them (ip address del), "
            "and look at crm_mon there"
        )
    elif not active_nodes and all_answered:
        problems.append(f"no node has {address}, so the site cannot be reached there: see crm_mon -1rf")
    elif not active_nodes:
        problems.append(f"unknown, none of the nodes that answered has {address}")
    machines = [status.machine for status in statuses.values() if status.machine is not None]
    if len(machines) == len(expected.names):
        node_macs = {mac for machine in machines for mac in machine.hardware}
        responding_macs = {machine.vip_holder for machine in machines if machine.vip_holder}
        responding_macs |= {mac for status in statuses.values() for mac in status.vip.claimants or ()}
        problems += [
            f"{mac}, not in the inventory, answers for {address}" for mac in sorted(responding_macs - node_macs)
        ]
    problems += find_networkd_vip_problems({name: status.machine for name, status in statuses.items()}, address)
    problems += [line for name, status in statuses.items() for line in _find_access_problems(name, status, expected)]
    problems += front_page.find_page_problems(statuses, expected)
    cluster_status = next(
        (status.cluster.status for status in statuses.values() if status.cluster and status.cluster.status), None
    )
    if cluster_status is not None:
        for resource_id in (vip.VIP_RESOURCE, *(follower.id for follower in build_follower_resources(data, ""))):
            problems += find_placement_problems(cluster_status, vip.WEB_RESOURCE, resource_id, expected.names)
    subject = " and ".join(filter(None, (data.vip, data.vip6))) or "behind a load balancer, active"
    state = f"{subject} on {', '.join(active_nodes) or 'no node'}" if active_nodes or all_answered else "unknown"
    return LayerStatus(state, tuple(dict.fromkeys(problems)))


def _find_access_problems(name: str, status: NodeStatus, expected: ExpectedStack) -> list[str]:
    """Return a message if a node's public link is down, or if its health URL does not match its role."""
    problems = (
        [f"{name}: {status.vip.link_problem}, so it cannot be the active node"] if status.vip.link_problem else []
    )
    role, code = ("active", HTTPStatus.OK) if status.vip.held else ("passive", HTTPStatus.SERVICE_UNAVAILABLE)
    accepted = (code,) if status.vip.held else (code, HTTPStatus.NOT_FOUND)  # 404 during a handover
    if expected.data.active_url_port and status.vip.held is not None and status.vip.health_url not in accepted:
        problems.append(
            f"{name}: the health URL answers {status.vip.health_url or 'nothing'}, but {code.value} is expected on a "
            f"node that is {role}: run {TaskHint('apache')}"
        )
    return problems
