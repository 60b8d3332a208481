"""Decisions about the Gluster pool and volume: peers to probe, volume creation and options."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from webha.gluster.identity import find_volume
from webha.gluster.state import CHECK_GLUSTERD_HINT, GlusterNodeState, PoolMember, Volume
from webha.ground.inventory import CHANGE_NODES_COMMAND, MIN_CLUSTER_NODES
from webha.ground.problem import Problem, build_problem
from webha.ground.verdict import Action, Verdict, refuse
from webha_node.system.hints import TaskHint


@dataclass(frozen=True)
class PoolVerdict(Verdict):
    """A verdict with the names of the nodes that it applies to."""

    names: tuple[str, ...] = ()


def decide_peer_probes(
    local_name: str, names: tuple[str, ...], aliases: Mapping[str, tuple[str, ...]], pool: tuple[PoolMember, ...] | None
) -> PoolVerdict:
    """Decide which peers ``local_name`` must probe; refuse if the pool has a foreign member.

    ``aliases`` gives each node's other names (address, FQDN). A node that the pool knows only by its address is probed
    again by name, as the how-to does from a second node, so that bricks and peers use the same names.
    """
    if pool is None:
        return PoolVerdict(
            Action.REFUSE,
            f"glusterd does not answer on {local_name}, so its pool cannot be read: {CHECK_GLUSTERD_HINT}",
        )
    if foreign_peers := find_foreign_peers(names, aliases, pool):
        return PoolVerdict(
            Action.REFUSE,
            (
                f"the pool of {local_name} has {', '.join(foreign_peers)}, which is not in the inventory: 'gluster "
                "peer detach' it, or remove this node from its old pool first; "
                f"'{CHANGE_NODES_COMMAND.line}' removes nodes that are powered off"
            ),
        )
    known_hostnames = {hostname for peer in pool for hostname in peer.hostnames}
    missing = tuple(name for name in names if name != local_name and name not in known_hostnames)
    if missing:
        return PoolVerdict(Action.PROBE, f"{', '.join(missing)} not in the pool of {local_name} by name", missing)
    return PoolVerdict(Action.NOTHING, f"{local_name} knows all nodes by name")


def find_foreign_peers(
    names: Iterable[str], aliases: Mapping[str, tuple[str, ...]], pool: Iterable[PoolMember]
) -> list[str]:
    """Return the host names of the pool members that match none of ``names`` or their aliases."""
    inventory_hostnames = set()
    for name in names:
        inventory_hostnames.add(name)
        inventory_hostnames.update(aliases.get(name, ()))
    return [peer.hostnames[0] for peer in pool if inventory_hostnames.isdisjoint(peer.hostnames)]


def decide_volume_creation(  # noqa: PLR0911  # one return per case
    name: str, bricks: tuple[str, ...], states: Mapping[str, GlusterNodeState | None]
) -> Verdict:
    """Decide whether to create the volume, start it, or do nothing.

    The verdict is a refusal if a volume of that name has other bricks, or if a brick directory contains foreign files.
    """
    for node, state in sorted(states.items()):
        if state is None or state.volumes is None:
            return refuse(
                f"glusterd on {node} does not answer, so cannot tell whether the volume {name} exists: "
                f"{CHECK_GLUSTERD_HINT}"
            )
    known_states = {node: state for node, state in states.items() if state is not None}
    volume = find_volume(name, known_states)
    if volume is not None:
        if not _has_expected_bricks(volume, bricks):
            return refuse(_describe_brick_mismatch(volume, bricks))
        if volume.status != "Started":
            return Verdict(Action.START, f"volume {name} is {volume.status}")
        return Verdict(Action.NOTHING, f"volume {name} is started")
    foreign = sorted(node for node, state in known_states.items() if state.brick == "foreign")
    if foreign:
        return refuse(
            f"the brick directory on {', '.join(foreign)} has files that belong to no volume: move them away first"
        )
    used = tuple(sorted(node for node, state in known_states.items() if state.brick == "used"))
    if used:
        return refuse(
            f"the brick directory on {', '.join(used)} belonged to a volume that no longer exists, "
            "and may have the last copy of its files: save them, then move the directory away"
        )
    return Verdict(Action.CREATE, f"there is no volume {name}")


def _has_expected_bricks(volume: Volume, desired_bricks: Collection[str]) -> bool:
    """Return True if the volume is a full replica set whose bricks are all in ``desired_bricks``.

    A subset is enough, because a node that was added to the cluster later only mounts the volume and has no brick.
    """
    return set(volume.bricks) <= set(desired_bricks) and MIN_CLUSTER_NODES <= len(volume.bricks) == volume.replica


def _describe_brick_mismatch(volume: Volume, desired_bricks: Collection[str]) -> str:
    return (
        f"volume {volume.name} exists with other bricks ({', '.join(volume.bricks)}, replica {volume.replica}), "
        f"but the inventory and gluster_brick give {', '.join(sorted(desired_bricks))}: change them back"
    )


def find_differing_options(volume: Volume, options: Mapping[str, str]) -> dict[str, str]:
    """Return the entries of ``options`` that are unset or have a different value on the volume."""
    return {name: value for name, value in options.items() if volume.options.get(name) != value}


def describe_unsafe_options(volume: Volume, options: Mapping[str, str]) -> list[Problem]:
    """Describe the split-brain (quorum) options whose value on the volume differs from ``options``."""
    quorum_names = ("cluster.quorum-type", "cluster.server-quorum-type")
    quorum_options = {name: options[name] for name in quorum_names if name in options}
    step, problems = TaskHint("gluster"), []
    for name, value in find_differing_options(volume, quorum_options).items():
        current = volume.options.get(name, "not set")
        text = f"{name} of {volume.name} is {current}, but the settings say {value} (whether a minority may write)"
        problems.append(build_problem("settings-differ", text, step, f"run {step}, or correct the setting"))
    return problems


def describe_foreign_data(
    states: Mapping[str, GlusterNodeState | None], volume: str, brick: str, root: str, names: Collection[str] = ()
) -> list[str]:
    """Describe each node whose brick directory or docroot contains data from outside the volume.

    If the node ``names`` are given, also report an existing volume that consists of other bricks.
    """
    existing_volume = find_volume(volume, states)
    desired_bricks = {f"{name}:{brick}" for name in names}
    if existing_volume is not None and desired_bricks and not _has_expected_bricks(existing_volume, desired_bricks):
        return [_describe_brick_mismatch(existing_volume, desired_bricks)]
    problems = []
    managed_ids = collect_volume_ids(states.values(), volume)
    for name, state in states.items():
        if state is None:
            problems.append(f"{name}: cannot read {brick} and {root}: check them with 'ls -la' on that node")
            continue
        if state.brick == "foreign":
            if state.brick_holds:
                detail = f"has files of no volume ({', '.join(state.brick_holds)})"
            else:
                detail = "is not a directory"
            problems.append(f"{name}: {brick} {detail}: move it away, or set gluster_brick to another directory")
        elif state.brick == "used" and state.brick_id not in managed_ids:
            problems.append(
                f"{name}: {brick} belonged to a volume that no longer exists (id {state.brick_id}), "
                "and may have the last copy of its files: save them, then move the directory away"
            )
        if state.mounted is not None and state.source != f"localhost:/{volume}":
            problems.append(
                f"{name}: {state.source} is mounted at {root} instead of the volume {volume}: "
                "unmount it and remove it from fstab first"
            )
        if state.under:
            problems.append(
                f"{name}: {root} has files that exist on this node only ({', '.join(state.under)}): move them away, "
                "the volume is mounted over them"
            )
    return problems


def describe_unmanaged_storage(
    name: str,
    state: GlusterNodeState | None,
    managed_ids: Collection[str],
    *,
    volume: str,
    brick: str,
    has_release_marker: bool,
) -> list[str]:
    """Describe the volumes and brick contents on a node that this project did not provably create.

    ``managed_ids`` are the ids of the managed volume. ``has_release_marker`` is true if a release deployed by this
    project is on the volume.
    """
    if state is None:
        return [f"{name}: cannot read {brick}: check it with 'ls -la' on that node"]
    problems = []
    other_volumes = sorted(set(state.known) - {volume})
    if other_volumes:
        problems.append(f"{name}: glusterd also has the volume {', '.join(other_volumes)}: stop and delete it first")
    if state.brick == "foreign":
        detail = ", ".join(state.brick_holds) or "it is not a directory"
        problems.append(
            f"{name}: {brick} is not a brick of {volume} ({detail}): set gluster_brick to the one that is, "
            "or move it away"
        )
    elif state.brick == "used" and state.brick_id not in managed_ids:
        problems.append(
            f"{name}: {brick} belongs to another volume than {volume} (id {state.brick_id}): "
            "save its files and move it away"
        )
    elif (
        state.brick == "used"
        and state.brick_holds
        and not (has_release_marker or state.brick_site & {"release", "unpack"})
    ):
        problems.append(
            f"{name}: the volume {volume} has files that pyinfra-webha did not put there "
            f"({', '.join(state.brick_holds)}): move them away first"
        )
    elif "own-settings" in state.brick_site:
        problems.append(
            f"{name}: the site on {brick} has a settings.php of its own, which pyinfra-webha did not write: save the "
            f"site ({TaskHint('export_site', to='FOLDER')}), then move that file to another folder"
        )
    return problems


def collect_volume_ids(states: Iterable[GlusterNodeState | None], volume: str) -> frozenset[str]:
    """Return the ids under which the nodes know ``volume``.

    There is only one, unless another volume with the same name was created.
    """
    return frozenset(state.known[volume] for state in states if state is not None and volume in state.known)
