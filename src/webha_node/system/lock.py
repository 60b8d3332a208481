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
from fcntl import LOCK_EX, LOCK_SH, flock
from pathlib import Path
from socket import gethostname
from typing import IO, Any
from uuid import uuid4

from webha_node.system import commands
from webha_node.system.files import open_descriptor, open_lock_file, try_flock
from webha_node.system.hints import format_task_files

LOCK_PATH = Path("/var/lib/webha/lock")
JOURNAL_PATH = LOCK_PATH.with_name("journal")  # the runs that changed something
MAX_LOCK_BYTES = 65536  # Only this much of the lock file is read.
MUTEX_DIR_NAME = "private"  # see _serialize_lock_access


class LockedError(Exception):
    """The lock is unavailable; the message says who holds it or why it cannot be taken."""


@dataclass(frozen=True)
class LockHolder:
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
    def file_content(self) -> bytes:
        """The content of the lock file, which is the same on every node."""
        return f"{json.dumps(asdict(self))}\n".encode()

    def __str__(self) -> str:
        """Return a description of the holder for use in a message."""
        prefix = "" if self.flock else "a run of "
        return f"{prefix}{self.who} from {self.folder} ({format_task_files(self.task)}, pid {self.pid}, {self.version})"

    def describe_lock(self, now: float) -> str:
        """Return a message that says who holds the lock and since when."""
        since = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(self.since))
        return f"{self} holds the cluster's lock since {since} ({timedelta(seconds=max(0, int(now - self.since)))} ago)"


def parse_lock_file(text: bytes) -> LockHolder | None:
    """Parse the content of a lock file into its holder, or return None if it is invalid."""
    try:
        return parse_holder_json(json.loads(text))
    except INVALID_LOCK_ERRORS:
        return None


# The exceptions that :func:`parse_holder_json` raises for invalid data.
INVALID_LOCK_ERRORS = (ValueError, KeyError, TypeError, AttributeError, OverflowError, OSError, RecursionError)


def parse_holder_json(data: Any) -> LockHolder:
    """Build a :class:`LockHolder` from the result of :func:`json.loads`."""
    who, folder, task, version = (sanitize_for_display(data[name]) for name in ("who", "folder", "task", "version"))
    nodes = tuple(map(sanitize_for_display, data.get("nodes", ())))
    since = int(data["since"])
    time.localtime(since)
    uses_flock = data.get("flock") is True
    return LockHolder(
        sanitize_for_display(data["id"]), who, folder, task, version, int(data["pid"]), since, nodes, uses_flock
    )


def sanitize_for_display(text: object) -> str:
    """Return ``text`` as one line of at most 200 characters that is safe to print on a terminal."""
    return "".join(char if char.isprintable() else "?" for char in str(text))[:200]


def describe_current_holder() -> str | None:
    """Return a message that says who holds this node's lock, or None if it is free.

    Raises OSError if the lock file cannot be read.
    """
    try:
        file = _open_for_reading()
    except FileNotFoundError:
        return None
    with file:
        lock_holder = parse_lock_file(file.read(MAX_LOCK_BYTES))
        if lock_holder is None:
            return f"{LOCK_PATH} is not a valid lock file; the cluster counts as locked"
        return None if lock_holder.flock and try_flock(file, LOCK_SH) else lock_holder.describe_lock(time.time())


def read_holder() -> LockHolder | None:
    """Return the holder that this node's lock file names, even if it has ended, or None if the file is invalid.

    Raises OSError if the lock file is missing or cannot be read.
    """
    with _open_for_reading() as file:
        return parse_lock_file(file.read(MAX_LOCK_BYTES))


def _open_for_reading() -> IO[bytes]:
    return os.fdopen(os.open(LOCK_PATH, os.O_RDONLY | os.O_NOFOLLOW), "rb")


@contextmanager
def hold_node_lock(owner: str, task: str) -> Iterator[None]:
    """Hold this node's lock for the duration of the block, so that no deploy can start.

    ``owner`` and ``task`` are shown to others, for example "unattended-upgrades" and "security updates". Requires root.
    Raises LockedError if someone else holds the lock, and OSError if that cannot be determined.
    """
    hostname = gethostname()
    new_holder = LockHolder(
        id=uuid4().hex,
        who=sanitize_for_display(owner),
        folder=f"{hostname}:{Path.cwd()}",
        task=sanitize_for_display(task),
        version="a program on the node",
        pid=os.getpid(),
        since=int(time.time()),
        nodes=(hostname,),
        flock=True,
    )
    with _serialize_lock_access():
        holder_message = describe_current_holder()
        if holder_message is not None:
            raise LockedError(holder_message)
        LOCK_PATH.parent.mkdir(exist_ok=True)
        temp_path = LOCK_PATH.with_name(".lock")
        temp_path.unlink(missing_ok=True)  # another account may have opened a leftover
        file = open_lock_file(temp_path)
        file.write(new_holder.file_content)
        file.flush()
        os.fsync(file.fileno())  # a lock that a power cut has emptied would never count as stale
        flock(file, LOCK_EX)
        temp_path.replace(LOCK_PATH)
    with file:
        try:
            yield
        finally:
            with _serialize_lock_access():
                _remove_lock_file(file)


