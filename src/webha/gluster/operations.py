"""Operations that set up the GlusterFS pool, volume and docroot mount (§2.4 of the how-to)."""

from collections.abc import Callable, Generator, Iterable, Mapping

from pyinfra.api.command import PyinfraCommand
from pyinfra.context import host

from webha.gluster import decisions, encryption, identity
from webha.gluster.facts import (
    GLUSTER_CLI,
    SECURE_ACCESS_PATH,
    Gluster,
    PoolPeers,
    build_change_command,
    build_peers_connected_condition,
    build_set_options_command,
)
from webha.gluster.rolling_restart import SERVER_QUORUM_OPTION, RollingRestart
from webha.gluster.state import CHECK_GLUSTERD_HINT
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.manifest import MANAGED_HEADER
from webha.ground.verdict import Action
from webha.machine.operations import RELOAD_IF_STALE_SCRIPT, Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha_node.system.hints import TaskHint


@operation()
def peers(nodes: Iterable[str], aliases: Mapping[str, tuple[str, ...]], seconds: int = 60) -> Commands:
    """Add all nodes to this node's trusted pool by name, and wait until they are connected.

    Run it on the first node and then on a second one, which teaches the pool the first node's name (the how-to's
    reverse probe). Does nothing if all nodes are known and connected. Fails if the pool has a member that is not in
    ``nodes``.

    + nodes: names of all nodes in the cluster
    + aliases: each node's other names, such as its address and FQDN
    + seconds: how long to wait for the peers to connect

    Example::

        peers(
            nodes=["web1", "web2", "web3"],
            aliases={"web1": ("192.0.2.11",), "web2": ("192.0.2.12",), "web3": ("192.0.2.13",)},
        )
    """
    names = to_tuple(nodes)
    pool = host.get_fact(PoolPeers)
    verdict = decisions.decide_peer_probes(host.name, names, aliases, pool)
    if verdict.action == Action.REFUSE:
        yield shell.build_refusal(verdict.reason)
    elif verdict.action == Action.PROBE or not all(peer.is_connected_member for peer in pool or ()):
        for name in verdict.names:
            yield build_change_command('peer probe "$1"', name)
        yield shell.build_wait_command(
            build_peers_connected_condition(len(names) - 1),
            seconds,
            "all peers to connect",
            f"{GLUSTER_CLI} peer status",
        )
    else:
        host.noop(verdict.reason)


@operation()
def management_tls(nodes: Iterable[str], brick: str, root: str, *, tls: bool) -> Commands:
    """Enable or disable TLS for glusterd's management traffic on a node that has no volume yet.

    The node follows the nodes that already have a volume, or ``tls`` if there are none. glusterd is restarted if
    needed, which is safe because it serves nothing yet. On a node with a volume the operation does nothing;
    :func:`volume_tls` switches all such nodes together.

    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory
    + root: path of the docroot
    + tls: whether to use TLS if no node has a volume
    """
    states = get_fact_from_hosts(Gluster, nodes, brick=brick, root=root)
    state = states[host.name]
    if state is None:
        raise shell.RefusedError(f"cannot read the state of glusterd on {host.name}: {CHECK_GLUSTERD_HINT}")
    use_tls = encryption.needs_management_tls(states, tls=tls)
    if state.known or (state.secure == use_tls and (state.glusterd != "active" or state.management == use_tls)):
        host.noop("TLS between the daemons is as set" if not state.known else "it has a volume")
        return
    change = f"umask 077; echo '# {MANAGED_HEADER}' >" if use_tls else "rm -f"
    yield shell.build_script(f"{change} {SECURE_ACCESS_PATH}; sync -f /var/lib/glusterd")
    if state.glusterd == "active":
        yield shell.build_command("systemctl", "restart", "glusterd.service")


