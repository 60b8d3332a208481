"""Operations for replacing and removing Gluster nodes: peer identity, brick moves and healing."""

from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass

from pyinfra.api.command import PyinfraCommand
from pyinfra.context import host

from webha.gluster import encryption, identity
from webha.gluster.decisions import find_foreign_peers
from webha.gluster.facts import (
    CHANGE_GLUSTER_FUNCTION,
    CHANGE_TIMEOUT_SECONDS,
    GLUSTER_CLI,
    GLUSTERD_INFO_PATH,
    REPLACING_MARKER_PATH,
    UNFILLED_MARKER_PATH,
    Gluster,
    build_peers_connected_condition,
    build_set_options_command,
)
from webha.gluster.heal_progress import HealProgress
from webha.gluster.manifest import KEEPER_SERVICE, KEEPER_TIMER
from webha.gluster.pending_heals import PendingHeals
from webha.gluster.rolling_restart import SERVER_QUORUM_OPTION
from webha.gluster.state import CHECK_GLUSTERD_HINT
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.scripts import load_script
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.node_progress import show_progress
from webha.run.progress import Progress
from webha.run.remote import NodeRunner, get_fact_from_hosts, needs_action, run_or_refuse

_ADOPT_UUID_SCRIPT = load_script(
    "gluster/adopt_uuid",
    INFO_PATH=GLUSTERD_INFO_PATH,
    PEERS_DIR="/var/lib/glusterd/peers",
    REPLACING_MARKER=REPLACING_MARKER_PATH,
)
# For a volume learned from its peers, glusterd has no path of its own brick in memory, and would take the same brick
# for a new one (glusterd-utils.c, glusterd_import_new_brick). It is therefore restarted before the brick is reset.
_RESTART_GLUSTERD_SCRIPT = f"""
mkdir -p {REPLACING_MARKER_PATH.rpartition("/")[0]} "$2"; : > {REPLACING_MARKER_PATH}; sync -f {REPLACING_MARKER_PATH}
{shell.build_wait_loop(f'{GLUSTER_CLI} volume info "$1" >/dev/null 2>&1', 60, "glusterd to learn of the volume from the others")}
systemctl restart glusterd.service
"""  # noqa: E501
# The brick is marked for healing, and the docroot keeper removes the new marker when that has finished.
_RECORD_JOINED_BRICK_SCRIPT = (
    f"echo '# {MANAGED_HEADER}' > {UNFILLED_MARKER_PATH}; sync -f {UNFILLED_MARKER_PATH}; "
    f"rm {REPLACING_MARKER_PATH}; sync -f {UNFILLED_MARKER_PATH}"
)
_RESET_BRICK_SCRIPT = f"""{CHANGE_GLUSTER_FUNCTION}
retry_reset_brick() {{ {shell.build_wait_loop('reset_brick "$@"', 180, "Gluster to reset this brick")}; }}
record_joined_brick() {{ {_RECORD_JOINED_BRICK_SCRIPT}; }}
{load_script("gluster/reset_brick", MOUNT_TIMER=KEEPER_TIMER, MOUNT_SERVICE=KEEPER_SERVICE)}
"""
# $1 is the volume, $2 the lost brick, and $3 the new brick or the remaining replica count. Prints "committed" if this
# call did the move.
_MOVE_BRICK_SCRIPT = (
    f"{load_script('gluster/move_brick_functions', GLUSTER_CLI=GLUSTER_CLI)}\n"
    + shell.build_wait_loop(
        'is_moved "$@" || move "$@"',
        180,
        "another node to take the brick of the one that left",
        f"{GLUSTER_CLI} peer status",
    )
)
# While the marker exists, reset_empty_brick marks the brick for healing again and the docroot keeper does not start it.
_PREPARE_BRICK_SCRIPT = f"""
mkdir -p {REPLACING_MARKER_PATH.rpartition("/")[0]} "$1"; : > {REPLACING_MARKER_PATH}; sync -f {REPLACING_MARKER_PATH}
chattr +S "$1/." 2>/dev/null || :
[ ! -d "$1/lost+found" ] || rmdir "$1/lost+found"
"""
# $1 is the peer, and $2 the node that probes it.
_PROBE_PEER_SCRIPT = f'{CHANGE_GLUSTER_FUNCTION}[ "$1" = "$2" ] || change_gluster peer probe "$1"'
# A probed node imports the volume in the background (glusterd-utils.c, glusterd_compare_friend_data). Until it has
# finished, each attempt to move the brick fails and slows that node down.
_WAIT_FOR_VOLUME_SCRIPT = shell.build_wait_loop(
    f'{GLUSTER_CLI} volume info "$1" >/dev/null 2>&1', 300, "glusterd to learn of the volume"
)
# A detach reaches only the peers that are connected at that moment (glusterd-sm.c), so each node is checked.
_DETACH_PEER_SCRIPT = f"""{CHANGE_GLUSTER_FUNCTION}
is_detached() {{
  pool=$({GLUSTER_CLI} pool list) && ! printf '%s\\n' "$pool" | awk '{{ print $2 }}' | grep -qxF -- "$1"
}}
is_detached "$1" || change_gluster peer detach "$1" force || :
{shell.build_wait_loop('is_detached "$1"', 60, "glusterd to forget the node that left")}
"""


