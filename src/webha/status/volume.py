"""Status checks for the Gluster volume, its bricks and its mounts."""

from collections.abc import Iterator

from webha.gluster import decisions as gluster
from webha.gluster.state import GlusterNodeState, Volume
from webha.ground.problem import DEPLOY_HINT, Problem, assign_node, build_problem, build_unknown
from webha.status import diagnosis, keys
from webha.status.state import ExpectedStack, LayerStatus, NodeStatuses
from webha_node.system.hints import TaskHint


def check_gluster(statuses: NodeStatuses, expected: ExpectedStack) -> LayerStatus:
    volume_name = expected.data.gluster_volume
    problems, volumes = [], []
    bricks: dict[str, bool] = {}
    for name, status in statuses.items():
        problems += assign_node(name, _find_glusterd_problems(status.gluster, expected))
        if status.gluster is not None:
            problems += assign_node(name, _find_storage_problems(name, status.gluster, expected))
            if volume := status.gluster.get_volume(volume_name):
                volumes.append(volume)
        for brick, is_online in (status.copies.bricks or {}).items():
            bricks[brick] = bricks.get(brick, True) and is_online
    brick_count = len(volumes[0].bricks) if volumes else len(expected.names)
    problems += keys.find_gluster_tls_problems(statuses, expected)
    problems += _find_quorum_problems(volumes, expected)
    for brick in sorted(brick for brick, is_online in bricks.items() if not is_online):
        command, node = f"gluster volume start {volume_name} force", brick.partition(":")[0]
        problems.append(build_problem("brick-away", f"{brick}: the brick is down", command, nodes=[node]))
    if statuses and not bricks:
        problems.append(build_unknown("no node reported its bricks in time"))
    elif len(statuses) == len(expected.names) and len(bricks) < brick_count:
        text = f"only {len(bricks)} of the volume's {brick_count} bricks are known"
        problems.append(build_problem("gluster-peer", text, DEPLOY_HINT, ""))
    problems += _find_heal_problems(statuses, volumes, volume_name)
    problems += _find_single_copies(statuses, volume_name)
    return LayerStatus(f"{sum(bricks.values())} of {brick_count} bricks serve" if bricks else "", tuple(problems))


def _find_glusterd_problems(state: GlusterNodeState | None, expected: ExpectedStack) -> Iterator[Problem]:
    if state is not None and state.installed and state.glusterd in ("inactive", "failed"):
        yield build_problem("unit-stopped", "glusterd does not run", "systemctl start glusterd")
        return
    if state is None or state.pool is None or state.volumes is None:
        yield build_unknown("glusterd did not answer in time")
        return
    for peer in state.pool:
        if not peer.is_connected_member:
            known_as = {*peer.hostnames, *(hostname.partition(".")[0] for hostname in peer.hostnames)}
            nodes = [name for name in expected.names if name in known_as]
            yield build_problem("gluster-peer", f"{peer.hostnames[0]} is not connected", DEPLOY_HINT, "", nodes)
    volume = state.get_volume(expected.data.gluster_volume)
    if volume is None or volume.status != "Started":
        text = f"volume {expected.data.gluster_volume} is {volume.status if volume else 'not there'}"
        yield build_problem("volume", text, DEPLOY_HINT, "")


def _find_storage_problems(name: str, state: GlusterNodeState, expected: ExpectedStack) -> Iterator[Problem]:
    """Yield the problems of the mount and the brick of the node ``name``."""
    if state.mounted != "fuse.glusterfs":
        instead = f": {state.mounted} is in its place" if state.mounted else ""
        yield build_problem("volume", f"the volume is not mounted at the docroot{instead}", DEPLOY_HINT, "")
    elif not state.reachable:
        yield build_problem("volume", "the docroot is mounted and does not answer", DEPLOY_HINT, "")
    volume, brick = state.get_volume(expected.data.gluster_volume), expected.data.gluster_brick
    if state.brick != "used" and volume is not None and name in volume.brick_nodes:
        text = f"{brick} is not the brick it was (it has no Gluster volume ID)"
        advice = (
            "is its disk mounted (findmnt, /etc/fstab)? If it was emptied, or is another disk: "
            f"'{TaskHint('replace', node=name).line}' has the others fill it"
        )
        yield build_problem("brick-lost", text, f"findmnt -T {brick}", advice)


def _find_quorum_problems(volumes: list[Volume], expected: ExpectedStack) -> Iterator[Problem]:
    if any(diagnosis.is_volume_quorum_off(volume, expected) for volume in volumes):
        text = f"cluster.quorum-type of {volumes[0].name} is none, as after a recovery"
        yield build_problem("recovery-unfinished", text, TaskHint("nodes"))
        return
    for volume in volumes:
        yield from gluster.describe_unsafe_options(volume, expected.data.gluster_options)


def _find_heal_problems(statuses: NodeStatuses, volumes: list[Volume], volume_name: str) -> Iterator[Problem]:
    """Yield the pending heals. In a cluster of more than three nodes, some nodes have no brick and report none."""
    counts = [status.copies.heal for status in statuses.values() if status.copies.heal is not None]
    for name, status in statuses.items():
        may_have_brick = not volumes or any(name in volume.brick_nodes for volume in volumes)
        if status.copies.heal is None and may_have_brick:
            yield build_unknown("whether files of its brick need healing").found_on(name)
    if any(counts):
        yield build_problem(
            "gluster-heal", f"{max(counts)} files need healing", f"gluster volume heal {volume_name} info"
        )


def _find_single_copies(statuses: NodeStatuses, volume_name: str) -> Iterator[Problem]:
    """Yield the files that only one of the reachable bricks has, while another brick's node is down."""
    for name, status in statuses.items():
        peers = [peer for peer in status.copies.lacking if peer != name and peer in statuses]
        is_degraded = any(peer not in statuses for peer in status.copies.lacking)
        if is_degraded and (count := min((status.copies.lacking[peer] for peer in peers), default=0)):
            text = f"{count} files have only one copy, on {name}, until {' and '.join(peers)} has healed them"
            command = f"gluster volume heal {volume_name} info"
            yield build_problem("gluster-one-copy", text, command, f"do not stop {name}; {command} shows the progress")
