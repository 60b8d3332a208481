"""Detection of manual changes that keep Pacemaker from managing this project's resources.

Each message includes the command that undoes the change.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping

from webha.cluster.state import ClusterNodeState
from webha.ground.problem import (
    Problem,
    build_problem,
    list_messages,
)
from webha_node.failover.ready import SCORE_PER_SERVICE
from webha_node.system import behind
from webha_node.system.crm_mon import INFINITY, CrmStatus, Placement
from webha_node.system.hints import TaskHint


def _build_override(
    text: str, command: TaskHint | str, advice: str | None = None, nodes: Iterable[str] = ()
) -> Problem:
    return build_problem("resource-override", text, command, advice, nodes)


def describe_overrides(peer: ClusterNodeState, resource_ids: Collection[str]) -> list[Problem]:
    """Describe the manual changes that keep Pacemaker from managing ``resource_ids``.

    Each message includes the command that undoes the change.
    """
    constraints = [problem for problem, _ in _find_overriding_constraints(peer, resource_ids)]
    return [*_find_disabled_objects(peer, resource_ids), *constraints]


def describe_blocking_overrides(peer: ClusterNodeState, cloned_id: str, singleton_id: str) -> list[str]:
    """Describe the manual changes that keep the two resources from running where they must.

    The clone ``cloned_id`` must run on every node, and ``singleton_id`` on any one node. A move does not block either,
    because another node takes over when the target is down. Neither does a ban of ``singleton_id`` from one node.
    """
    resource_ids = (cloned_id, f"{cloned_id}-clone", singleton_id)
    bans = (
        problem
        for problem, placement in _find_overriding_constraints(peer, resource_ids)
        if placement.ban and placement.resource != singleton_id
    )
    return list_messages([*_find_disabled_objects(peer, resource_ids), *bans])


def _find_disabled_objects(peer: ClusterNodeState, resource_ids: Collection[str]) -> Iterator[Problem]:
    """Yield what is disabled or lacks its ticket: the whole cluster, a node or a resource."""
    if peer.status is None:
        return
    yield from _find_cluster_overrides(peer.status)
    yield from _find_node_overrides(peer.status, peer.notes)
    yield from _find_resource_overrides(peer.status, resource_ids)
    for constraint in peer.tickets:
        if constraint.resource in resource_ids and constraint.ticket not in peer.status.granted:
            text = f"{constraint.resource} needs the ticket {constraint.ticket}, which is not granted ({constraint.id})"
            command = f"crm_ticket --ticket {constraint.ticket} --grant --force"
            yield _build_override(text, command, f"{command}, or crm configure delete {constraint.id}")


def _find_cluster_overrides(status: CrmStatus) -> Iterator[Problem]:
    if status.maintenance:
        text = "maintenance-mode is on, so failed resources are neither restarted nor moved"
        yield build_problem("maintenance", text, "crm configure property maintenance-mode=false")
    if status.stopped:
        yield _build_override("stop-all-resources is on", "crm configure property stop-all-resources=false")
    if status.asymmetric:
        text = "symmetric-cluster is off, so resources run only where a constraint allows it"
        yield _build_override(text, "crm configure property symmetric-cluster=true")


def _find_node_overrides(status: CrmStatus, notes: Mapping[str, str]) -> Iterator[Problem]:
    for node in status.nodes:
        name = node.name
        if node.standby and name not in notes:
            yield _build_override(f"{name} is in standby", TaskHint("back", node=name), nodes=[name])
        if node.maintenance:
            yield _build_override(f"{name} is in maintenance", f"crm node ready {name}", nodes=[name])
    for name, since in sorted(notes.items()):
        text, command = f"{name} is out of service for planned work since {since}", TaskHint("back", node=name)
        yield _build_override(text, command, f"{command} brings it back", [name])


def _find_resource_overrides(status: CrmStatus, resource_ids: Collection[str]) -> Iterator[Problem]:
    nodes_in_maintenance = {node.name for node in status.nodes if node.maintenance}
    for resource_id in sorted({resource.id.partition(":")[0] for resource in status.resources} & set(resource_ids)):
        instances = status.get_instances(resource_id)
        if any(instance.stopped for instance in instances):
            text = f"{resource_id} was stopped by an administrator"
            yield _build_override(text, f"crm resource start {resource_id}")
        if not status.maintenance and any(
            not instance.managed and not set(instance.nodes) & nodes_in_maintenance for instance in instances
        ):
            text = f"{resource_id} is unmanaged, so Pacemaker neither moves nor restarts it"
            yield _build_override(text, f"crm resource manage {resource_id}")


def _find_overriding_constraints(
    peer: ClusterNodeState, resource_ids: Collection[str]
) -> Iterator[tuple[Problem, Placement]]:
    """Yield a (problem, constraint) pair for each location constraint that overrides readiness.

    Constraints left by ``crm_resource --move`` or ``--ban`` always count. Of the hand-written ones, two kinds count: a
    preference for a single-instance resource whose score outweighs the readiness score, and a ban of a resource that
    must run on every node. Any other constraint is outweighed by readiness or is compatible with it.
    """
    status = peer.status
    if status is None:
        return
    cloned_ids = {
        resource_id for resource_id in resource_ids if len(status.get_instances(resource_id.removesuffix("-clone"))) > 1
    }
    for placement in (*peer.preferences, *status.bans):
        resource, node = placement.resource, placement.node
        if resource not in resource_ids or behind.parse_ban(placement.id):
            continue
        verb = "must not run" if placement.ban else "must run"
        text = f"{resource} {verb} on {node} ({placement.id}), whether that node is ready or not"
        delete = f"crm configure delete {placement.id}"
        if placement.id.startswith("cli-"):
            if node:
                yield _build_override(text, f"crm resource clear {resource}", nodes=[node]), placement
        elif resource in cloned_ids:
            if placement in status.bans and placement.score <= -INFINITY:
                yield _build_override(text, delete, nodes=[node]), placement
        elif placement.score >= SCORE_PER_SERVICE:
            score = "INFINITY" if placement.score == INFINITY else placement.score
            text = f"{resource} prefers {node} by {score} ({placement.id}), which outweighs whether a node is ready"
            advice = f"{delete}, or a score below {SCORE_PER_SERVICE}"
            yield _build_override(text, delete, advice, [node]), placement
