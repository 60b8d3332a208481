"""Puts right on this node what Gluster leaves as it is; run by webha-docroot.timer.

- The docroot is mounted where it is missing, or where its client has died ("Transport endpoint is not connected", which a
  client without a majority of bricks says too, and is left alone). One that is slow may be waiting for a peer.
- This node's brick is started again where its process has died: glusterd does that only when it starts itself.
- So is a brick that runs and that no client finds: after a power cut of all nodes glusterd was seen to start one twice at once, and to know
  no port of it then ("Online Y", "TCP Port N/A"), for good: clients that had found it stay, and no other one finds it. `gluster volume start force` does not help: the process has to end first.
- A brick whose directory lost its identity (emptied under it, or another disk) is stopped: it would go on in ruins.
- A client (the mount's, or the self-heal daemon) that does not connect to a brick that serves is started anew. After a peer
  that stood still or was cut off, Gluster's clients were seen to stop trying for good: every write then leaves a debt at that
  brick, and nobody pays it. The node that holds the virtual IP hands it over first: visitors must not see an empty docroot.
- The current release is fetched if this node's disk lacks it, and Apache is reloaded if an interrupted switch did not do that.
"""

import os
import random
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path

from webha_node import address, commands, maintenance
from webha_node.gluster_client import connected, read_sockets, stat_mount
from webha_node.site import distribute, fetch, layout, serving
from webha_node.values import PATH

TIMER = "webha-docroot.timer"
# A start of Python costs more than a look: so many looks by one process, and the seconds between two, which are the timer's, too.
LOOKS, EVERY = 30, 10.0
# Looks in a row, ten seconds apart, that a client may be without a connection: it tries every three seconds.
PATIENCE = 2
# The same where starting it anew did not help: doubled each time, or the address would go round for ever.
LONGEST = 32
HANDOVER = 5.0  # seconds that the virtual IP may take to leave
# With --xml Gluster's command ends with 0 also when it is refused: only its words tell.
LOCKED = re.compile("Another transaction|Locking failed")
TRIES = 6
NOTES = Path("/run/webha/gluster-clients")
# Exists until Gluster has recorded that this node's new brick lacks everything. Started before that, it would be trusted.
REPLACING = Path("/var/lib/webha/gluster-replacing")
VOLUMES = Path("/var/lib/glusterd/vols")


@dataclass(frozen=True)
class Values:
    """``unit``: the mount's; ``nodes``: name to address."""

    volume: str
    brick: str
    root: str
    unit: str
    vip: str
    nodes: dict[str, str]


