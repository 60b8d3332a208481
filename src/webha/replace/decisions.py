"""Safety checks and a plan for nodes that join or leave a running cluster.

A change is allowed if the remaining nodes are healthy, no data would be lost, and the departing machines are switched
off.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass

from webha.cluster.corosync_conf import parse_nodelist
from webha.cluster.state import ClusterNodeState
from webha.galera.decisions import find_cluster_problems
from webha.galera.state import GaleraNodeState
from webha.gluster import identity
from webha.gluster.state import GlusterNodeState, Volume
from webha.ground.conversions import JsonSerializable
from webha.ground.problem import list_messages
from webha_node.system.crm_mon import CrmStatus
from webha_node.system.hints import TaskHint, format_limit_advice


@dataclass(frozen=True)
class Membership(JsonSerializable):
    """One node's view of its membership in the cluster. A part that it did not report is None."""

    galera: GaleraNodeState | None = None
    cluster: ClusterNodeState | None = None
    gluster: GlusterNodeState | None = None
    debts: Mapping[str, int] | None = None  # pending heals from this node's brick, by the node that needs them
    serves: bool = False  # whether the node's brick process is running
    answering: tuple[str, ...] = ()  # "IP MAC" for each machine that answers for a new node's address
    holds_vip: bool = False  # whether the node has the virtual IP

    @property
    def status(self) -> CrmStatus | None:
        """Pacemaker's status, or None if it did not answer."""
        return self.cluster.status if self.cluster else None

    @property
    def online_nodes(self) -> set[str]:
        """The names of the nodes that are online in Pacemaker."""
        return {node.name for node in self.status.nodes if node.online} if self.status else set()

    @property
    def ring_nodes(self) -> tuple[tuple[str, str], ...]:
        """The name and address of each node in the running Corosync's nodelist."""
        return parse_nodelist(self.cluster.running_configuration or "") if self.cluster else ()

    @property
    def is_running_alone(self) -> bool:
        return self.status is not None and self.status.is_running_alone


MembershipByNode = Mapping[str, Membership | None]
AddressByNode = Mapping[str, str]  # IP address by node name


def find_node_change_problems(
    new_nodes: Collection[str], nodes: AddressByNode, memberships: MembershipByNode, volume: str
) -> list[str]:
    """Return the reasons why nodes cannot join or leave the cluster now.

    ``nodes`` is the inventory and ``new_nodes`` names the joining nodes. Members that are not in the inventory are
    leaving.
    """
    unreadable = [node for node, membership in memberships.items() if not _is_readable(membership)]
    if unreadable:
        return [f"{node}: cannot read its state: run {TaskHint('status')}" for node in unreadable]
    reported = {node: membership for node, membership in memberships.items() if membership is not None}
    others = {node: membership for node, membership in reported.items() if node not in new_nodes}
    departing = find_departing_nodes(nodes, others)
    if not new_nodes and not departing:
        return []
    problems = []
    for name in new_nodes:
        problems += _find_old_machine_problems(name, nodes[name], reported[name], others)
    for name, address in departing:
        if current_name := _find_renamed_member(name, address, nodes, others):
            problems.append(_describe_renamed_member(current_name, nodes[current_name], name, address))
        elif name not in new_nodes:
            problems += _find_old_machine_problems(name, address, None, others)
    if identity.has_only_unfilled_bricks(volume, {node: view.gluster for node, view in others.items()}):
        return [
            "the only complete copy of the files was on a node that is gone: bring that node back, "
            "or restore a backup on freshly installed machines (docs/rebuild.md)"
        ]
    return problems + _find_remaining_node_problems(others, volume) + _find_majority_problems(nodes, others)


def _is_readable(membership: Membership | None) -> bool:
    return membership is not None and None not in (membership.galera, membership.cluster, membership.gluster)


def find_departing_nodes(nodes: AddressByNode, others: Mapping[str, Membership]) -> list[tuple[str, str]]:
    """Return the name and address of each node that is in Corosync but no longer in the inventory."""
    ring_nodes = {node for membership in others.values() for node in membership.ring_nodes}
    return sorted(ring_nodes - set(nodes.items()))


def _find_old_machine_problems(
    name: str, address: str, replacement: Membership | None, others: Mapping[str, Membership]
) -> list[str]:
    """Return a message if the old machine is still visible in Corosync, Galera, Gluster or by ARP.

    Two machines with the same name would keep displacing each other in the cluster.
    """
    evidence = _collect_signs_of_life(name, address, replacement, others)
    if not evidence:
        return []
    return [f"the old machine {name} is still on ({'; '.join(evidence)}): switch it off for good, then run this again"]


