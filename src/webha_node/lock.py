"""The cluster lock: a file on every node that identifies who is changing the cluster.

See docs/decisions/0013-lock.md. A deploy creates the file on every node before its first change, and is refused if the
file exists on any of them. A program that holds the lock of its own node can therefore be sure that no deploy is
running on any node. Work that two nodes must not do at the same time uses :func:`hold_cluster_turn`.

A program on the node keeps the file open and locked (flock), so the kernel knows whether it is still alive. A program
that was killed, or whose node lost power, no longer holds the lock.
"""

import json
import os
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from datetime import timedelta
from fcntl import LOCK_EX, LOCK_NB, LOCK_SH, flock
from pathlib import Path
from socket import gethostname
from typing import IO, Any
from uuid import uuid4

from webha_node import commands

LOCK = Path("/var/lib/webha/lock")
LONGEST = 65536  # Only this much of the lock file is read.


class LockedError(Exception):
    """The lock is unavailable; the message says who holds it or why it cannot be taken."""


@dataclass(frozen=True)
class Run:
    """The holder of the lock: a pyinfra run on a control machine, or a program on a node."""

    id: str  # 32 hexadecimal digits.
    who: str  # user@machine
    folder: str  # The directory in which it was started.
    task: str  # The deploy files that it runs.
    version: str  # The version of this package.
    pid: int
    since: int  # Unix time at which it took the lock, by its own clock.
    nodes: tuple[str, ...] = ()  # The nodes that it locks before it changes anything; empty means all nodes.
    flock: bool = False  # True for a program on the node, which keeps the file locked for as long as it runs.

    @property
    def raw(self) -> bytes:
        """The content of the lock file, which is the same on every node."""
        return f"{json.dumps(asdict(self))}\n".encode()

    def __str__(self) -> str:
        """Return a description of the holder for use in a message."""
        prefix = "" if self.flock else "a run of "
        return f"{prefix}{self.who} from {self.folder} ({self.task}, pid {self.pid}, {self.version})"

    def holds(self, now: float) -> str:
        """Return a message that says who holds the lock and since when."""
        since = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(self.since))
        return f"{self} holds the cluster's lock since {since} ({timedelta(seconds=max(0, int(now - self.since)))} ago)"


def read(text: bytes) -> Run | None:
    """Parse the content of a lock file into its holder, or return None if it is invalid."""
    try:
        return of_json(json.loads(text))
    except INVALID:
        return None


# The exceptions that :func:`parse_holder_json` raises for invalid data.
INVALID = (ValueError, KeyError, TypeError, AttributeError, OverflowError, OSError, RecursionError)


def of_json(data: Any) -> Run:
    """Build a :class:`LockHolder` from the result of :func:`json.loads`."""
    who, folder, task, version = (printable(data[name]) for name in ("who", "folder", "task", "version"))
    nodes = tuple(map(printable, data.get("nodes", ())))
    since = int(data["since"])
    time.localtime(since)
    uses_flock = data.get("flock") is True
    return Run(printable(data["id"]), who, folder, task, version, int(data["pid"]), since, nodes, uses_flock)


def printable(text: object) -> str:
    """Return ``text`` as one line of at most 200 characters that is safe to print on a terminal."""
    return "".join(char if char.isprintable() else "?" for char in str(text))[:200]


def holder() -> str | None:
    """Return a message that says who holds this node's lock, or None if it is free.

    Raises OSError if the lock file cannot be read.
    """
    try:
        descriptor = os.open(LOCK, os.O_RDONLY | os.O_NOFOLLOW)
    except FileNotFoundError:
        return None
    with open(descriptor, "rb") as file:  # noqa: PTH123 (a file descriptor)
        lock_holder = read(file.read(LONGEST))
        if lock_holder is None:
            return f"{LOCK} is not a valid lock file; the cluster counts as locked"
        return None if lock_holder.flock and not _is_locked(file) else lock_holder.holds(time.time())


def _is_locked(file: IO[Any]) -> bool:
    try:
        flock(file, LOCK_SH | LOCK_NB)
    except BlockingIOError:
        return True
    return False


