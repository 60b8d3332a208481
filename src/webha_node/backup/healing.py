"""Checks that this node's Gluster brick is up to date before it is backed up."""

import time
from collections.abc import Callable, Mapping
from subprocess import CompletedProcess

from webha_node.backup.repository import BackupError, LocalBackupError
from webha_node.gluster.heal_info import DISCONNECTED_BRICK, BrickHealCounts, parse_heal_counts, parse_heal_summary
from webha_node.system.commands import run

HEAL_TIMEOUT_SECONDS = 900.0  # time to wait for pending heals to finish
RECONNECT_TIMEOUT_SECONDS = 60.0  # time to wait for this node's brick to reconnect
_POLL_SECONDS = 2.0


def describe_heal_problem(counts_by_brick: Mapping[str, BrickHealCounts]) -> str:
    """Describe any split-brain or pending heals while all bricks are connected; "" if there are none."""
    if split_bricks := [name for name, brick in counts_by_brick.items() if brick.split]:
        return f"files of the volume are in split-brain on {', '.join(split_bricks)}"
    return (
        _describe_pending_heals({name: brick.pending for name, brick in counts_by_brick.items()})
        if any(brick.pending for brick in counts_by_brick.values())
        else ""
    )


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
    return (
        _describe_pending_heals(first_counts)
        if any((count or 0) > local_count for count in first_counts.values())
        else ""
    )


def wait_until_healed(volume: str, local_brick: str, describe_other_problem: Callable[[], str]) -> None:
    """Wait until the local brick has all of the volume's files. Raises BackupError on timeout.

    ``describe_other_problem`` is an additional check that returns a reason to keep waiting, or "".
    """
    started_at = time.monotonic()
    while True:
        problem = _query_heal_problem(volume, local_brick) or describe_other_problem()
        if not problem:
            return
        elapsed = time.monotonic() - started_at
        if elapsed > RECONNECT_TIMEOUT_SECONDS and problem == _describe_disconnected_brick(local_brick):
            raise LocalBackupError(problem)
        if elapsed > HEAL_TIMEOUT_SECONDS:
            raise BackupError(
                f"{problem}: this brick may be out of date, so no restore point is made from it; see tasks/status.py"
            )
        time.sleep(_POLL_SECONDS)


def _query_heal_problem(volume: str, local_brick: str) -> str:
    """Query Gluster and return why the local brick may be out of date, or "".

    The heal counts are read first, because that is fast. If all bricks are connected, the heal summary follows, which
    inspects each file. The counts cover only the ``xattrop`` index (glusterfs 10 and 11, afr_shd_get_index_count). The
    summary also covers ``dirty``, which lists files whose client died in the middle of a write.
    """
    pending_counts = parse_heal_counts(run_heal_command(volume, "statistics", "heal-count").stdout)
    if pending_counts and local_brick not in pending_counts:
        raise LocalBackupError(f"{local_brick} is not a brick of {volume}: another node makes the restore points")
    if None in pending_counts.values():
        return describe_degraded_heal_problem(
            pending_counts, parse_heal_counts(run_heal_command(volume, "statistics", "heal-count").stdout), local_brick
        )
    result = run_heal_command(volume, "info", "summary")
    summary = parse_heal_summary(result.stdout) if result.returncode == 0 else {}
    if not summary or DISCONNECTED_BRICK in summary.values():
        return (
            f"cannot tell whether files need healing ({(result.stderr or result.stdout).strip()[-200:]}; check "
            f"gluster volume heal {volume} info)"
        )
    return describe_heal_problem(summary)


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