def find_absence_problems(absent: AddressByNode, memberships: MembershipByNode) -> list[str]:
    """Return the reasons why the nodes in ``memberships`` may not act without the ``absent`` ones.

    Each needs quorum in Corosync, Galera and Gluster, and none may still see an absent node, which would then serve
    visitors or take a lock without this run knowing.
    """
    present = {node: membership or Membership() for node, membership in memberships.items()}
    if len(present) <= len(absent) and not any(view.is_running_alone for view in present.values()):
        return [f"only {', '.join(present)} answered, which is not a majority: see docs/recovery.md"]
    problems = []
    for node, view in present.items():
        layers = _list_layers_without_quorum(view)
        problems += [f"{node}: {layer} has no quorum, or does not answer: run {TaskHint('status')}" for layer in layers]
    for name, address in absent.items():
        if evidence := _collect_signs_of_life(name, address, None, present):
            problems.append(
                f"this run does not reach {name}, but it is running ({'; '.join(evidence)}): check its address and "
                f"key in inventory.py{format_limit_advice()}, or wait a minute if it has only just failed"
            )
    return problems


def _list_layers_without_quorum(view: Membership) -> list[str]:
    layers = []
    if not (view.status and view.status.quorate):
        layers.append("Corosync")
    if not (view.galera and view.galera.is_primary):
        layers.append("Galera")
    if not (view.gluster and view.gluster.mounted and view.gluster.reachable):
        layers.append("Gluster")
    return layers


def _collect_signs_of_life(
    name: str, address: str, replacement: Membership | None, others: Mapping[str, Membership]
) -> list[str]:
    """Describe how the other nodes still see the machine ``name``, unless what they see is its ``replacement``."""
    if replacement is None:
        replacement = Membership()
    replacement_runs_corosync = replacement.cluster is not None and replacement.cluster.is_running
    replacement_runs_galera = replacement.galera is not None and replacement.galera.is_running
    replacement_runs_gluster = replacement.gluster is not None and replacement.gluster.glusterd == "active"
    evidence = []
    arp_replies = []
    for other, membership in others.items():
        if name in membership.online_nodes and not replacement_runs_corosync:
            evidence.append(f"{other} sees it in Corosync")
        if _is_in_galera_component(address, membership.galera) and not replacement_runs_galera:
            evidence.append(f"{other} sees it in Galera")
        if _is_connected_gluster_peer(name, membership.gluster) and not replacement_runs_gluster:
            evidence.append(f"{other} sees it in Gluster")
        arp_replies += [entry.partition(" ") for entry in membership.answering]
    macs = sorted({mac for queried_address, _, mac in arp_replies if queried_address == address})
    if len(macs) > 1:
        evidence.append(f"{' and '.join(macs)} both answer for {address}")
    return evidence


def _find_renamed_member(
    member_name: str, member_address: str, nodes: AddressByNode, others: Mapping[str, Membership]
) -> str | None:
    """Return the inventory's name for a running member whose name or address was changed there, or None."""
    for node, membership in others.items():
        address, ring_nodes = nodes[node], membership.ring_nodes
        is_same_machine = node == member_name or address == member_address
        if is_same_machine and (member_name, member_address) in ring_nodes and (node, address) not in ring_nodes:
            return node
    return None


def _describe_renamed_member(name: str, address: str, member_name: str, member_address: str) -> str:
    return (
        f"{name} ({address}) runs as {member_name} ({member_address}): a node keeps its name and address while it is "
        f"a member, so write {member_name} and {member_address} into inventory.py"
    )


def _is_in_galera_component(address: str, member: GaleraNodeState | None) -> bool:
    return member is not None and any(endpoint.partition(":")[0] == address for endpoint in member.component_addresses)


def _is_connected_gluster_peer(name: str, gluster_state: GlusterNodeState | None) -> bool:
    if gluster_state is None or not gluster_state.pool:
        return False
    return any(name in peer.hostnames and peer.connected for peer in gluster_state.pool)


def _find_remaining_node_problems(others: Mapping[str, Membership], volume: str) -> list[str]:
    """Return a message for each health problem of the remaining nodes.

    If one of them is unhealthy too, the change could destroy the last good copy of the data.
    """
    # A donor is skipped: it is busy with a state transfer that an earlier run started.
    members = {other: membership.galera for other, membership in others.items() if not _is_donor(membership.galera)}
    problems = list_messages(find_cluster_problems(members, sizes=False))
    brick_nodes = identity.find_brick_nodes(volume, {other: membership.gluster for other, membership in others.items()})
    for other, membership in others.items():
        if membership.status is None or not membership.status.quorate:
            problems.append(f"{other}: Pacemaker does not answer, or has no quorum")
        gluster_state = membership.gluster
        volume_state = gluster_state.get_volume(volume) if gluster_state is not None else None
        if volume_state is None or volume_state.status != "Started":
            volume_status = volume_state.status if volume_state else "not known"
            problems.append(f"{other}: the volume {volume} is {volume_status}, but must be started")
        elif other in brick_nodes and not membership.serves:
            problems.append(f"{other}: its brick does not run: gluster volume start {volume} force")
    problems += _find_heal_problems(others, brick_nodes)
    return [f"{line} (the other nodes must be healthy first)" for line in problems]


