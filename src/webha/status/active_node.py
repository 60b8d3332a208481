"""Status checks for the active node: its addresses, its health URL and the front page."""

from collections.abc import Iterator
from http import HTTPStatus

from webha.cluster.address_resources import build_follower_resources
from webha.cluster.decisions import find_placement_problems
from webha.ground.problem import SHOW_RESOURCES, Problem, build_problem, build_unknown
from webha.machine.decisions import find_networkd_vip_problems
from webha.status import front_page
from webha.status.hosts import list_node_macs
from webha.status.nodes import check_each_node, list_cluster_views
from webha.status.state import ExpectedStack, LayerStatus, NodeStatus, NodeStatuses
from webha.vip import manifest as vip
from webha_node.system.hints import TaskHint


def check_active_node(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    data, problems = expected.data, list(expected.cloud_problems)
    address = data.vip or f"the active node's marker {data.active_address}"
    active_nodes = [name for name, status in statuses.items() if status.vip.held]
    problems += [
        build_unknown(f"whether it has {address}").found_on(name)
        for name, status in statuses.items()
        if status.vip.held is None
    ]
    all_answered = len(statuses) == len(expected.names) and not problems
    unreached_active = [] if active_nodes else _list_unreached_active_nodes(statuses)
    if len(active_nodes) > 1:
        text = f"{' and '.join(active_nodes)} both have {address}"
        advice = "remove it from one of them (ip address del), and look at crm_mon there"
        problems.append(build_problem("address-shared", text, SHOW_RESOURCES, advice, active_nodes))
    elif not active_nodes and all_answered:
        text = f"no node has {address}, so the site cannot be reached there"
        problems.append(build_problem("site-down", text, SHOW_RESOURCES, f"see {SHOW_RESOURCES}"))
    elif not active_nodes and not unreached_active:
        problems.append(build_unknown(f"none of the nodes that answered has {address}"))
    problems += _find_other_claimants(statuses, expected, address)
    problems += find_networkd_vip_problems({name: status.machine for name, status in statuses.items()}, address)
    problems += check_each_node(statuses, lambda status: _find_access_problems(status, expected))
    problems += front_page.find_page_problems(statuses, expected)
    if views := list_cluster_views(statuses):
        for resource_id in (vip.VIP_RESOURCE, *(follower.id for follower in build_follower_resources(data, ""))):
            problems += find_placement_problems(views[0], vip.WEB_RESOURCE, resource_id, expected.names)
    subject = " and ".join(filter(None, (data.vip, data.vip6))) or "behind a load balancer, active"
    state = f"{subject} on {', '.join(active_nodes) or 'no node'}" if active_nodes or all_answered else "unknown"
    if unreached_active:
        state = f"{subject} on {', '.join(unreached_active)}, according to Pacemaker"
    return LayerStatus(state, tuple(problems))


def _list_unreached_active_nodes(statuses: NodeStatuses) -> list[str]:
    """Return the nodes that gave no status, but that the majority sees online and with the virtual IP."""
    names: set[str] = set()
    for view in list_cluster_views(statuses):
        if view.quorate:
            names |= view.get_active_nodes(vip.VIP_RESOURCE) & {node.name for node in view.nodes if node.online}
    return sorted(names - statuses.keys())


def _find_other_claimants(statuses: NodeStatuses, expected: ExpectedStack, address: str) -> Iterator[Problem]:
    """Yield a problem for each machine that answers for the virtual IP, and is none of the nodes that answered."""
    machines = [status.machine for status in statuses.values() if status.machine is not None]
    are_all_known = len(machines) == len(expected.names)
    is_contested = any(len(status.vip.claimants or ()) > 1 for status in statuses.values())
    is_active_known = any(status.vip.held and status.machine for status in statuses.values())
    if not are_all_known and not (is_contested and is_active_known):
        return  # that machine may be the active node
    responding_macs = {machine.vip_holder for machine in machines if machine.vip_holder and are_all_known}
    responding_macs |= {mac for status in statuses.values() for mac in status.vip.claimants or ()}
    for mac in sorted(responding_macs - list_node_macs(statuses)):
        identity = "not in the inventory" if are_all_known else "not the active node"
        command = f"arping -b -c 2 {expected.data.active_address}"
        yield build_problem("address-shared", f"{mac}, {identity}, answers for {address}", command, "")


def _find_access_problems(status: NodeStatus, expected: ExpectedStack) -> Iterator[Problem]:
    """Yield a problem if a node's public link is down, or if its health URL does not match its role."""
    if status.vip.link_problem is None:
        yield build_unknown("cannot check the public link", TaskHint("vip"))
    elif status.vip.link_problem:
        yield build_problem(
            "public-link", f"{status.vip.link_problem}, so it cannot be the active node", "ip address", ""
        )
    role, code = ("active", HTTPStatus.OK) if status.vip.held else ("passive", HTTPStatus.SERVICE_UNAVAILABLE)
    accepted = (code,) if status.vip.held else (code, HTTPStatus.NOT_FOUND)  # 404 during a handover
    if expected.data.active_url_port and status.vip.held is not None and status.vip.health_url not in accepted:
        answer = status.vip.health_url or "nothing"
        text = f"the health URL answers {answer}, but {code.value} is expected on a node that is {role}"
        yield build_problem("web-server", text, TaskHint("apache"))