@contextmanager
def held(who: str, task: str) -> Iterator[None]:
    """Hold this node's lock for the duration of the block, so that no deploy can start.

    ``who`` and ``task`` are shown to others, for example "unattended-upgrades" and "security updates". Requires root.
    Raises LockedError if someone else holds the lock, and OSError if that cannot be determined.
    """
    hostname = gethostname()
    new_holder = Run(
        id=uuid4().hex,
        who=printable(who),
        folder=f"{hostname}:{Path.cwd()}",
        task=printable(task),
        version="a program on the node",
        pid=os.getpid(),
        since=int(time.time()),
        nodes=(hostname,),
        flock=True,
    )
    with _alone():
        holder_message = holder()
        if holder_message is not None:
            raise LockedError(holder_message)
        LOCK.parent.mkdir(exist_ok=True)
        temp_path = LOCK.with_name(".lock")
        file = temp_path.open("wb")
        file.write(new_holder.raw)
        file.flush()
        os.fchmod(file.fileno(), 0o644)
        flock(file, LOCK_EX)
        temp_path.replace(LOCK)
    with file:
        try:
            yield
        finally:
            with _alone():
                _remove(file)


def _remove(file: IO[Any]) -> None:
    """Remove the lock file, and its directory if that is then empty.

    The file stays if an administrator has given the lock to someone else (``takeover=True``).
    """
    with suppress(FileNotFoundError):
        if os.path.samestat(LOCK.lstat(), os.fstat(file.fileno())):
            LOCK.unlink()
    with suppress(OSError):
        LOCK.parent.rmdir()


@contextmanager
def _alone() -> Iterator[None]:
    """Prevent other processes from changing the lock file for the duration of the block.

    Everything that changes the file, including deploys, briefly takes a flock on the parent of the lock's directory,
    because that parent is never removed.
    """
    descriptor = os.open(LOCK.parent.parent, os.O_RDONLY)
    try:
        flock(descriptor, LOCK_EX)
        yield
    finally:
        os.close(descriptor)


# The "turn" is a cluster-wide mutex. It is an object in Pacemaker's configuration, which every node has and stores on
# disk. Pacemaker ignores properties that it does not know. According to cibadmin(8), --create fails if an object with
# that ID exists, so only one of two competing nodes gets the turn.
TURN = "webha-turn"
EXISTS = 108  # crm_error(8): "Requested item already exists"
PATIENCE = 120.0  # Long, because an upgrade may have restarted Pacemaker.


@contextmanager
def one_node_at_a_time(who: str, task: str) -> Iterator[None]:
    """Hold this node's lock and the cluster-wide turn, so that only one node works at a time.

    No deploy and no other caller of this function runs at the same time. Raises LockedError if the lock or the turn is
    taken, or if this node is not in the cluster's majority.

    A node that dies during its turn keeps the turn, and the others wait until it has completed its next one. This stops
    whatever made one node fail from spreading to the others.
    """
    with held(who, task):
        node = (commands.said("crm_node", "-n") or "").strip()
        _take_turn(node)
        try:
            yield
        finally:
            _end_turn(node)


def _take_turn(node: str) -> None:
    nvpair = f'<nvpair id="{TURN}-node" name="{TURN}" value="{node}"/>'
    property_set = f'<cluster_property_set id="{TURN}">{nvpair}</cluster_property_set>'
    result = commands.run("cibadmin", "--create", "-o", "crm_config", "-X", property_set, seconds=30)
    if result.returncode == EXISTS:
        # This node may reuse a turn that it left behind. The process that took it is dead, because this process holds
        # the node's lock.
        turn_owner = commands.said("crm_attribute", "--type", "crm_config", "--name", TURN, "--query", "--quiet", seconds=30)
        if turn_owner is None or turn_owner.strip() != node:
            raise LockedError(
                f"it is the turn of {(turn_owner or 'another node').strip()}. If that node is gone for good: "
                f"cibadmin --delete -o crm_config -X '<cluster_property_set id=\"{TURN}\"/>'"
            )
    elif result.returncode != 0:
        raise LockedError(f"Pacemaker gives this node no turn: {result.stderr.strip()}")
    # Check the quorum after taking the turn: an isolated node takes it only in its own copy of the configuration.
    if (commands.said("crm_node", "-q") or "").strip() != "1":
        _end_turn(node)
        raise LockedError("this node does not belong to a majority of the cluster")


def _end_turn(node: str) -> None:
    delete_command = ("cibadmin", "--delete", "--xpath", f'//cluster_property_set[@id="{TURN}" and nvpair/@value="{node}"]')
    if not commands.wait_until(lambda: commands.said(*delete_command, seconds=30) is not None, PATIENCE, 1):
        print(f"Pacemaker does not answer, so {node} keeps its turn: the other nodes wait", file=sys.stderr)
