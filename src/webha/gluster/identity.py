"""Decisions about a node's identity in the Gluster pool when a new machine takes an old one's name.

glusterd identifies peers by UUID, not by name. A new machine gets a new UUID, so the other nodes reject it
(glusterd-handshake.c, gd_validate_mgmt_hndsk_req: "has an entry in peerinfo, but uuid does not match").
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from webha.gluster.state import CHECK_GLUSTERD_HINT, GlusterNodeState, Volume
from webha.ground.verdict import Action, Verdict, refuse
from webha_node.system.hints import TaskHint

GlusterNodeStates = Mapping[str, GlusterNodeState | None]


@dataclass(frozen=True)
class IdentityVerdict(Verdict):
    """A verdict on whether a node adopts the identity of the machine that it replaces.

    For ``Action.ADOPT``, ``uuid`` is the UUID to adopt, ``operating`` is the pool's operating-version, and
    ``peers`` holds the (name, UUID) pairs of the other nodes.
    """

    uuid: str = ""
    operating: str = ""
    peers: tuple[tuple[str, str], ...] = ()


def find_volume(name: str, states: GlusterNodeStates) -> Volume | None:
    """Return the volume ``name`` as reported by the first node that knows it, or None."""
    return next((volume for state in states.values() if state is not None and (volume := state.get_volume(name))), None)


def find_brick_nodes(volume: str, states: GlusterNodeStates) -> tuple[str, ...]:
    """Return the nodes that have a brick of ``volume``; empty if no node knows the volume."""
    existing_volume = find_volume(volume, states)
    return existing_volume.brick_nodes if existing_volume is not None else ()


def find_nodes_to_add(volume: str, states: GlusterNodeStates) -> list[str]:
    """Return the nodes that have yet to join the pool in which ``volume`` exists."""
    known_states = {name: state for name, state in states.items() if state is not None}
    if not any(volume in state.known for state in known_states.values()):
        return []
    return [name for name, state in known_states.items() if state.replacing or volume not in state.known]


def find_only_copies(volume: str, states: GlusterNodeStates, *, is_changing_nodes: bool) -> list[str]:
    """Return the nodes with a filled brick if they are a minority while new bricks are filled; otherwise [].

    The new bricks then have quorum by themselves, and would serve a volume that lacks files.
    """
    brick_nodes = find_brick_nodes(volume, states)
    known_states = {name: state for name, state in states.items() if state is not None}
    filled = [
        name
        for name, state in known_states.items()
        if name in brick_nodes and state.brick == "used" and not state.replacing and not state.unfilled
    ]
    is_filling = is_changing_nodes or any(state.unfilled for state in known_states.values())
    return filled if is_filling and 2 * len(filled) <= len(brick_nodes) else []


def has_only_unfilled_bricks(volume: str, states: GlusterNodeStates) -> bool:
    """Return True if these nodes have bricks, and all of them were still being filled."""
    brick_states = [states[name] for name in find_brick_nodes(volume, states) if name in states]
    return bool(brick_states) and all(state is not None and state.unfilled for state in brick_states)


def plan_brick_moves(volume: Volume, names: Iterable[str], brick: str) -> dict[str, str]:
    """Map each brick whose node is not in ``names`` to the brick that replaces it.

    The replacement is "" if every remaining node already has a brick.
    """
    remaining_nodes = list(names)
    nodes_without_brick = [name for name in remaining_nodes if name not in volume.brick_nodes]
    lost_bricks = [old_brick for old_brick in volume.bricks if old_brick.rpartition(":")[0] not in remaining_nodes]
    return {
        old_brick: f"{name}:{brick}" if name else ""
        for old_brick, name in zip(lost_bricks, [*nodes_without_brick, *[""] * len(lost_bricks)], strict=False)
    }


def find_peer_uuids(name: str, states: GlusterNodeStates) -> frozenset[str]:
    """Return the UUIDs under which the other nodes know the node ``name``.

    The set is empty if their pools do not contain it or they do not answer.
    """
    pools = (state.pool or () for other, state in states.items() if other != name and state is not None)
    return frozenset(peer.uuid for pool in pools for peer in pool if name in peer.hostnames and peer.uuid)


def is_replacement_machine(name: str, states: GlusterNodeStates) -> bool:
    """Return True if the node is a new machine that uses the name of a pool member.

    Such a node has no volume yet. A node whose replacement was interrupted counts too.
    """
    state = states[name]
    if state is None:
        return False
    known_uuids = find_peer_uuids(name, states)
    return state.replacing or (bool(known_uuids) and state.uuid not in known_uuids and not state.known)


def describe_replacement_machines(states: GlusterNodeStates) -> list[str]:
    """Describe each new machine that uses a pool member's name, with the command that adds it."""
    return [
        f"{name} is a new machine in the place of a member of the cluster: '{TaskHint('replace', node=name).line}' "
        "adds it to the cluster"
        for name in states
        if is_replacement_machine(name, states)
    ]