class Keeper:
    """One look at one node, and what it does there."""

    def __init__(self, values: Values) -> None:
        self.values = values
        self._healthy: dict[str, frozenset[str] | None] = {}  # the clients at the last healthy look, with their sockets
        self._brick = ""  # and the brick's process
        # Anchored: whoever reads glustershd.log is no self-heal daemon.
        self.clients = {
            "self-heal": "^/usr/sbin/glusterfs .*glustershd",
            "mount": f"^/usr/sbin/glusterfs .* {re.escape(values.root)}$",
        }

    def run(self, *words: str, seconds: float = 30) -> subprocess.CompletedProcess[str]:
        return commands.run(*words, seconds=seconds)

    def gluster(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Ask glusterd, and again while another node has its lock: nodes that started together look at the same moment."""
        for _ in range(TRIES):
            done = self.run("gluster", "--mode=script", *words, seconds=25)
            if not LOCKED.search(done.stdout + done.stderr):
                break
            time.sleep(random.uniform(0.2, 1.0))  # noqa: S311 -- only so that the nodes fall out of step
        return done

    def pids(self, pattern: str, *options: str) -> list[str]:
        """Return the processes whose command line is like that."""
        return self.run("pgrep", *options, "-f", pattern).stdout.split()

    def mounted(self) -> bool:
        """Whether there is a mount at the docroot, alive or dead."""
        wanted = [self.values.root, "fuse.glusterfs"]
        return any(line.split()[1:3] == wanted for line in Path("/proc/mounts").read_text().splitlines())

    def stat_root(self) -> subprocess.CompletedProcess[str]:
        return stat_mount(self.values.root)

    def dead(self) -> bool:
        """Whether the mount has no client any more, or one that serves nothing."""
        return "Transport endpoint is not connected" in self.stat_root().stderr

    def identified(self) -> bool | None:
        """Whether the brick's directory carries the volume's identity; None where there is no such directory."""
        try:
            os.getxattr(self.values.brick, "trusted.glusterfs.volume-id")
        except FileNotFoundError:
            return None
        except OSError:
            return False
        return True

    def mount_again(self, reason: str) -> None:
        print(f"the docroot is mounted again: {reason}")
        while self.mounted():
            if self.run("umount", "-l", self.values.root).returncode != 0:
                break
        self.run("systemctl", "reset-failed", self.values.unit)
        sys.stderr.write(self.run("systemctl", "start", self.values.unit, seconds=80).stderr)

    def newest(self, kind: str) -> str | None:
        """The client of this kind; an older one lives on for as long as somebody's shell stands in what was unmounted."""
        return next(iter(self.pids(self.clients[kind], "-n")), None)

    def connections(self) -> str:
        return self.run("ss", "-Htnp", "state", "established").stdout

    def holders(self) -> list[str]:
        """Return the nodes that have a brick, as glusterd notes it; all where it has no note yet."""
        notes = [one.name for one in (VOLUMES / self.values.volume / "bricks").glob("*")]
        found = [one for one in self.values.nodes if any(note.startswith(f"{one}:") for note in notes)]
        return found or list(self.values.nodes)

    def missing(self, sockets: str, pid: str) -> list[str]:
        """Return the nodes whose brick the process is not connected to."""
        there = connected(sockets, pid)
        return [name for name in self.holders() if self.values.nodes[name] not in there]

    def without_majority(self) -> bool:
        """Whether the docroot's client lives and merely has too few bricks to serve."""
        client = self.newest("mount")
        return client is not None and 2 * len(self.missing(self.connections(), client)) >= len(self.holders())

    def brick_status(self, name: str) -> str:
        """Return what glusterd says of the brick of that node, as XML."""
        return self.gluster("volume", "status", self.values.volume, f"{name}:{self.values.brick}", "--xml").stdout

    def serves(self, name: str) -> bool:
        """Whether glusterd says that the brick of that node runs."""
        brick = re.escape(self.values.brick)
        return bool(re.search(rf"<path>{brick}</path>.*?<status>1</status>", self.brick_status(name), re.DOTALL))

    def without_port(self, brick: str) -> bool:
        """Whether no client finds this node's brick, the process ``brick``. glusterd is asked until it has once said a port of it."""
        note = NOTES / "with-port"
        if note.exists() and note.read_text() == brick:
            return False
        own = next((name for name in self.values.nodes if self.pids(f"glusterfsd -s {re.escape(name)} ")), None)
        if own is None:
            return False
        if re.search(r"<port>\d+</port>", said := self.brick_status(own)):
            note.parent.mkdir(parents=True, exist_ok=True)
            note.write_text(brick)
        return "<port>N/A</port>" in said

    def start_what_is_missing(self, reason: str) -> None:
        """Make glusterd start whatever of the volume's does not run here."""
        if REPLACING.exists():
            print(f"{reason}, but this node's replacement is unfinished: run tasks/nodes.py")
            return
        done = self.gluster("volume", "start", self.values.volume, "force")
        words = " ".join((done.stdout + done.stderr).split())
        print(f"{reason}: {words or 'gluster did not answer in time'}")

    def look_after_clients(self) -> dict[str, frozenset[str] | None]:
        """Restart clients that have stopped trying to reach a brick. Returns the fully connected ones, with their sockets."""
        clients = {kind: self.newest(kind) for kind in self.clients}
        # Before the connections are listed, so that a change in between shows at the next look.
        connected_clients = {client: read_sockets(client) for client in clients.values() if client is not None}
        sockets = self.connections()
        for kind, client in clients.items():
            if client is None:
                continue
            without = self.missing(sockets, client)
            if without:
                del connected_clients[client]
            allowed = patience(kind, not without)
            stuck = [
                name
                for name in self.values.nodes
                if count(f"{kind}.{name}", name in without and self.serves(name)) >= allowed
            ]
            if not stuck or (kind == "mount" and not address.left(self.values.vip, HANDOVER)):
                continue
            for note in NOTES.glob(f"{kind}.*"):
                note.unlink()
            count(f"{kind}-starts")
            reason = f"its client has no connection to the brick of {', '.join(stuck)}"
            if kind == "mount":
                self.mount_again(reason)
            else:
                self.run("kill", client)
                self.start_what_is_missing(f"the self-heal daemon is restarted, {reason}")
        return connected_clients

    def is_still_healthy(self) -> bool:
        """Whether nothing has changed since a look that found nothing wrong. Unlike a look, this starts no process."""
        # A Gluster client closes the socket of a connection that it has lost, so the same sockets are the same connections.
        return (
            bool(self._healthy)
            and Path("/proc", self._brick).exists()
            and all(sockets and read_sockets(pid) == sockets for pid, sockets in self._healthy.items())
            and bool(self.identified())
            and self.mounted()
            and not self.dead()
        )

    def look(self) -> None:
        """Look once, and put right what is wrong."""
        brick, self._healthy = self.values.brick, {}
        if self.mounted() and self.dead() and not self.without_majority():
            self.mount_again("its client has died")
        if self.run("systemctl", "is-active", "-q", "glusterd").returncode != 0:
            return
        if not self.mounted():
            self.mount_again("it was not")
        # Anchored: a shell that asks for the brick has its command line in its own.
        runs = self.pids(f"^/usr/sbin/glusterfsd .*--brick-name {re.escape(brick)}( |$)")
        whole = self.identified()
        if runs and not whole:
            self.run("kill", *runs)
            print(f"{brick} has lost the volume's id, so its brick is stopped: tasks/status.py says how to heal it")
        lacks_port = bool(runs and whole) and self.without_port(runs[-1])
        if count("port", lacks_port) >= PATIENCE:
            self.run("kill", *runs)
            print("glusterd knows no port of this node's brick: it is started again")
        known = (VOLUMES / self.values.volume).is_dir()
        if count("brick", not runs and bool(whole) and known) >= PATIENCE:
            self.start_what_is_missing("this node's brick does not run")
        clients = self.look_after_clients()
        if runs and whole and not lacks_port and len(clients) == len(self.clients):
            self._healthy, self._brick = clients, runs[-1]

    def follow(self) -> None:
        """Have this node run the release that the volume says."""
        root = Path(self.values.root)
        if not self.mounted() or self.stat_root().returncode != 0:
            return
        try:
            if distribute.lacking(root, layout.running(root)):
                fetch.start_unit(TIMER, self.run)
            else:
                serving.follow(root)
        except (layout.LayoutError, OSError) as error:
            print(f"cannot switch to the current release: {error}")


def noted(key: str) -> int:
    note = NOTES / key
    return int(note.read_text()) if note.exists() else 0


def count(key: str, bad: bool = True) -> int:
    """Count and return how many times in a row it was bad."""
    NOTES.mkdir(parents=True, exist_ok=True)
    if not bad:
        (NOTES / key).unlink(missing_ok=True)
        return 0
    seen = noted(key) + 1
    (NOTES / key).write_text(str(seen))
    return seen


def patience(kind: str, whole: bool) -> int:
    """How many bad looks in a row are too many: more after each fresh start of the client, until it is connected to all."""
    if whole:
        (NOTES / f"{kind}-starts").unlink(missing_ok=True)
    return min(LONGEST, PATIENCE << noted(f"{kind}-starts"))


def _deployed() -> list[int]:
    """Return what differs once a deploy has brought other code or values."""
    return [one.stat().st_mtime_ns for one in (Path(sys.argv[0]), PATH) if one.exists()]


def main(values: Values) -> None:
    """Look every ten seconds, while the timer is on and nothing new was deployed; the timer starts the next process.

    In maintenance mode a person may have unmounted or stopped what is missing, and nothing is done.
    """
    keeper, deployed = Keeper(values), _deployed()
    for number in range(LOOKS):
        if number:
            time.sleep(EVERY)
        if _deployed() != deployed:
            return
        if maintenance.on():
            continue
        if not keeper.is_still_healthy():
            if number and keeper.run("systemctl", "is-active", "-q", TIMER).returncode != 0:
                return
            keeper.look()
        keeper.follow()