@dataclass(frozen=True)
class _PoolEditor:
    """A helper that changes the pool and the volume by running commands from the node ``local_name``."""

    runner: NodeRunner
    local_name: str
    volume: str
    brick: str

    def run_script(self, name: str, text: str, *arguments: str) -> str:
        return self.runner.run(name, shell.build_script(text, *arguments), CHANGE_TIMEOUT_SECONDS)

    def set_options(self, options: Mapping[str, str]) -> None:
        self.runner.run(self.local_name, build_set_options_command(self.volume, options), CHANGE_TIMEOUT_SECONDS)

    def move_bricks(self, moves: Mapping[str, str], brick_count: int) -> bool:
        """Replace or remove each lost brick; return True if all new bricks are marked for healing.

        A brick is removed if no node is free to take it. ``brick_count`` is the volume's current number of bricks.
        """
        all_marked = True
        for old_brick, new_brick in moves.items():
            new_node = new_brick.partition(":")[0]
            if not new_node:
                brick_count -= 1
                self.run_script(self.local_name, _MOVE_BRICK_SCRIPT, self.volume, old_brick, str(brick_count))
                continue
            Progress.detail = f"waiting for {new_node} to join the pool"
            self.run_script(new_node, _PREPARE_BRICK_SCRIPT, self.brick)
            self.run_script(self.local_name, _PROBE_PEER_SCRIPT, new_node, self.local_name)
            self.run_script(new_node, _WAIT_FOR_VOLUME_SCRIPT, self.volume)
            Progress.detail = f"waiting for {new_node} to start its brick"
            output = self.run_script(self.local_name, _MOVE_BRICK_SCRIPT, self.volume, old_brick, new_brick)
            if "committed" in output.split():
                self.run_script(new_node, _RECORD_JOINED_BRICK_SCRIPT)
            else:
                all_marked = False
        return all_marked

    def detach_peer(self, peer: str, members: Iterable[str]) -> None:
        Progress.detail = f"detaching {peer}"
        for name in sorted(members, key=lambda name: name != self.local_name):
            self.run_script(name, _DETACH_PEER_SCRIPT, peer)


@operation()
def remove_departed_peers(
    *,
    volume: str,
    nodes: Iterable[str],
    aliases: Mapping[str, tuple[str, ...]],
    brick: str,
    root: str,
    options: Mapping[str, str],
) -> Generator[PyinfraCommand]:
    """Remove the peers that are no longer in the cluster from the pool, and their bricks from the volume.

    Run it on one node only. The brick of a departed node moves to a node that has none. If every node already has one,
    the replica count is reduced. Does nothing if no node has left.

    + volume: name of the volume
    + nodes: names of all nodes that stay in the cluster
    + aliases: each node's other names, such as its address and FQDN
    + brick: path of the brick directory
    + root: path of the docroot
    + options: volume options that admit the new nodes, set first if the volume uses TLS
    """
    names, local_name = to_tuple(nodes), host.name
    states = get_fact_from_hosts(Gluster, names, brick=brick, root=root)
    local_state, existing_volume = states[local_name], identity.find_volume(volume, states)
    if local_state is None or local_state.pool is None:
        raise shell.RefusedError(
            f"glusterd on {local_name} does not answer, so its pool cannot be read: {CHECK_GLUSTERD_HINT}"
        )
    pools = {name: state.pool for name, state in states.items() if state is not None and state.pool is not None}
    # Consider only the pools of nodes that have the volume. A new machine may have a pool of its own, which a later
    # step rejects.
    members = [name for name in pools if name == local_name or volume in (states[name] or local_state).known]
    departed = list(dict.fromkeys(peer for name in members for peer in find_foreign_peers(names, aliases, pools[name])))
    moves = identity.plan_brick_moves(existing_volume, names, brick) if existing_volume is not None else {}
    if not departed and not moves:
        host.noop("the pool has no other members")
        return
    editor = _PoolEditor(NodeRunner(), local_name, volume, brick)

    def move_bricks_and_detach_peers() -> None:
        # The lost node counts for server quorum until it is detached, so quorum would depend on the new machine. If
        # that machine failed, both good bricks would be stopped (glusterd-server-quorum.c). Client quorum still
        # protects writes.
        suspends_quorum = (
            any(moves.values())
            and existing_volume is not None
            and existing_volume.options.get(SERVER_QUORUM_OPTION) == "server"
        )
        if suspends_quorum:
            editor.set_options({SERVER_QUORUM_OPTION: "none"})
        all_marked = True
        if moves and existing_volume is not None:
            if options and encryption.is_tls_enabled(existing_volume):
                editor.set_options(options)
            all_marked = editor.move_bricks(moves, len(existing_volume.bricks))
        for peer in departed:
            editor.detach_peer(peer, pools)
        # Restoring server quorum may start bricks. If a brick is not yet marked for healing, or the run is interrupted,
        # the gluster.volume operation restores it later.
        if suspends_quorum and all_marked:
            editor.set_options({SERVER_QUORUM_OPTION: "server"})

    yield from run_or_refuse(move_bricks_and_detach_peers, "{}: run this again".format)


