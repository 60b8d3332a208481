"""Decisions about cluster membership: ownership, the Corosync key, reloads and missing nodes."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from itertools import count

from webha.cluster.corosync_conf import (
    CLUSTER_WIDE_SETTINGS,
    DEBIAN_DEFAULT_CLUSTER_NAME,
    RELOADABLE_SETTINGS,
    parse_cluster_name,
    parse_dotted_keys,
    parse_nodelist,
    parse_nodes_by_id,
)
from webha.cluster.state import ClusterNodeState, ClusterNodeStates
from webha.ground.inventory import CHANGE_NODES_COMMAND, Node
from webha.ground.problem import DEPLOY_HINT, SHOW_RESOURCES, Problem, build_problem
from webha.ground.verdict import Action, Verdict, refuse
from webha.vip import manifest as vip
from webha_node.system.crm_mon import CrmStatus
from webha_node.system.hints import TaskHint


@dataclass(frozen=True)
class ClusterVerdict(Verdict):
    """A verdict with the node to copy the key from (``source``) and the changed settings."""

    source: str | None = None
    differing: tuple[str, ...] = ()


def find_placement_problems(
    status: CrmStatus, cloned_id: str, singleton_id: str, names: tuple[str, ...]
) -> list[Problem]:
    """Describe why the resources are not running where they should; return [] if they are.

    The clone ``cloned_id`` must be active on all nodes in ``names``, and ``singleton_id`` on exactly one node.
    """
    problems = []
    for resource_id in (singleton_id, cloned_id):
        if not status.get_instances(resource_id):
            text = f"{resource_id} is configured nowhere"
            problems.append(build_problem("resource-missing", text, TaskHint("vip")))
    if problems:
        return problems
    active_nodes, advice = sorted(status.get_active_nodes(singleton_id)), f"see {SHOW_RESOURCES}"
    if len(active_nodes) != 1:
        place = f"on {' and '.join(active_nodes)}" if active_nodes else "nowhere"
        text = f"{singleton_id} runs {place}, but must run on exactly one node"
        problems.append(build_problem("resource-missing", text, SHOW_RESOURCES, advice, active_nodes))
    missing = [name for name in names if name not in status.get_active_nodes(cloned_id)]
    if missing:
        text = f"{cloned_id} does not run on {', '.join(missing)}"
        problems.append(build_problem("resource-missing", text, SHOW_RESOURCES, advice, missing))
    for instance in status.get_instances(singleton_id) + status.get_instances(cloned_id):
        if instance.failed or instance.blocked:
            condition = "is blocked" if instance.blocked else "has failed"
            text = f"{instance.id} {condition} on {', '.join(instance.nodes) or 'a node'}"
            problems.append(build_problem("resource-failed", text, SHOW_RESOURCES, nodes=instance.nodes))
    return problems


def classify_existing_cluster(  # noqa: PLR0911  # one return per case
    peer: ClusterNodeState | None, desired_name: str, peers: ClusterNodeStates | None = None
) -> Verdict:
    """Decide whether a node's existing cluster is kept (managed), removed (Debian's) or refused.

    A cluster is managed if this project wrote its corosync.conf. If it is running or has a CIB, it must also be named
    ``desired_name``. The file may have been lost, through a manual edit or by accepting the package's version at dpkg's
    prompt. Other evidence counts then, including the state of all nodes in ``peers``, and the file is restored.

    A managed cluster that has meanwhile started as Debian's default cluster is stopped first. Its CIB is discarded only
    if another node runs the real cluster.
    """
    if peer is None:
        return refuse("cannot read the state of Corosync on this node: check systemctl status corosync")
    parsed_names = (parse_cluster_name(peer.configuration), parse_cluster_name(peer.running_configuration))
    names = {name for name in parsed_names if name}
    is_in_use = peer.is_running or peer.has_cib
    foreign = sorted(names - {desired_name, DEBIAN_DEFAULT_CLUSTER_NAME})
    if foreign and (is_in_use or not peer.has_managed_config):
        return refuse(
            f"this node belongs to the cluster {foreign[0]!r}, not to {desired_name!r}: "
            "remove it from that cluster first, or set cluster_name"
        )
    peers = peers or {}
    is_managed = _is_managed_cluster(peer, desired_name, peers)
    if not is_managed:
        problem = _describe_foreign_cluster(peer)
        if problem:
            return refuse(problem)
    if DEBIAN_DEFAULT_CLUSTER_NAME not in names or desired_name == DEBIAN_DEFAULT_CLUSTER_NAME or not is_in_use:
        is_conf_lost = is_managed and not peer.has_managed_config
        reason = _CONF_LOST_REASON if is_conf_lost else "no other cluster on this node"
        return Verdict(Action.NOTHING, reason)
    running_name = None
    if peer.is_running:
        running_name = parse_cluster_name(peer.running_configuration or peer.configuration)
    if is_managed and (running_name == desired_name or (peer.agent and not peer.is_running)):
        return Verdict(Action.NOTHING, _CONF_LOST_REASON)
    if peer.agent and is_managed and not _is_running_on_any_node(desired_name, peers):
        return Verdict(Action.STOP, "Debian's default one-node cluster runs here with pyinfra-webha's resources")
    return Verdict(Action.REMOVE, "Debian's default one-node cluster is on this node")


_CONF_LOST_REASON = "the managed cluster's corosync.conf was lost or changed, and is restored"


def _is_running_on_any_node(cluster_name: str, peers: ClusterNodeStates) -> bool:
    return any(peer is not None and peer.is_running_managed_cluster(cluster_name) for peer in peers.values())


def _is_managed_cluster(peer: ClusterNodeState, desired_name: str, peers: ClusterNodeStates) -> bool:
    """Return True if there is proof that this project created the cluster on the node.

    Proof is a managed corosync.conf (on disk or running), this project's resource agent in the CIB, or a key that
    matches the key of a node with a managed corosync.conf.
    """
    if peer.has_managed_config or peer.is_running_managed_cluster(desired_name) or peer.agent:
        return True
    managed_keys = []
    for other_peer in peers.values():
        if other_peer is None or not other_peer.has_managed_config:
            continue
        if parse_cluster_name(other_peer.configuration) == desired_name:
            managed_keys.append(other_peer.key)
    return peer.key is not None and peer.key in managed_keys


def _describe_foreign_cluster(peer: ClusterNodeState) -> str:
    """Describe why an unmanaged cluster on the node blocks the deploy.

    Return "" if the node has at most the Debian package's default cluster.
    """
    foreign = [resource_id for resource_id in peer.resources if resource_id not in vip.CIB_OBJECT_IDS]
    if foreign:
        return (
            f"this node has a cluster with resources that pyinfra-webha did not make ({', '.join(foreign)}): "
            "delete them there first"
        )
    if not peer.shipped and (peer.configuration or peer.is_running):
        return (
            "this node has a corosync.conf that neither pyinfra-webha nor Debian's package wrote: "
            "stop that cluster and move the file away first"
        )
    if peer.resources:
        return (
            "this node has a cluster that uses pyinfra-webha's resource names, but was not created by it: "
            "remove that cluster first"
        )
    return ""


def decide_key_source(peers: ClusterNodeStates) -> ClusterVerdict:
    """Decide whether to copy an existing Corosync key or generate one; refuse if the keys differ."""
    unknown = sorted(name for name, peer in peers.items() if peer is None)
    if unknown:
        return ClusterVerdict(
            Action.REFUSE,
            f"cannot tell whether {', '.join(unknown)} has a Corosync key, so none is generated: "
            "check that the node is reachable, then run this again",
        )
    key_by_node = {name: peer.key for name, peer in peers.items() if peer is not None and peer.key}
    if len(set(key_by_node.values())) > 1:
        return ClusterVerdict(
            Action.REFUSE,
            (
                f"{', '.join(sorted(key_by_node))} have different Corosync keys: on the node with the wrong one, "
                "stop Corosync and remove /etc/corosync/authkey, then run this again"
            ),
        )
    if key_by_node:
        return ClusterVerdict(Action.CARRY, f"all nodes use the key of {min(key_by_node)}", source=min(key_by_node))
    return ClusterVerdict(Action.MAKE, "no node has a key")


def decide_config_activation(peer: ClusterNodeState | None) -> ClusterVerdict:  # noqa: PLR0911  # one return per case
    """Decide how to activate corosync.conf: ``nothing``, ``start``, ``reload`` or ``restart``."""
    if peer is None:
        return ClusterVerdict(
            Action.REFUSE, "cannot read the state of Corosync on this node: check systemctl status corosync"
        )
    if not peer.is_running:
        return ClusterVerdict(Action.START, "corosync is not running")
    if peer.running_configuration is None:
        return ClusterVerdict(
            Action.RESTART, f"cannot tell which configuration Corosync was started with: run {TaskHint('cluster')}"
        )
    if peer.running_key != peer.key:
        return ClusterVerdict(Action.RESTART, "corosync was started with another key", differing=("authkey",))
    differing = _find_changed_settings(peer.running_configuration, peer.configuration or "")
    if not differing:
        return ClusterVerdict(Action.NOTHING, "corosync runs the configuration on disk")
    if any(map(_needs_full_cluster_stop, differing)):
        return ClusterVerdict(Action.REFUSE, _describe_full_stop_required(differing), differing=differing)
    reloadable = all(name.startswith(RELOADABLE_SETTINGS) for name in differing)
    action = Action.RELOAD if reloadable else Action.RESTART
    return ClusterVerdict(action, f"{', '.join(differing)} changed", differing=differing)


def _find_changed_settings(before: str, after: str) -> tuple[str, ...]:
    old_settings, new_settings = parse_dotted_keys(before), parse_dotted_keys(after)
    names = sorted(old_settings.keys() | new_settings.keys())
    return tuple(name for name in names if old_settings.get(name) != new_settings.get(name))


def _needs_full_cluster_stop(setting: str) -> bool:
    return setting.startswith(CLUSTER_WIDE_SETTINGS) and not setting.startswith(RELOADABLE_SETTINGS)


def _describe_full_stop_required(differing: Iterable[str]) -> str:
    return (
        f"{', '.join(differing)} changed: nodes with different values do not see each other, "
        "so this cannot be done node by node. Stop Pacemaker and Corosync on all nodes, then run this again"
    )


def _select_managed_nodes(peers: ClusterNodeStates) -> list[ClusterNodeState]:
    readable_peers = [peer for peer in peers.values() if peer is not None]
    return [peer for peer in readable_peers if peer.is_running_managed_config or peer.has_managed_config]


def assign_node_ids(peers: ClusterNodeStates, nodes: Iterable[Node]) -> dict[int, Node]:
    """Assign a Corosync node id to each of ``nodes``, and return them keyed and sorted by id.

    A node keeps its id as long as it keeps its address. A new node gets the lowest id that the running cluster does not
    use, because Corosync cannot change the address of an id while it runs.
    """
    nodes_by_id: dict[int, tuple[str, str]] = {}
    for peer in _select_managed_nodes(peers):
        configuration = peer.running_configuration if peer.is_running_managed_config else peer.configuration
        nodes_by_id.update(parse_nodes_by_id(configuration or ""))
    id_by_node = {node: node_id for node_id, node in nodes_by_id.items()}
    free_ids = (node_id for node_id in count(1) if node_id not in nodes_by_id)
    assignments = []
    for node in nodes:
        node_id = id_by_node.get((node.name, node.address))
        if not node_id:
            node_id = next(free_ids)
        assignments.append((node_id, node))
    return dict(sorted(assignments))


def find_inventory_mismatches(peers: Mapping[str, ClusterNodeState | None], nodes: Iterable[Node]) -> list[str]:
    """Describe where the running cluster's node names and addresses differ from the inventory."""
    inventory_nodes = tuple((node.name, node.address) for node in nodes)
    problems = []
    names_by_nodelist: dict[tuple[tuple[str, str], ...], list[str]] = {}
    for name, peer in peers.items():
        if peer is None:
            problems.append(
                f"{name}: cannot tell whether a cluster runs there, and of which nodes: check systemctl status corosync"
            )
        elif peer.is_running_managed_config and peer.running_configuration:
            names_by_nodelist.setdefault(parse_nodelist(peer.running_configuration), []).append(name)
    for running_nodes, names in names_by_nodelist.items():
        if running_nodes and set(running_nodes) != set(inventory_nodes):
            problems.append(
                f"the running cluster on {', '.join(names)} consists of {_format_nodes(running_nodes)}, "
                f"but the inventory has {_format_nodes(inventory_nodes)}: "
                f"correct inventory.py, or run '{CHANGE_NODES_COMMAND.line}': "
                "it adds new machines, and removes unlisted ones that are switched off"
            )
    return problems