def decide_uuid_adoption(name: str, states: GlusterNodeStates) -> IdentityVerdict:
    """Decide whether node ``name`` adopts the UUID under which the pool knows that name.

    The verdict is a refusal if the other nodes disagree or do not answer, or if the node belongs to another pool.
    """
    local_state = states[name]
    if local_state is None:
        return IdentityVerdict(Action.REFUSE, f"cannot read the state of glusterd on {name}: {CHECK_GLUSTERD_HINT}")
    # Ignore other new machines, which have neither a volume nor a pool.
    others = {other: state for other, state in states.items() if other != name and (state is None or state.known)}
    if unresponsive := [
        other for other, state in others.items() if state is None or state.pool is None or not state.uuid
    ]:
        return IdentityVerdict(
            Action.REFUSE,
            f"glusterd on {', '.join(unresponsive)} does not answer, so cannot tell which UUID the pool has for "
            f"{name}: {CHECK_GLUSTERD_HINT}",
        )
    known_uuids = find_peer_uuids(name, states)
    if not known_uuids or local_state.uuid in known_uuids:
        return IdentityVerdict(Action.NOTHING, f"the pool knows {name} as it is")
    if len(known_uuids) > 1:
        return IdentityVerdict(
            Action.REFUSE,
            f"the other nodes know {name} by different UUIDs ({', '.join(sorted(known_uuids))}): "
            "compare 'gluster pool list' on them",
        )
    if local_state.known or local_state.pool:
        return IdentityVerdict(
            Action.REFUSE,
            f"{name} belongs to another Gluster pool: remove it from that pool first (gluster peer detach)",
        )
    known_states = {other: state for other, state in others.items() if state is not None}
    uuid_by_peer = {other: str(state.uuid) for other, state in known_states.items()} | {
        other: uuid  # another new machine will adopt this UUID
        for other in states
        if other != name and other not in others
        for uuid in find_peer_uuids(other, known_states)
    }
    return IdentityVerdict(
        Action.ADOPT,
        f"{name} is a new machine",
        uuid=next(iter(known_uuids)),
        operating=next(iter(state.operating for state in known_states.values() if state.operating), ""),
        peers=tuple(uuid_by_peer.items()),
    )


def decide_brick_reset(name: str, volume: str, brick: str, states: GlusterNodeStates) -> Verdict:
    """Decide whether a node's brick must be reset and refilled from the other bricks.

    That is needed if the directory is not a brick yet, or if a run was interrupted before the brick was marked for
    healing.
    """
    local_state = states[name]
    if local_state is None:
        return refuse(f"cannot read the state of {brick} on {name}: check it with 'ls -la' on that node")
    existing_volume = find_volume(volume, states)
    if existing_volume is None:
        return refuse(f"there is no volume {volume}: run {TaskHint('gluster')}")
    if f"{name}:{brick}" not in existing_volume.bricks:
        return Verdict(Action.NOTHING, f"{name} mounts {volume} and has no brick of it")
    if local_state.brick == "foreign":
        return refuse(f"{name}: {brick} has files that belong to no Gluster volume: move them away first")
    if local_state.replacing or local_state.brick != "used":
        return Verdict(Action.FILL, f"{brick} on {name} is empty")
    return Verdict(Action.NOTHING, f"{brick} on {name} is a brick of {volume}")


def describe_pending_heals(
    heals_by_source: Mapping[str, Mapping[str, int] | None], excluded: Iterable[str]
) -> list[str]:
    """Describe the pending heals between nodes, ignoring the nodes in ``excluded``.

    ``heals_by_source`` maps each node to the number of files that it has pending for each other node, or to None if
    that is unknown.
    """
    excluded_nodes = set(excluded)
    included = {name: counts for name, counts in heals_by_source.items() if name not in excluded_nodes}
    problems = [
        f"{name}: cannot tell whether its brick has files that others lack: check 'gluster volume heal VOLUME info'"
        for name, counts in included.items()
        if counts is None
    ]
    return problems + [
        f"{target} lacks {count} files that {name} has: wait until they are healed (gluster volume heal info)"
        for name, counts in included.items()
        for target, count in sorted((counts or {}).items())
        if count and target not in excluded_nodes
    ]


def has_former_machines(states: Mapping[str, GlusterNodeState | None]) -> bool:
    """Return True if the pool knows a machine that is none of these, or one of these is taking another's place."""
    known_states = [state for state in states.values() if state is not None]
    peers = {peer.uuid for state in known_states for peer in state.pool or ()}
    return bool(peers - {state.uuid for state in known_states}) or any(state.replacing for state in known_states)
