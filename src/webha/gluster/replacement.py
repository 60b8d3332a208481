"""Machines come and go: the identity of a lost one for a new one, bricks that go to another node, and their healing."""

from collections.abc import Generator, Iterable, Mapping
from dataclasses import dataclass

from pyinfra.api.command import PyinfraCommand
from pyinfra.context import host

from webha.gluster import encryption, identity
from webha.gluster.debts import Debts
from webha.gluster.decisions import strangers
from webha.gluster.facts import CHANGE, CHANGE_TIMEOUT, CLI, IDENTITY, REPLACING, Gluster, settled
from webha.gluster.manifest import KEEPER_SERVICE, KEEPER_TIMER
from webha.gluster.rolling import QUORUM
from webha.ground import shell
from webha.ground.forms import all_of
from webha.machine.operations import Commands
from webha.run.across import Nodes, facts_of_all, is_due, run_or_refuse
from webha.run.looks import operation
from webha.run.progress import Progress

_PEERS = "/var/lib/glusterd/peers"
# In the form of glusterd's own files (glusterd-store.c, glusterd_store_peer_write): state 3 is "Peer in Cluster". What else there is to know, the
# volumes, it learns from them when it connects; the folder of its brick has to be there then, or it finds no path of it, and does not start again
# (glusterd-store.c, glusterd_store_retrieve_bricks). The note comes first, the identity last: what is cut off is done again.
_ADOPT = f"""
systemctl stop glusterd.service
mkdir -p {REPLACING.rpartition("/")[0]} "$3"; : > {REPLACING}
umask 077; mkdir -p {_PEERS}; rm -f {_PEERS}/*
while read -r uuid name; do printf 'uuid=%s\\nstate=3\\nhostname1=%s\\n' "$uuid" "$name" > "{_PEERS}/$uuid"; done
printf 'UUID=%s\\noperating-version=%s\\n' "$1" "$2" > {IDENTITY}.new
sync; mv {IDENTITY}.new {IDENTITY}
"""
# reset-brick notes on the other bricks that this one lacks everything, before it starts it (glusterd-replace-brick.c): without that note
# clients would believe an empty brick. The keeper would start it meanwhile. glusterd is started again first: of a volume that it has learned
# from others it has no path of its own brick in memory, and takes the same one for a new one (glusterd-utils.c, glusterd_import_new_brick).
# A disk's own lost+found would keep the top folder from ever being healed: it bears no gfid (afr-self-heal-entry.c, afr_selfheal_recreate_entry).
# e2fsck makes it anew where it needs one.
_FILL = f"""{CHANGE}
mkdir -p {REPLACING.rpartition("/")[0]} "$3"; : > {REPLACING}
if systemctl is-active -q {KEEPER_TIMER}; then
  systemctl stop {KEEPER_TIMER} {KEEPER_SERVICE}; trap 'systemctl start {KEEPER_TIMER}' EXIT
fi
{shell.waiting('timeout 20 gluster --mode=script volume info "$1" >/dev/null 2>&1', 60, "glusterd to learn of the volume from the others")}
systemctl restart glusterd.service
{shell.waiting(settled("$4"), 60, "all peers to connect")}
[ ! -d "$3/lost+found" ] || rmdir "$3/lost+found"
change_gluster volume reset-brick "$1" "$2:$3" start
change_gluster volume reset-brick "$1" "$2:$3" "$2:$3" commit force
sync; rm {REPLACING}
change_gluster volume heal "$1" || : # now, not when the daemon looks again (cluster.heal-timeout)
"""


