"""Checks that this node's Gluster brick is up to date before it is read in place of the volume."""

import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from subprocess import CompletedProcess

from webha_node.gluster import verification
from webha_node.gluster.heal_info import DISCONNECTED_BRICK, BrickHealCounts, parse_heal_counts, parse_heal_summary
from webha_node.system import sites
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError

HEAL_TIMEOUT_SECONDS = 900.0  # time to wait for pending heals to finish
RECONNECT_TIMEOUT_SECONDS = 60.0  # time to wait for this node's brick to reconnect
_BRIEF_TIMEOUT_SECONDS = 15.0
MAX_INSPECTED_FILES = 2000
_POLL_SECONDS = 2.0
_SPLIT_BRAIN = "files of the volume are in split-brain"


class HealError(ChangeError):
    """The error of a brick that may be out of date."""


class LocalBrickError(HealError):
    """The error of a brick that is unusable, while another node's may be usable."""


def describe_heal_problem(counts_by_brick: Mapping[str, BrickHealCounts]) -> str:
    """Describe any split-brain or pending heals while all bricks are connected; "" if there are none."""
    if split_bricks := [name for name, brick in counts_by_brick.items() if brick.split]:
        return f"{_SPLIT_BRAIN} on {', '.join(split_bricks)}"
    pending_counts = {name: brick.pending for name, brick in counts_by_brick.items()}
    return _describe_pending_heals(pending_counts) if any(pending_counts.values()) else ""


def describe_degraded_heal_problem(
    first_counts: Mapping[str, int | None], second_counts: Mapping[str, int | None], local_brick: str
) -> str:
    """Return why the local brick may be out of date while another brick is down, or "".

    ``second_counts`` must be read right after ``first_counts``. The heal lists of the connected bricks grow by every
    write that the disconnected brick misses. A write that reached all connected bricks is in each of their lists, and
    in the local one by the second count at the latest. If another brick lists more entries than the local one, the
    local brick may lack them too.

    Only counts are compared, not names. A backlog no larger than the number of files that pages wrote between the two
    counts goes unnoticed.
    """
    local_count = second_counts.get(local_brick)
    if local_count is None:
        return _describe_disconnected_brick(local_brick)
    may_lack_files = any((count or 0) > local_count for count in first_counts.values())
    return _describe_pending_heals(first_counts) if may_lack_files else ""


@dataclass(frozen=True)
class LocalBrick:
    """This node's name, and its brick of the volume."""

    name: str
    brick: str
    volume: str

    def __str__(self) -> str:
        return f"{self.name}:{self.brick}"

    def is_present(self) -> bool:
        """Return False on a node that only mounts the volume, such as the fourth."""
        return Path(self.brick, ".glusterfs").is_dir()

    def locate_site(self, root: Path) -> Path:
        """Return where the brick stores the site's folder ``root``."""
        return sites.get_site_root(Path(self.brick), sites.get_site_name(root))

    def read_heartbeats(self) -> list[verification.Heartbeat]:
        """Return the other nodes' recent heartbeats."""
        since = time.time() - verification.MAX_REPORT_AGE_SECONDS
        with suppress(OSError):
            heartbeats = verification.read_heartbeats(Path(self.brick))
            return [beat for beat in heartbeats if beat.node != self.name and beat.written_at > since]
        return []

    def read_backlog(self) -> int:
        """Return the highest number of files that this brick lacks according to another node."""
        return max((heartbeat.pending.get(self.name, 0) for heartbeat in self.read_heartbeats()), default=0)

    def is_catching_up(self) -> bool:
        """Return True if the brick is new, or another node reports files that it lacks."""
        return verification.UNFILLED_MARKER_PATH.exists() or self.read_backlog() > 0


def find_readable_copy(brick: LocalBrick, root: Path) -> Path:
    """Return the site's folder on the brick if that is up to date, and otherwise the much slower ``root`` itself."""
    if not brick.locate_site(root).is_dir() or brick.is_catching_up():
        return root
    try:
        wait_until_healed(brick, timeout=_BRIEF_TIMEOUT_SECONDS)
    except HealError:
        return root
    return brick.locate_site(root)


