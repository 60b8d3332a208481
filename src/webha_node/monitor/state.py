"""A node's monitoring state, and the file through which other programs read it.

The file is world-readable, so it must not contain secrets. None always means unknown and never healthy.
"""

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path

from webha_node.monitor.codes import KINDS
from webha_node.system import files

FORMAT_VERSION = 1  # Increase this only if existing readers would go wrong, not for a new field.
STATE_PATH = Path("/run/webha-watch/state.json")


@dataclass(frozen=True)
class Problem:
    """A problem that this node has detected and that an administrator should know about."""

    code: str  # The kind of problem, as an identifier that is stable across versions.
    layer: str  # The layer, as tasks/status.py names it.
    text: str  # The message for the administrator, as worded when the problem began.
    help: str  # A command that fixes the problem or shows more detail.
    about: str = ""  # The affected node, directory or unit, if several problems can have this code.
    since: float = 0.0  # Unix time at which the problem began.

    @property
    def key(self) -> tuple[str, str]:
        """The identity of the problem from one check to the next."""
        return self.code, self.about


def create_problem(code: str, text: str, command: str, about: str = "") -> Problem:
    return Problem(code, KINDS[code].layer, text, command, about)


@dataclass(frozen=True)
class Failover:
    """A move of the virtual IP from one node to another."""

    at: float  # Unix time.
    to: str
    former: str  # The node that held the virtual IP before.
    code: str = ""  # The cause: a problem code or "planned"; empty if unknown.
    text: str = ""  # The cause as a message.


@dataclass(frozen=True)
class Measurements:
    """The measured values, which are stored under ``values`` in the state file."""

    ready: bool | None = None  # This node can serve the site: volume, database, Apache and disk space are OK.
    holds_vip: bool | None = None  # This node holds the virtual IP.
    quorum: bool | None = None  # This node is in the majority according to Corosync.
    nodes_online: int | None = None  # Number of Corosync members that this node sees, including itself.
    nodes: int = 0  # Number of configured nodes.
    galera_state: str | None = None  # wsrep_local_state_comment (Synced, Joined, …); None if MariaDB is down.
    galera_size: int | None = None  # Number of nodes in this node's Galera component.
    galera_flow_control_paused: float | None = None  # Fraction of time since the last check that writes were paused.
    volume_mounted: bool | None = None  # GlusterFS is mounted at the docroot.
    bricks_up: int | None = None  # Number of bricks to which this node's mount is connected.
    bricks: int = 0  # Number of bricks in the volume.
    files_to_heal: int | None = None  # Pending heals: files on this node's brick that another brick lacks.
    restore_point_age: float | None = None  # In seconds; also None if restore points are off or none exists yet.
    drill_age: float | None = None  # Seconds since the last successful restore drill.
    certificate_expires: float | None = None  # Unix time at which the certificate that Apache presents expires.
    # Directory to free fraction of its file system, 0 to 1.
    disk_free: Mapping[str, float] = field(default_factory=dict)
    overloaded: bool | None = None  # Visitors got a 503 within the last minute because no PHP worker was free.


def serialize_state(name: str, at: float, problems: Iterable[Problem], measurements: Measurements) -> str:
    """Return the JSON text of the state file for a check by node ``name`` at the Unix time ``at``."""
    return json.dumps(
        {
            "format": FORMAT_VERSION,
            "at": round(at, 1),
            "name": name,
            "problems": [asdict(problem) for problem in problems],
            "values": asdict(measurements),
        },
        indent=1,
    )


def write_state_file(content: str) -> None:
    """Write the state file and make it world-readable. Raises OSError."""
    STATE_PATH.parent.mkdir(parents=True, exist_ok=True)
    STATE_PATH.parent.chmod(0o755)
    files.write_atomically(STATE_PATH, f"{content}\n")


def write_or_log(path: Path, text: str) -> None:
    """Write a file atomically. A failure is only logged, because the monitor must keep running on a full disk."""
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        files.write_atomically(path, text)
    except OSError as error:
        print(f"cannot write {path}: {error}", flush=True)


def read_previous_problems() -> dict[tuple[str, str], Problem]:
    """Return the problems in the state file by key, or an empty dict if the file cannot be read.

    The file may have been written by an earlier webha-watch process.
    """
    try:
        problems = [Problem(**entry) for entry in json.loads(STATE_PATH.read_text(encoding="utf-8"))["problems"]]
    except (OSError, ValueError, KeyError, TypeError):
        return {}
    return {problem.key: problem for problem in problems}