def _find_heal_problems(others: Mapping[str, Membership], brick_nodes: Collection[str]) -> list[str]:
    """Return the pending heals that must finish before nodes join or leave, and the nodes that cannot count theirs.

    Gluster heals only while it can lock every brick (afr-self-heal-data.c, __afr_selfheal_data). If a brick is lost,
    the remaining ones therefore catch up only once it is replaced. They keep their notes of what each one lacks.
    """
    pending_heals = {other: membership.debts for other, membership in others.items() if other in brick_nodes}
    lost_nodes = set(brick_nodes) - others.keys()
    if lost_nodes:
        pending_heals = {other: counts for other, counts in pending_heals.items() if counts is None}
    return identity.describe_pending_heals(pending_heals, lost_nodes)


def _find_majority_problems(nodes: AddressByNode, others: Mapping[str, Membership]) -> list[str]:
    """Return a message if the online members are not a majority of the inventory's nodes.

    Corosync counts new nodes towards quorum before they are online. A recovered node keeps its quorum alone.
    """
    online = {name for membership in others.values() for name in membership.online_nodes if name in nodes}
    if 2 * len(online) > len(nodes) or any(membership.is_running_alone for membership in others.values()):
        return []
    return [
        (
            f"{len(online)} members are no majority of the inventory's {len(nodes)} nodes, "
            "and the site would stop until the new nodes have joined: add fewer nodes at a time"
        )
    ]


def _is_donor(member: GaleraNodeState | None) -> bool:
    return (
        member is not None and member.is_primary and member.status.get("wsrep_local_state_comment") == "Donor/Desynced"
    )


def _describe_files_plan(
    name: str, state: GlusterNodeState | None, volume: Volume | None, new_brick_nodes: Collection[str]
) -> str:
    if volume is not None and name not in (*volume.brick_nodes, *new_brick_nodes):
        return f"it mounts the volume, whose copies stay on {', '.join(volume.brick_nodes)}"
    if state is not None and state.brick == "used" and not state.replacing:
        return "its brick belongs to the volume"
    return "the others fill its brick; the run waits until all are healed"


def describe_node_changes(
    new_nodes: Collection[str], nodes: AddressByNode, memberships: MembershipByNode, volume: str
) -> list[str]:
    """Return a few lines that tell the user what will happen to each joining and leaving node."""
    reported = {node: membership for node, membership in memberships.items() if membership is not None}
    others = {node: membership for node, membership in reported.items() if node not in new_nodes}
    gluster_states = {node: membership.gluster for node, membership in reported.items()}
    donors = [node for node, membership in others.items() if not membership.holds_vip]
    if not donors:
        donors = list(others)
    departing = find_departing_nodes(nodes, others)
    volume_state = identity.find_volume(volume, gluster_states)
    brick_nodes: Collection[str] = ()
    new_brick_nodes = []
    if volume_state is not None:
        brick_nodes = volume_state.brick_nodes
        brick_path = volume_state.bricks[0].rpartition(":")[2]
        brick_moves = identity.plan_brick_moves(volume_state, nodes, brick_path)
        new_brick_nodes = [brick.partition(":")[0] for brick in brick_moves.values()]
    lines = []
    for name in new_nodes:
        is_joining = identity.is_replacement_machine(name, gluster_states) or name not in brick_nodes
        verb = "takes" if is_joining else "has"
        member = reported[name].galera
        if member is not None and member.is_synced:
            database_plan = "it is a member"
        else:
            database_plan = f"it gets what it lacks from {donors[0]}"
        files_plan = _describe_files_plan(name, gluster_states[name], volume_state, new_brick_nodes)
        lines += [
            f"{name} ({nodes[name]}) {verb} its place in the cluster; {' and '.join(others)} keep serving.",
            f"  database: {database_plan}",
            f"  files:    {files_plan}",
        ]
    lines += [f"{name} ({address}) leaves the cluster." for name, address in departing]
    if departing or any(name in brick_nodes for name in new_nodes):
        lines.append("A machine that was a member has its keys: it must stay off.")
    return lines