# $1: the volume, $2: the lost brick, $3: the new one, or how many are left. Prints "committed" if this call did the move.
# Gluster commits on this node first and never rolls back, and only the new node marks its brick as lacking everything
# (glusterd-mgmt.c, glusterd_mgmt_v3_commit). So a brick can be in the volume although the command has failed.
_MOVE = f"""
moved() {{ there=$({CLI} volume info "$1") && ! printf '%s\\n' "$there" | sed -n 's/^Brick[0-9]*: //p' | grep -qxF -- "$2"; }}
move() {{
  case $3 in
    *:*) timeout 120 gluster --mode=script volume replace-brick "$1" "$2" "$3" commit force;;
    *) timeout 120 gluster --mode=script volume remove-brick "$1" replica "$3" "$2" force;;
  esac && echo committed || {{ sleep 2; false; }}
}}
{shell.waiting('moved "$@" || move "$@"', 180, "another node to take the brick of the one that left", f"{CLI} peer status")}
"""
# While the marker exists, brick_filled marks the brick again and the keeper does not start it.
_PREPARE_BRICK = f"""
mkdir -p {REPLACING.rpartition("/")[0]} "$1"; : > {REPLACING}; sync {REPLACING}
[ ! -d "$1/lost+found" ] || rmdir "$1/lost+found"
"""
# A probed node imports the volume in the background (glusterd-utils.c, glusterd_compare_friend_data). Until it has,
# each attempt to move the brick fails, and slows that node down.
_KNOWS_VOLUME = shell.waiting(f'{CLI} volume info "$1" >/dev/null 2>&1', 300, "glusterd to learn of the volume")
# A detach reaches only the peers that are connected at that moment (glusterd-sm.c), so each node is checked.
_DETACH = f"""{CHANGE}
forgotten() {{ there=$({CLI} pool list) && ! printf '%s\\n' "$there" | awk '{{ print $2 }}' | grep -qxF -- "$1"; }}
forgotten "$1" || change_gluster peer detach "$1" force || :
{shell.waiting('forgotten "$1"', 60, "glusterd to forget the node that left")}
"""


@dataclass(frozen=True)
class _PoolEditor:
    """Changes the pool and the volume from the node ``own``."""

    nodes: Nodes
    own: str
    volume: str
    brick: str

    def run(self, name: str, text: str, *arguments: str) -> str:
        return self.nodes.run(name, shell.script(text, *arguments), CHANGE_TIMEOUT)

    def set_options(self, options: Mapping[str, str]) -> None:
        words = (word for pair in sorted(options.items()) for word in pair)
        self.run(self.own, f'{CHANGE}change_gluster volume set "$@"', self.volume, *words)

    def move_bricks(self, moves: Mapping[str, str], count: int) -> bool:
        """Replace each lost brick, or remove it if no node is free. Returns whether all new ones are marked for healing.

        ``count``: how many bricks the volume has now.
        """
        all_marked = True
        for old, new in moves.items():
            taker = new.partition(":")[0]
            if not taker:
                count -= 1
                self.run(self.own, _MOVE, self.volume, old, str(count))
                continue
            Progress.how_far = f"waiting for {taker} to join the pool"
            self.run(taker, _PREPARE_BRICK, self.brick)
            self.run(self.own, f'{CHANGE}[ "$1" = "$2" ] || change_gluster peer probe "$1"', taker, self.own)
            self.run(taker, _KNOWS_VOLUME, self.volume)
            Progress.how_far = f"waiting for {taker} to start its brick"
            if "committed" in self.run(self.own, _MOVE, self.volume, old, new).split():
                self.run(taker, f"rm {REPLACING}")
            else:
                all_marked = False
        return all_marked

    def detach_peer(self, peer: str, members: Iterable[str]) -> None:
        Progress.how_far = f"detaching {peer}"
        for name in sorted(members, key=lambda name: name != self.own):
            self.run(name, _DETACH, peer)


