"""What a node knows of itself and of the cluster, and the file that others read it from. Everybody on the node may read it: no secrets.

None is "unknown", never "fine".
"""

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path

from webha_node import files

FORMAT = 1  # another one only where a reader of this one would go wrong; a field more is none
PATH = Path("/run/webha-watch/state.json")


@dataclass(frozen=True)
class Problem:
    """Something that a person should know of, as this node sees it."""

    code: str  # what kind of problem: a word that stays the same from version to version
    layer: str  # as tasks/status.py names it
    text: str  # a sentence for a person, as it was when the problem began
    help: str  # the command that helps, or shows more
    about: str = ""  # what it is about, where there may be several of this code: a node, a folder, a unit
    since: float = 0.0  # seconds of the epoch

    @property
    def key(self) -> tuple[str, str]:
        """What it is known by from one look to the next."""
        return self.code, self.about


@dataclass(frozen=True)
class Failover:
    """The virtual IP went from one node to another."""

    at: float  # seconds of the epoch
    to: str
    former: str  # the node that had it before
    code: str = ""  # why, as a problem's code, or "planned"; empty: not known
    text: str = ""  # the same in a sentence


@dataclass(frozen=True)
class Seen:
    """What was measured. The fields of ``values`` in the file."""

    ready: bool | None = None  # this node could serve the site now: volume, database, Apache and room are well
    holds_vip: bool | None = None  # it has the virtual IP
    quorum: bool | None = None  # it is in the majority, as Corosync says
    nodes_online: int | None = None  # members of Corosync that this node sees, itself included
    nodes: int = 0  # how many there are
    galera_state: str | None = None  # wsrep_local_state_comment: Synced, Joined, …; None also where MariaDB is down
    galera_size: int | None = None  # nodes in the database's component
    galera_flow_control_paused: float | None = None  # part of the time since the last look that writes waited
    volume_mounted: bool | None = None  # the docroot is GlusterFS
    bricks_up: int | None = None  # bricks that this node's docroot is connected to
    bricks: int = 0  # how many there are
    files_to_heal: int | None = None  # files that this node's brick has and another one lacks
    restore_point_age: float | None = None  # seconds; None also where no restore points are made, or none is there yet
    drill_age: float | None = None  # seconds since a restore point was tried with success
    certificate_expires: float | None = None  # of the site's certificate, as Apache shows it: seconds of the epoch
    disk_free: Mapping[str, float] = field(default_factory=dict)  # folder to the free part of its file system, 0 to 1
    overloaded: bool | None = None  # visitors got 503 within the last minute because no PHP worker was free


def text(name: str, at: float, problems: Iterable[Problem], seen: Seen) -> str:
    """Return the file: ``at`` (seconds of the epoch) this look was made by the node ``name``."""
    return json.dumps(
        {
            "format": FORMAT,
            "at": round(at, 1),
            "name": name,
            "problems": [asdict(one) for one in problems],
            "values": asdict(seen),
        },
        indent=1,
    )


def write(content: str) -> None:
    """Write the file for everybody. Raises OSError."""
    PATH.parent.mkdir(parents=True, exist_ok=True)
    PATH.parent.chmod(0o755)
    files.replace(PATH, f"{content}\n")


def known() -> dict[tuple[str, str], Problem]:
    """Return the problems of the last look, also of a program that ran before this one; none where there is no such file."""
    try:
        found = [Problem(**one) for one in json.loads(PATH.read_text(encoding="utf-8"))["problems"]]
    except (OSError, ValueError, KeyError, TypeError):
        return {}
    return {one.key: one for one in found}