@operation()
def volume_tls(
    *,
    volume: str,
    nodes: Iterable[str],
    brick: str,
    unit: str,
    root: str,
    vip: str,
    options: Mapping[str, str],
    tls: bool,
    begun: bool = False,
) -> Generator[PyinfraCommand]:
    """Switch glusterd, bricks and clients on all nodes to TLS or back, while the volume stays in use.

    Run it on one node only. It restarts one brick at a time, remounts all clients after each, and waits for healing in
    between. Visitors see the virtual IP move (:mod:`webha.gluster.rolling_restart`).

    Does nothing if TLS is already as desired, and resumes an interrupted switch. Fails if a node does not answer or a
    brick is not running.

    + volume: name of the volume
    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory
    + unit: name of the docroot's systemd mount unit
    + root: path of the docroot
    + vip: the virtual IP, whose node is remounted last
    + options: all options that the volume should have in the end
    + tls: whether to use TLS
    + begun: only resume an interrupted switch; use this before steps that need the pool and the mounts
    """
    names = to_tuple(nodes)
    states = get_fact_from_hosts(Gluster, names, brick=brick, root=root)
    unresponsive = [
        name for name, state in states.items() if state is None or state.glusterd != "active" or state.volumes is None
    ]
    mismatches = [problem.cause for problem in encryption.describe_tls_mismatches(states, volume, tls=tls)]
    is_switching = any(state.moving for state in states.values() if state is not None)
    if begun and not is_switching and None not in states.values():
        host.noop("no change was interrupted")
    elif unresponsive:
        yield shell.build_refusal(
            f"glusterd on {', '.join(unresponsive)} does not answer, so cannot tell whether it uses TLS: "
            f"{CHECK_GLUSTERD_HINT}"
        )
    elif not mismatches:
        host.noop("TLS of daemons, bricks and clients is as set")
    else:
        rolling = RollingRestart(
            names, volume, brick, root, unit, vip, NodeRunner(), identity.find_brick_nodes(volume, states)
        )
        existing_volume = identity.find_volume(volume, states)
        previous_quorum = existing_volume.options.get(SERVER_QUORUM_OPTION, "") if existing_volume is not None else ""
        yield from run_or_refuse(
            lambda: rolling.switch_tls(options, previous_quorum, tls=tls, resumed=is_switching),
            _make_failure_formatter("; ".join(mismatches)),
        )


@operation()
def activate_tls_keys(
    *, volume: str, nodes: Iterable[str], brick: str, unit: str, root: str, vip: str
) -> Generator[PyinfraCommand]:
    """Restart the Gluster processes, on all nodes, that were started before their TLS keys changed.

    Run it on one node only. It handles one node at a time and waits for healing before the next. Does nothing if all
    processes use the keys on disk.

    + volume: name of the volume
    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory
    + unit: name of the docroot's systemd mount unit
    + root: path of the docroot
    + vip: the virtual IP, which must leave a node before that node is remounted
    """
    names = to_tuple(nodes)
    states = get_fact_from_hosts(Gluster, names, brick=brick, root=root)
    stale = {
        name: state.stale for name, state in states.items() if state is not None and state.stale and state.management
    }
    if None in states.values():
        yield shell.build_refusal(
            f"cannot tell which TLS keys Gluster uses, because a node does not answer: run {TaskHint('status')}"
        )
    elif not stale:
        host.noop("Gluster runs with the keys on disk")
    else:
        rolling = RollingRestart(
            names, volume, brick, root, unit, vip, NodeRunner(), identity.find_brick_nodes(volume, states)
        )
        yield from run_or_refuse(
            lambda: rolling.restart_stale_processes(stale),
            _make_failure_formatter("Gluster still runs with the old keys"),
        )


def _make_failure_formatter(problem: str) -> Callable[[str], str]:
    return lambda error: (
        f"{problem}. Changing that failed: {error}. Run {TaskHint('gluster')} again: it continues from here"
    )


