"""The record on a node's brick that tells whether its copy of the files is complete.

Gluster notes a missed write only on the bricks that received it, so a brick cannot tell by itself that it lacks files.
Every node therefore adds to its heartbeat on the volume how many files each other node still lacks. The write that
makes a returning node's brick look current then also says that the brick is behind (decision 0036).
"""

import json
from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path

HEARTBEAT_PREFIX = ".webha-ready."  # followed by the node's name; the file has the time, then the heal report
PROBE_PREFIX = ".webha-probe."  # of files that exist only during a trial write
HEAL_REPORT_PATH = Path("/run/webha/pending-heals.json")  # written by the docroot keeper
# Exists from the moment that an empty brick joins the volume until the other nodes report that it is filled.
UNFILLED_MARKER_PATH = Path("/var/lib/webha/gluster-unfilled")
# Lets Apache serve uploads from the brick (webha_node.gluster.freshness).
COMPLETE_MARKER_PATH = Path("/run/webha/brick-complete")
DOUBT_MARKER_PATH = Path("/var/lib/webha/gluster-in-doubt")  # exists while a comparison doubts the brick's copy
BRICK_STATE_DIR = ".glusterfs/webha"  # in a brick; Gluster neither shows nor replicates it
MAX_REPORT_AGE_SECONDS = 60.0  # measured against the newest heartbeat


@dataclass(frozen=True)
class Heartbeat:
    """Another node's last heartbeat on this node's brick. Times are seconds since the epoch."""

    node: str
    written_at: float
    counted_at: float = 0.0  # 0 if the heartbeat has no heal report, as before version 0.5
    pending: Mapping[str, int] = field(default_factory=dict)  # the files that each brick lacks, by its node
    counters: Mapping[str, int] = field(default_factory=dict)  # see webha_node.gluster.counters


def format_heal_report(counted_at: float, pending: Mapping[str, int], counters: Mapping[str, int] | None = None) -> str:
    return json.dumps({"at": round(counted_at, 1), "pending": dict(pending), "counters": dict(counters or {})})


def read_heal_report() -> str:
    """Return this node's heal report, or an empty string if it has none."""
    with suppress(OSError):
        return HEAL_REPORT_PATH.read_text(encoding="utf-8")
    return ""


def read_own_heals() -> Heartbeat:
    """Return this node's heal report, as the other nodes will see it in its heartbeat."""
    return parse_heartbeat("", 0, read_heal_report())


def format_heartbeat(now: float) -> str:
    return f"{now:.0f}\n{read_heal_report()}\n"


def parse_heartbeat(node: str, written_at: float, report: str) -> Heartbeat:
    """Return the heartbeat with the heal report ``report``; an unreadable report counts as none."""
    try:
        fields = json.loads(report)
        pending = {str(name): int(count) for name, count in fields["pending"].items()}
        counters = {str(name): int(value) for name, value in fields.get("counters", {}).items()}
        return Heartbeat(node, written_at, float(fields["at"]), pending, counters)
    except (ValueError, KeyError, TypeError, AttributeError):
        return Heartbeat(node, written_at)


def read_heartbeats(brick: Path) -> list[Heartbeat]:
    """Return the heartbeats that have reached a local brick. Raises OSError."""
    return [_read_heartbeat(path) for path in brick.glob(f"{HEARTBEAT_PREFIX}*")]


def _read_heartbeat(path: Path) -> Heartbeat:
    """Read a heartbeat. If its node's clock is ahead of the local one, its report is dated by the local clock."""
    written_at = path.stat().st_mtime  # first, so that an old report never gets a new time
    sent_at, report, *_ = *path.read_text(encoding="utf-8", errors="replace").splitlines(), "", ""
    heartbeat = parse_heartbeat(path.name.removeprefix(HEARTBEAT_PREFIX), written_at, report)
    lead = int(sent_at) - written_at if sent_at.isdecimal() and heartbeat.counted_at else 0
    return replace(heartbeat, counted_at=heartbeat.counted_at - lead) if lead > 1 else heartbeat


def describe_copy_problem(name: str, heartbeats: Iterable[Heartbeat], since: float = 0.0) -> str:
    """Return why node ``name``'s copy is not known to be complete as of the last heartbeat, or "" if it is.

    Heal reports from before ``since`` are ignored.
    """
    others = [heartbeat for heartbeat in heartbeats if heartbeat.node != name]
    newest = max((heartbeat.written_at for heartbeat in others), default=0.0)
    oldest_valid = max(since, newest - MAX_REPORT_AGE_SECONDS)
    counts = [other.pending[name] for other in others if other.counted_at > oldest_valid and name in other.pending]
    if not counts:
        return "no other node has confirmed that its copy is complete"
    return f"it was still catching up, and lacks at least {max(counts)} files or folders" if any(counts) else ""