def wait_until_healed(
    brick: LocalBrick, describe_other_problem: Callable[[], str] = str, timeout: float = HEAL_TIMEOUT_SECONDS
) -> None:
    """Wait until the local brick has all of the volume's files. Raises HealError on timeout.

    ``describe_other_problem`` is an additional check that returns a reason to keep waiting, or "".
    """
    started_at, since = time.monotonic(), time.time()
    while True:
        problem = _query_heal_problem(brick, since) or describe_other_problem()
        if not problem:
            return
        elapsed = time.monotonic() - started_at
        if elapsed > RECONNECT_TIMEOUT_SECONDS and problem == _describe_disconnected_brick(str(brick)):
            raise LocalBrickError(problem)
        if elapsed > min(timeout, _BRIEF_TIMEOUT_SECONDS) and problem.startswith(_SPLIT_BRAIN):
            raise HealError(problem)  # neither waiting nor another node would help
        if elapsed > timeout:
            raise (LocalBrickError if brick.is_catching_up() else HealError)(
                f"{problem}: this brick may be out of date; see {TaskHint('status')}"
            )
        time.sleep(_POLL_SECONDS)


def _query_heal_problem(brick: LocalBrick, since: float) -> str:
    """Query Gluster and return why the local brick may be out of date, or "".

    The heal counts are read first, because that is fast. They do not say which brick is behind, but the other nodes'
    reports from after ``since`` do. Otherwise the heal summary follows, which inspects each file. The counts cover only
    the ``xattrop`` index (glusterfs 10 and 11, afr_shd_get_index_count). The summary also covers ``dirty``, which lists
    files whose client died in the middle of a write.
    """
    volume, local_brick = brick.volume, str(brick)
    pending_counts = _query_heal_counts(volume)
    if not pending_counts:
        reported = [count for heartbeat in brick.read_heartbeats() for count in heartbeat.pending.values()]
        if max(reported, default=0) > MAX_INSPECTED_FILES:  # the summary would take many minutes
            return "glusterd does not report how many files need healing"
    if pending_counts and local_brick not in pending_counts:
        raise LocalBrickError(
            f"{local_brick} is not a brick of {volume}, so this node cannot save or copy the site. To make another "
            f"node active, run {TaskHint('maintenance', node=brick.name)} and then {TaskHint('back', node=brick.name)}"
        )
    if None in pending_counts.values():
        return describe_degraded_heal_problem(pending_counts, _query_heal_counts(volume), local_brick)
    backlog = max((count or 0 for count in pending_counts.values()), default=0)
    is_confirmed = bool(backlog) and _is_confirmed_complete(brick, pending_counts, since)
    if backlog > MAX_INSPECTED_FILES:
        return "" if is_confirmed else _describe_pending_heals(pending_counts)
    result = run_heal_command(volume, "info", "summary")
    summary = parse_heal_summary(result.stdout) if result.returncode == 0 else {}
    if not summary or DISCONNECTED_BRICK in summary.values():
        return (
            f"cannot tell whether files need healing ({(result.stderr or result.stdout).strip()[-200:]}; check "
            f"gluster volume heal {volume} info)"
        )
    if is_confirmed and not any(counts.split for counts in summary.values()):
        return ""
    return describe_heal_problem(summary)


def _query_heal_counts(volume: str) -> dict[str, int | None]:
    return parse_heal_counts(run_heal_command(volume, "statistics", "heal-count").stdout)


def _is_confirmed_complete(brick: LocalBrick, pending_counts: Mapping[str, int | None], since: float) -> bool:
    """Return True if every other brick with pending heals has reported that none of them is for the local one."""
    heartbeats = {heartbeat.node: heartbeat for heartbeat in brick.read_heartbeats()}
    latest = time.time() + 1  # a later heartbeat arrived before this node's clock went back
    confirming = {
        node
        for node, beat in heartbeats.items()
        if beat.counted_at > since and beat.written_at <= latest and beat.pending.get(brick.name) == 0
    }
    unfilled = {node for node, beat in heartbeats.items() if not beat.counted_at}  # a new brick makes no reports
    accusing = {name.partition(":")[0] for name, count in pending_counts.items() if count}
    return bool(confirming) and accusing <= {brick.name, *confirming, *unfilled}


def run_heal_command(volume: str, *args: str) -> CompletedProcess[str]:
    """Run ``gluster volume heal`` with the given arguments and return the completed process."""
    return run("gluster", "--mode=script", "volume", "heal", volume, *args, seconds=600)


def _describe_disconnected_brick(local_brick: str) -> str:
    return f"the brick {local_brick} is not connected to its volume"


def _describe_pending_heals(pending_counts: Mapping[str, int | None]) -> str:
    return (
        "files of the volume need healing "
        f"({', '.join(f'{number} on {name}' for name, number in pending_counts.items() if number is not None)})"
    )