@operation()
def volume(volume: str, nodes: Iterable[str], brick: str, root: str, options: Mapping[str, str]) -> Commands:
    """Create, configure and start the replicated volume, with a brick on every node.

    Run it on one node only. The options are set before the volume starts, so that the first mount already uses them.
    Does nothing if the volume is started and has these options.

    Fails if :func:`webha.gluster.decisions.decide_volume_creation` refuses: the volume has other bricks, a brick
    directory contains files, or a node does not answer.

    + volume: name of the volume
    + nodes: names of all nodes in the cluster
    + brick: path of the brick directory on each node
    + root: path of the docroot
    + options: volume options to set

    Example::

        volume(
            volume="fs_ha",
            nodes=["web1", "web2", "web3"],
            brick="/gluster",
            root="/var/www/html/drupal",
            options={"cluster.quorum-type": "auto"},
        )
    """
    names = to_tuple(nodes)
    bricks = tuple(f"{name}:{brick}" for name in names)
    states = get_fact_from_hosts(Gluster, names, brick=brick, root=root)
    verdict = decisions.decide_volume_creation(volume, bricks, states)
    if verdict.action == Action.REFUSE:
        raise shell.RefusedError(verdict.reason)
    local_state = states[host.name]
    existing = local_state.get_volume(volume) if local_state is not None else None
    if verdict.action == Action.CREATE:
        # "force" is needed, as in the how-to, because the bricks are on the root file system.
        yield build_change_command('volume create "$@" force', volume, "replica", str(len(names)), *bricks)
    changed = decisions.find_differing_options(existing, options) if existing is not None else dict(options)
    # An existing volume is switched to TLS by :func:`volume_tls`, not here.
    if existing is not None and not encryption.is_tls_enabled(existing):
        changed = {name: value for name, value in changed.items() if ".ssl" not in name}
    if changed:
        yield build_set_options_command(volume, changed)
    if verdict.action in (Action.CREATE, Action.START):
        yield build_change_command('volume start "$1"', volume)
    if verdict.action == Action.NOTHING and not changed:
        host.noop(f"volume {volume} is started with its options")


@operation()
def brick_directory(brick: str, root: str) -> Commands:
    """Create the brick directory and its parents.

    Does nothing if the directory exists, including as a mount point.

    + brick: path of the brick directory
    + root: path of the docroot

    Example::

        brick_directory(brick="/gluster", root="/var/www/html/drupal")
    """
    state = read_or_refuse(Gluster, brick=brick, root=root)
    if state.brick == "absent":
        yield shell.build_script('mkdir -p -m 755 "$1"', brick)
    else:
        host.noop(f"{brick} exists")


@operation()
def immutable_mountpoint(brick: str, root: str) -> Commands:
    """Make the docroot's mount point immutable, so that nothing is written there while unmounted.

    Does nothing if it is already immutable. Fails if the unmounted directory contains files, because the mount would
    hide them instead of replicating them.

    + brick: path of the brick directory
    + root: path of the docroot
    """
    state = read_or_refuse(Gluster, brick=brick, root=root)
    if state.sealed:
        host.noop(f"the directory under {root} is immutable")
    elif state.mounted:
        yield shell.build_script(
            'unshare -m sh -euc \'mount --make-rprivate /; mount --bind "$1" /mnt; chattr +i "/mnt/$2"\' sh '
            '"$(dirname "$1")" "$(basename "$1")"',
            root,
        )
    else:
        yield shell.build_script(
            'mkdir -p "$1"; if [ -n "$(ls -A "$1")" ]; then echo "refused: $1 has files that exist on this node only: '
            "move them away, "
            'the volume is mounted over them" >&2; exit 1; fi; chattr +i "$1"',
            root,
        )


@operation()
def mount_volume(unit: str, brick: str, root: str, seconds: int = 60) -> Commands:
    """Mount the volume at the docroot with the GlusterFS client, and wait until it responds.

    Does nothing if the mount is already working. Fails if another type of file system is mounted there.

    + unit: name of the docroot's systemd mount unit
    + brick: path of the brick directory
    + root: path of the docroot
    + seconds: how long to wait for the mount

    Example::

        mount_volume(
            unit="var-www-html-drupal.mount", brick="/gluster", root="/var/www/html/drupal"
        )
    """
    state = read_or_refuse(Gluster, brick=brick, root=root)
    if state.mounted not in (None, "fuse.glusterfs"):
        yield shell.build_refusal(
            f"{root} is a mount of type {state.mounted}, not the Gluster volume: unmount it first"
        )
    elif state.mounted and state.reachable:
        host.noop(f"the volume is mounted at {root}")
    else:
        client_log = f"/var/log/glusterfs/{root.strip('/').replace('/', '-')}.log"
        unmount_dead = "" if not state.mounted else f"umount -l {root}; "
        yield shell.build_script(
            f'{unmount_dead}{RELOAD_IF_STALE_SCRIPT}; systemctl reset-failed "$1" 2>/dev/null || :', unit
        )
        yield shell.build_wait_command(
            f"systemctl start {unit!r} && timeout 10 stat -t {root} >/dev/null",
            seconds,
            f"the volume to be mounted at {root}",
            f"systemctl --no-pager -n 5 status {unit!r}; tail -n 5 {client_log!r}",
        )