@operation()
def adopt_peer_uuid(nodes: Iterable[str], brick: str, root: str) -> Commands:
    """Give this replacement machine the Gluster UUID of the lost node whose name it has taken.

    glusterd is left stopped if anything was changed. Does nothing if the pool already knows the node's UUID. Fails if
    :func:`webha.gluster.identity.decide_uuid_adoption` refuses.

    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory
    + root: path of the docroot
    """
    verdict = identity.decide_uuid_adoption(host.name, get_fact_from_hosts(Gluster, nodes, brick=brick, root=root))
    if needs_action(verdict):
        peers = [f"{uuid} {name}" for name, uuid in verdict.peers]
        yield shell.build_script(_ADOPT_UUID_SCRIPT, verdict.uuid, verdict.operating, brick, stdin=peers)


@operation()
def reset_empty_brick(volume: str, nodes: Iterable[str], brick: str, root: str) -> Commands:
    """Reset this node's brick if it is empty, so that the other bricks start to heal it.

    Does nothing if the brick already belongs to the volume. Fails if the directory contains files that belong to no
    volume.

    + volume: name of the volume
    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory
    + root: path of the docroot
    """
    verdict = identity.decide_brick_reset(
        host.name, volume, brick, get_fact_from_hosts(Gluster, nodes, brick=brick, root=root)
    )
    if not needs_action(verdict):
        return
    names, local_name, runner = to_tuple(nodes), host.name, NodeRunner()
    # Each glusterd has its own connection to this one, and rejects the reset until it has reconnected.
    wait = shell.build_wait_command(build_peers_connected_condition(len(names) - 1), 60, "all peers to connect")
    yield shell.build_script(_RESTART_GLUSTERD_SCRIPT, volume, brick)
    if (yield from run_or_refuse(lambda: runner.run_on_all(names, wait), "{}: run this again".format)):
        yield shell.build_script(_RESET_BRICK_SCRIPT, volume, local_name, brick)


@operation()
def wait_for_heal(volume: str, nodes: Iterable[str], brick: str, seconds: int = 24 * 3600) -> Commands:
    """Wait until no brick of the volume has pending heals.

    Run it on one node only. Does nothing if no heals are pending.

    + volume: name of the volume
    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory
    + seconds: how long to wait
    """
    names = to_tuple(nodes)
    if all(
        counts is not None and not any(counts.values())
        for counts in get_fact_from_hosts(PendingHeals, names, volume=volume, brick=brick).values()
    ):
        host.noop("no brick lacks anything")
        return
    heal_command = f'gluster --mode=script volume heal "{volume}"'
    wait_command = shell.build_wait_command(
        f"( {load_script('gluster/check_healed', VOLUME=volume)} )",
        seconds,
        "all files to heal",
        f"{heal_command} info summary",
    )
    runner, name = NodeRunner(), host.name

    def wait_with_progress() -> None:
        with show_progress(HealProgress(runner, names, brick).describe):
            runner.run(name, wait_command, seconds + CHANGE_TIMEOUT_SECONDS)

    yield from run_or_refuse(wait_with_progress)
