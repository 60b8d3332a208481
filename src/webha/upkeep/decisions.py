"""Rules for when a node may leave or return to service, and in which order nodes are updated."""

from collections.abc import Iterable, Mapping, Sequence

from webha.cluster.state import ClusterNodeState
from webha.ground.verdict import Action, Verdict, refuse
from webha.vip.manifest import VIP_RESOURCE, WEB_RESOURCE
from webha_node.system import behind
from webha_node.system.crm_mon import CrmStatus
from webha_node.system.hints import OptionHint, TaskHint


def validate_node_name(node: str | None, names: Sequence[str]) -> str:
    """Return the node name that the user gave. Raise ValueError if it is missing or not in ``names``."""
    if node is None or node not in names:
        if node is None:
            problem = f"say which node with {OptionHint('node', 'NAME')}"
        else:
            problem = f"{node} is not in the inventory"
        raise ValueError(f"{problem}: name one of {', '.join(names)}")
    return node


def _list_pacemaker_statuses(peers: Mapping[str, ClusterNodeState | None]) -> list[CrmStatus]:
    return [peer.status for peer in peers.values() if peer is not None and peer.status is not None]


def decide_leave_service(
    node: str, peers: Mapping[str, ClusterNodeState | None], *, is_deploy: bool = False
) -> Verdict:
    """Decide whether ``node`` may be taken out of service.

    Refuses if another node is out of service or has missed a command, or if Pacemaker responds on no node.
    """
    statuses = _list_pacemaker_statuses(peers)
    if not statuses:
        return refuse(f"Pacemaker does not answer on any node; run {TaskHint('status')}")
    status = statuses[0]
    standby_nodes = [member.name for member in status.nodes if member.standby]
    if node in standby_nodes:
        if node in status.get_active_nodes(WEB_RESOURCE):  # an interrupted run has not waited for Apache to stop
            return Verdict(Action.LEAVE, f"Apache is still running on {node}")
        return Verdict(Action.NOTHING, f"{node} is out of service")
    if standby_nodes:
        return refuse(
            f"{standby_nodes[0]} is out of service: bring it back first ({TaskHint('back', node=standby_nodes[0])}), "
            "one node at a time"
        )
    bans = () if is_deploy else behind.list_bans(status)  # a deploy lifts them only at its end
    if ban := next((ban for ban in bans if ban.node != node), None):
        return refuse(f"{ban.node} could not take over, because it has missed a command: run {TaskHint('status')}")
    return Verdict(Action.LEAVE, f"{node} is in service")


def decide_return_to_service(node: str, peers: Mapping[str, ClusterNodeState | None]) -> Verdict:
    """Decide whether ``node`` needs to be returned to service or is in service already."""
    readable_peers = [peer for peer in peers.values() if peer is not None]
    has_maintenance_note = any(node in peer.notes for peer in readable_peers)
    statuses = _list_pacemaker_statuses(peers)
    if not statuses:
        return Verdict(Action.BACK, "Pacemaker does not answer")
    status = statuses[0]
    is_serving = any(member.name == node and member.online and not member.standby for member in status.nodes)
    if is_serving and not has_maintenance_note:
        return Verdict(Action.NOTHING, f"{node} is in service")
    return Verdict(Action.BACK, f"{node} is out of service")


def sort_nodes_for_update(
    names: Sequence[str], standby_nodes: Iterable[str], active_nodes: Iterable[str], absent: Iterable[str] = ()
) -> list[str]:
    """Return the node names in the order in which a rolling change visits them.

    Nodes that are out of service come first, then those ``absent`` from Pacemaker. The active node comes last. Each
    step waits until all other nodes are in service, so no node can precede one that is out of service.
    """
    first, second, last = set(standby_nodes), set(absent), set(active_nodes)
    return sorted(names, key=lambda name: (name not in first, name not in second, name in last))


def find_active_nodes(peers: Mapping[str, ClusterNodeState | None]) -> set[str]:
    """Return the nodes that any peer reports as holding the virtual IP."""
    active_nodes: set[str] = set()
    for status in _list_pacemaker_statuses(peers):
        active_nodes.update(status.get_active_nodes(VIP_RESOURCE))
    return active_nodes


def find_out_of_service_nodes(peers: Mapping[str, ClusterNodeState | None]) -> list[str]:
    """Return the nodes that any peer reports as in standby or under maintenance."""
    readable_peers = [peer for peer in peers.values() if peer is not None]
    out_of_service: set[str] = set()
    for peer in readable_peers:
        out_of_service.update(peer.notes)
        if peer.status is not None:
            out_of_service.update(node.name for node in peer.status.nodes if node.standby)
    return [name for name in peers if name in out_of_service]


def describe_stopped_rollout(name: str, order: Sequence[str], reason: str) -> str:
    """Return a message on where a rolling change stopped, which nodes are done, and how to resume."""
    position = order.index(name)
    done, rest = ", ".join(order[:position]), ", ".join(order[position + 1 :])
    place = "" if reason.startswith((f"{name}:", f"{name} ")) else f"{name}: "  # the cause may be on other nodes
    parts = [f"stopped at {place}{reason}"]
    if done:
        parts.append(f"done: {done}")
    if rest:
        parts.append(f"not begun: {rest}")
    return "; ".join(parts) + ". The others serve the site; correct this, then run the same again"


def normalize_reboot_option(option: str | bool) -> str:
    """Convert the ``reboot`` option to the value that the node program takes: always, never or needed."""
    if isinstance(option, str):
        return option
    return "always" if option else "never"


def find_nodes_offline_in_pacemaker(peers: Mapping[str, ClusterNodeState | None]) -> list[str]:
    """Return the nodes that are not online in Pacemaker, according to a node that has quorum.

    On such a node, Pacemaker is either not running or older than the version on the Designated Controller.
    """
    for status in _list_pacemaker_statuses(peers):
        if status.quorate:
            online = {member.name for member in status.nodes if member.online}
            return [name for name in peers if name not in online]
    return []
