"""Detection of a split brain, in which Galera has more than one primary component.

A second component results from running galera_new_cluster by hand while other nodes are up. Both components then accept
writes.
"""

from webha.galera.datadir import DATADIR
from webha.galera.state import GaleraNodeState, GaleraNodeStates


def describe_split_brain(members: GaleraNodeStates) -> str:
    """Describe a split into several primary components and how to repair it; return "" if not split."""
    components = sorted(
        _group_by_component(members), key=lambda component: (-_get_component_size(component), sorted(component))
    )
    if len(components) < 2:  # noqa: PLR2004  # two components are a split
        return ""
    listing = " and ".join(
        f"{', '.join(component)} ({(size := _get_component_size(component))} node{'s' * (size != 1)})"
        for component in components
    )
    has_largest = _get_component_size(components[0]) > _get_component_size(components[1])
    others = sorted(name for component in components[1:] for name in component)
    side = f"On {', '.join(others)}, the smaller side," if has_largest else "Decide whose data to keep; on the others,"
    return (
        f"{len(components)} primary components: {listing}. Each accepts writes that the others never get. {side} one "
        f"node at a time: 'systemctl stop mariadb; rm {DATADIR}/grastate.dat; systemctl start mariadb'. "
        "It takes a full copy, and what was written only there since the split is lost (dump it first if you need it)"
    )


def _group_by_component(members: GaleraNodeStates) -> list[dict[str, GaleraNodeState]]:
    """Group the primary nodes by the component that they may share."""
    components: list[dict[str, GaleraNodeState]] = []
    for name, member in sorted(members.items()):
        if member is None or not member.is_primary:
            continue
        overlapping = [
            component
            for component in components
            if any(_can_share_component(member, other) for other in component.values())
        ]
        merged = {node_name: node_state for component in overlapping for node_name, node_state in component.items()} | {
            name: member
        }
        components = [*(component for component in components if component not in overlapping), merged]
    return components


def _can_share_component(first: GaleraNodeState, second: GaleraNodeState) -> bool:
    """Return True if two nodes may be in the same primary component.

    They are not if their cluster UUIDs differ, or if their membership views have no node in common. A node that joins
    or leaves between the two queries changes the cluster sizes, but not this result.
    """
    if first.uuid != second.uuid:
        return False
    return not (first.component_addresses and second.component_addresses) or bool(
        first.component_addresses & second.component_addresses
    )


def _get_component_size(component: dict[str, GaleraNodeState]) -> int:
    return max(member.cluster_size for member in component.values())