def _format_nodes(nodes: Iterable[tuple[str, str]]) -> str:
    return ", ".join(f"{name} ({address})" for name, address in nodes)


def find_changes_needing_full_stop(peers: Mapping[str, ClusterNodeState | None], desired_conf: str) -> list[str]:
    """Describe the changes in ``desired_conf`` that cannot be applied one node at a time."""
    problems = []
    for name, peer in peers.items():
        if peer is not None and peer.is_running_managed_config and peer.running_configuration:
            changed = _find_changed_settings(peer.running_configuration, desired_conf)
            differing = [setting for setting in changed if _needs_full_cluster_stop(setting)]
            if differing:
                problems.append(f"{name}: {_describe_full_stop_required(differing)}")
    return problems


def find_departed_nodes(peer: ClusterNodeState | None, names: Iterable[str]) -> list[str]:
    """Return the offline nodes that Pacemaker still lists although Corosync no longer has them.

    A node is returned by name, or by node id if a current node in ``names`` now has its name.
    """
    if peer is None or peer.status is None or not peer.running_configuration:
        return []
    corosync_ids = {str(node_id) for node_id in parse_nodes_by_id(peer.running_configuration)}
    departed = []
    for node in peer.status.nodes:
        if node.id in corosync_ids or node.online:
            continue
        identifier = node.id if node.name in names else node.name
        departed.append(identifier)
    return departed


