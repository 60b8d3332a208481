"""Detection of manual changes that keep Pacemaker from managing this project's resources.

Each message includes the command that undoes the change.
"""

from collections.abc import Collection

from webha.cluster.state import ClusterNodeState
from webha_node.failover.ready import SCORE_PER_SERVICE
from webha_node.system.crm_mon import INFINITY, Placement
from webha_node.system.hints import TaskHint


def describe_overrides(peer: ClusterNodeState, resource_ids: Collection[str]) -> list[str]:
    """Describe the manual changes that keep Pacemaker from managing ``resource_ids``.

    Each message includes the command that undoes the change.
    """
    return [
        *_describe_disabled_objects(peer, resource_ids),
        *(message for message, _ in _find_overriding_constraints(peer, resource_ids)),
    ]


def describe_blocking_overrides(peer: ClusterNodeState, cloned_id: str, singleton_id: str) -> list[str]:
    """Describe the manual changes that keep the two resources from running where they must.

    The clone ``cloned_id`` must run on every node, and ``singleton_id`` on any one node. A move does not block either,
    because another node takes over when the target is down. Neither does a ban of ``singleton_id`` from one node.
    """
    resource_ids = (cloned_id, f"{cloned_id}-clone", singleton_id)
    bans = (
        message
        for message, placement in _find_overriding_constraints(peer, resource_ids)
        if placement.ban and placement.resource != singleton_id
    )
    return [*_describe_disabled_objects(peer, resource_ids), *bans]


def _describe_disabled_objects(peer: ClusterNodeState, resource_ids: Collection[str]) -> list[str]:
    """Describe what is disabled or lacks its ticket: the whole cluster, a node or a resource."""
    status = peer.status
    if status is None:
        return []
    problems = []
    if status.maintenance:
        problems.append(
            "maintenance-mode is on, so failed resources are neither restarted nor moved: "
            "crm configure property maintenance-mode=false"
        )
    if status.stopped:
        problems.append("stop-all-resources is on: crm configure property stop-all-resources=false")
    if status.asymmetric:
        problems.append(
            "symmetric-cluster is off, so resources run only where a constraint allows it: "
            "crm configure property symmetric-cluster=true"
        )
    problems += [
        f"{node.name} is in standby: crm node online {node.name}"
        for node in status.nodes
        if node.standby and node.name not in peer.notes
    ]
    problems += [
        f"{name} is out of service for planned work since {since}: {TaskHint('back', node=name)} brings it back"
        for name, since in sorted(peer.notes.items())
    ]
    nodes_in_maintenance = {node.name for node in status.nodes if node.maintenance}
    problems += [f"{name} is in maintenance: crm node ready {name}" for name in sorted(nodes_in_maintenance)]
    for resource_id in sorted({resource.id.partition(":")[0] for resource in status.resources} & set(resource_ids)):
        instances = status.get_instances(resource_id)
        if any(instance.stopped for instance in instances):
            problems.append(f"{resource_id} was stopped by an administrator: crm resource start {resource_id}")
        if not status.maintenance and any(
            not instance.managed and not set(instance.nodes) & nodes_in_maintenance for instance in instances
        ):
            problems.append(
                f"{resource_id} is unmanaged, so Pacemaker neither moves nor restarts it: "
                f"crm resource manage {resource_id}"
            )
    problems += [
        f"{constraint.resource} needs the ticket {constraint.ticket}, which is not granted ({constraint.id}): "
        f"crm_ticket --ticket {constraint.ticket} --grant --force, or crm configure delete {constraint.id}"
        for constraint in peer.tickets
        if constraint.resource in resource_ids and constraint.ticket not in status.granted
    ]
    return problems


def _find_overriding_constraints(peer: ClusterNodeState, resource_ids: Collection[str]) -> list[tuple[str, Placement]]:
    """Return a (message, constraint) pair for each location constraint that overrides readiness.

    Constraints left by ``crm_resource --move`` or ``--ban`` always count. Of the hand-written ones, two kinds count: a
    preference for a single-instance resource whose score outweighs the readiness score, and a ban of a resource that
    must run on every node. Any other constraint is outweighed by readiness or is compatible with it.
    """
    status = peer.status
    if status is None:
        return []
    overrides = [
        (
            (
                f"{placement.resource} must {'not ' if placement.ban else ''}run on {placement.node} ({placement.id}), "
                f"whether that node is ready or not: crm resource clear {placement.resource}"
            ),
            placement,
        )
        for placement in (*peer.preferences, *status.bans)
        if placement.id.startswith("cli-") and placement.resource in resource_ids and placement.node
    ]
    cloned_ids = {
        resource_id for resource_id in resource_ids if len(status.get_instances(resource_id.removesuffix("-clone"))) > 1
    }
    overrides += [
        (
            (
                f"{placement.resource} prefers {placement.node} by "
                f"{'INFINITY' if placement.score == INFINITY else placement.score} ({placement.id}), which outweighs "
                f"whether a node is ready: crm configure delete {placement.id}, or a score below {SCORE_PER_SERVICE}"
            ),
            placement,
        )
        for placement in peer.preferences
        if not placement.id.startswith("cli-")
        and placement.resource in {*resource_ids} - cloned_ids
        and placement.score >= SCORE_PER_SERVICE
    ]
    overrides += [
        (
            (
                f"{placement.resource} must not run on {placement.node} ({placement.id}), "
                f"whether that node is ready or not: crm configure delete {placement.id}"
            ),
            placement,
        )
        for placement in status.bans
        if not placement.id.startswith("cli-") and placement.resource in cloned_ids and placement.score <= -INFINITY
    ]
    return overrides