def _remove_lock_file(file: IO[Any]) -> None:
    """Remove the lock file, and its directory if that is then empty.

    The file stays if an administrator has given the lock to someone else (``takeover=True``).
    """
    with suppress(FileNotFoundError):
        if os.path.samestat(LOCK_PATH.lstat(), os.fstat(file.fileno())):
            LOCK_PATH.unlink()
    with suppress(OSError):
        LOCK_PATH.parent.rmdir()


@contextmanager
def _serialize_lock_access() -> Iterator[None]:
    """Prevent other processes from changing the lock file for the duration of the block.

    Everything that changes the file, including deploys, briefly takes a flock on systemd's /var/lib/private. Only root
    can open that directory, it is never removed, and it can be locked on a full or read-only disk.
    """
    mutex_dir = LOCK_PATH.parent.with_name(MUTEX_DIR_NAME)
    mutex_dir.mkdir(mode=0o700, exist_ok=True)
    with open_descriptor(mutex_dir) as mutex:
        flock(mutex, LOCK_EX)
        yield


# The "turn" is a cluster-wide mutex. It is an object in Pacemaker's configuration, which every node has and stores on
# disk. Pacemaker ignores properties that it does not know. According to cibadmin(8), --create fails if an object with
# that ID exists, so only one of two competing nodes gets the turn.
TURN_PROPERTY = "webha-turn"
EXIT_ALREADY_EXISTS = 108  # crm_error(8): "Requested item already exists"
TURN_RELEASE_TIMEOUT_SECONDS = 120.0  # Long, because an upgrade may have restarted Pacemaker.


@contextmanager
def hold_cluster_turn(owner: str, task: str) -> Iterator[None]:
    """Hold this node's lock and the cluster-wide turn, so that only one node works at a time.

    No deploy and no other caller of this function runs at the same time. Raises LockedError if the lock or the turn is
    taken, or if this node is not in the cluster's majority.

    A node that dies during its turn keeps the turn, and the others wait until it has completed its next one. This stops
    whatever made one node fail from spreading to the others.
    """
    with hold_node_lock(owner, task):
        node = (commands.capture_stdout("crm_node", "-n") or "").strip()
        _acquire_turn(node)
        try:
            yield
        finally:
            _release_turn(node)


def _acquire_turn(node: str) -> None:
    nvpair = f'<nvpair id="{TURN_PROPERTY}-node" name="{TURN_PROPERTY}" value="{node}"/>'
    property_set = f'<cluster_property_set id="{TURN_PROPERTY}">{nvpair}</cluster_property_set>'
    result = commands.run("cibadmin", "--create", "-o", "crm_config", "-X", property_set, seconds=30)
    if result.returncode == EXIT_ALREADY_EXISTS:
        # This node may reuse a turn that it left behind. The process that took it is dead, because this process holds
        # the node's lock.
        turn_owner = commands.capture_stdout(
            "crm_attribute", "--type", "crm_config", "--name", TURN_PROPERTY, "--query", "--quiet", seconds=30
        )
        if turn_owner is None or turn_owner.strip() != node:
            raise LockedError(
                "only one node may be in maintenance at a time, and it is the turn of "
                f"{(turn_owner or 'another node').strip()}. If that node is permanently gone: cibadmin --delete -o "
                f"crm_config -X '<cluster_property_set id=\"{TURN_PROPERTY}\"/>'"
            )
    elif result.returncode != 0:
        raise LockedError(f"cannot record this node's maintenance turn in Pacemaker: {result.stderr.strip()}")
    # Check the quorum after taking the turn: an isolated node takes it only in its own copy of the configuration.
    if (commands.capture_stdout("crm_node", "-q") or "").strip() != "1":
        _release_turn(node)
        raise LockedError(
            "this node does not belong to a majority of the cluster (no quorum), so it cannot start maintenance"
        )


def _release_turn(node: str) -> None:
    delete_command = (
        "cibadmin",
        "--delete",
        "--xpath",
        f'//cluster_property_set[@id="{TURN_PROPERTY}" and nvpair/@value="{node}"]',
    )
    if not commands.wait_until(
        lambda: commands.capture_stdout(*delete_command, seconds=30) is not None, TURN_RELEASE_TIMEOUT_SECONDS, 1
    ):
        print(f"Pacemaker does not answer, so {node} keeps its turn: the other nodes wait", file=sys.stderr)