def describe_unknown_nodes(status: CrmStatus | None, names: tuple[str, ...]) -> list[str]:
    crm_nodes = status.nodes if status is not None else ()
    return [f"{node.name} is not in the inventory" for node in crm_nodes if node.name not in names]


def find_membership_problems(status: CrmStatus | None, names: tuple[str, ...]) -> list[Problem]:
    """Describe why the nodes in ``names`` do not form one quorate cluster without other members."""
    if status is None:
        return [build_problem("pacemaker", "Pacemaker does not answer", DEPLOY_HINT, "")]
    online = {node.name for node in status.nodes if node.online}
    offline = [name for name in names if name not in online]
    problems = [build_problem("node-away", f"{name} is not online", DEPLOY_HINT, "", [name]) for name in offline]
    unlisted_messages = describe_unknown_nodes(status, names)
    problems += [build_problem("node-unlisted", text, SHOW_RESOURCES, "") for text in unlisted_messages]
    if not status.quorate:
        problems.append(build_problem("no-quorum", "no quorum", DEPLOY_HINT, ""))
    if status.is_running_alone:
        text, command = "one node runs alone after a recovery, so there is no redundancy", TaskHint("nodes")
        problems.append(build_problem("recovery-unfinished", text, command, f"run {command} with new machines"))
    if status.dc is None:
        problems.append(build_problem("pacemaker", "Pacemaker has no coordinator (DC) yet", DEPLOY_HINT, ""))
    return problems


def find_foreign_cluster_problems(peers: Mapping[str, ClusterNodeState | None], desired_name: str) -> list[str]:
    """Describe each node that belongs to a foreign Corosync cluster or cannot be queried."""
    verdicts = {name: classify_existing_cluster(peer, desired_name, peers) for name, peer in peers.items()}
    return [f"{name}: {verdict.reason}" for name, verdict in verdicts.items() if verdict.action == Action.REFUSE]