@operation()
def former_left(
    *,
    volume: str,
    nodes: Iterable[str],
    aliases: Mapping[str, tuple[str, ...]],
    brick: str,
    root: str,
    options: Mapping[str, str],
) -> Generator[PyinfraCommand, None, None]:
    """Own that the pool has no members but the ``nodes``, and the volume no brick elsewhere; one node only.

    The brick of a node that left goes to one that has none; where all have one, the volume has a copy less. ``options``: the volume's, by which it
    lets new nodes in. Does nothing where nobody left.
    """
    names, own = all_of(nodes), host.name
    stores = facts_of_all(Gluster, names, brick=brick, root=root)
    mine, known = stores[own], identity.volume_of(volume, stores)
    if mine is None or mine.pool is None:
        raise shell.RefusedError(f"glusterd on {own} does not answer, so its pool cannot be read")
    pools = {name: store.pool for name, store in stores.items() if store is not None and store.pool is not None}
    # Of the others' pools only members count: a new machine may have a pool of its own, which a later step refuses.
    members = [name for name in pools if name == own or volume in (stores[name] or mine).known]
    gone = list(dict.fromkeys(peer for name in members for peer in strangers(names, aliases, pools[name])))
    moves = identity.moves(known, names, brick) if known is not None else {}
    if not gone and not moves:
        host.noop("the pool has no other members")
        return
    pool = _PoolEditor(Nodes(), own, volume, brick)

    def leave() -> None:
        # Until the lost node is detached it counts, so the quorum would depend on the new machine: if that failed, both
        # good bricks would be stopped (glusterd-server-quorum.c). The clients' quorum still protects writes.
        lifts_quorum = any(moves.values()) and known is not None and known.options.get(QUORUM) == "server"
        if lifts_quorum:
            pool.set_options({QUORUM: "none"})
        all_marked = True
        if moves and known is not None:
            if options and encryption.encrypts(known):
                pool.set_options(options)
            all_marked = pool.move_bricks(moves, len(known.bricks))
        for peer in gone:
            pool.detach_peer(peer, pools)
        # This may start bricks. With an unmarked one, or after an interruption, the operation gluster.volume does it later.
        if lifts_quorum and all_marked:
            pool.set_options({QUORUM: "server"})

    yield from run_or_refuse(leave, "{}: run this again".format)


@operation()
def identity_taken(nodes: Iterable[str], brick: str, root: str) -> Commands:
    """Own that this node, a new machine, has the identity by which the pool knows the one whose name it bears.

    Leaves glusterd stopped where it changed something. Does nothing where the pool knows the node as it is; refuses by
    :func:`webha.gluster.identity.to_adopt`.
    """
    verdict = identity.to_adopt(host.name, facts_of_all(Gluster, nodes, brick=brick, root=root))
    if is_due(verdict):
        peers = [f"{uuid} {name}" for name, uuid in verdict.peers]
        yield shell.script(_ADOPT, verdict.uuid, verdict.operating, brick, stdin=peers)


@operation()
def brick_filled(volume: str, nodes: Iterable[str], brick: str, root: str) -> Commands:
    """Own that this node's brick belongs to the volume; where it is empty, the others begin to fill it.

    Does nothing where it does; refuses a folder with files of no volume.
    """
    verdict = identity.to_fill(host.name, volume, brick, facts_of_all(Gluster, nodes, brick=brick, root=root))
    if is_due(verdict):
        yield shell.script(_FILL, volume, host.name, brick, str(len(all_of(nodes)) - 1))


@operation()
def healed(volume: str, nodes: Iterable[str], brick: str, seconds: int = 24 * 3600) -> Commands:
    """Own that no brick lacks anything that another one has; waits for it, on one node. Does nothing where that is so."""
    names = all_of(nodes)
    if all(
        one is not None and not any(one.values())
        for one in facts_of_all(Debts, names, volume=volume, brick=brick).values()
    ):
        host.noop("no brick lacks anything")
        return
    heal = f'gluster --mode=script volume heal "{volume}"'
    yield shell.until(
        f"said=$(timeout 60 {heal} statistics heal-count 2>/dev/null) && bricks=$(printf '%s\\n' \"$said\" | grep -c '^Brick ') && "
        '[ "$(printf \'%s\\n\' "$said" | grep -c \'^Number of entries: 0$\')" = "$bricks" ]',
        seconds,
        "all files to heal",
        f"{heal} info summary",
    )
