"""Checks that this node's Gluster brick is up to date before it is backed up."""

import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from subprocess import CompletedProcess

from webha_node.backup.repository import BackupError, OwnError
from webha_node.commands import run

HEALED = 900.0  # time to wait for pending heals to finish
RESTARTED = 60.0  # time to wait for this node's brick to reconnect
_STEP = 2.0
_WORDS = "Total Number of entries", "Number of entries in split-brain"


@dataclass(frozen=True)
class Brick:
    """The heal counts of one brick. Both are None if the brick did not answer."""

    pending: int | None  # entries that other bricks lack, including those being healed right now
    split: int | None  # entries in split-brain


AWAY = Brick(None, None)


def bricks(text: str) -> dict[str, Brick]:
    """Parse ``gluster volume heal VOLUME info summary`` into heal counts by HOST:PATH."""
    counts_by_brick = {}
    for block in re.split(r"^Brick ", text, flags=re.MULTILINE)[1:]:
        name, *lines = block.splitlines()
        fields = dict(line.partition(": ")[::2] for line in lines)
        connected = fields.get("Status") == "Connected"
        counts_by_brick[name.strip()] = Brick(*(_number(fields.get(key, "")) if connected else None for key in _WORDS))
    return counts_by_brick


def owed(counts_by_brick: Mapping[str, Brick]) -> str:
    """Describe any split-brain or pending heals while all bricks are connected; "" if there are none."""
    if split_bricks := [name for name, brick in counts_by_brick.items() if brick.split]:
        return f"files of the volume are in split-brain on {', '.join(split_bricks)}"
    return (
        _describe({name: brick.pending for name, brick in counts_by_brick.items()})
        if any(brick.pending for brick in counts_by_brick.values())
        else ""
    )


def counts(text: str) -> dict[str, int | None]:
    """Parse ``gluster volume heal VOLUME statistics heal-count`` into pending heals per brick.

    The count is None for a brick that did not answer.
    """
    matches = re.findall(r"^Brick (\S+)\n(?:Number of entries: (\d+))?", text, re.MULTILINE)
    return {name: _number(number) for name, number in matches}


def owed_with_one_away(first_counts: Mapping[str, int | None], second_counts: Mapping[str, int | None], local_brick: str) -> str:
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
        return _away(local_brick)
    return _describe(first_counts) if any((count or 0) > local_count for count in first_counts.values()) else ""


def wait(volume: str, local_brick: str, describe_other_problem: Callable[[], str]) -> None:
    """Wait until the local brick has all of the volume's files. Raises BackupError on timeout.

    ``describe_other_problem`` is an additional check that returns a reason to keep waiting, or "".
    """
    started_at = time.monotonic()
    while True:
        problem = _owed(volume, local_brick) or describe_other_problem()
        if not problem:
            return
        elapsed = time.monotonic() - started_at
        if elapsed > RESTARTED and problem == _away(local_brick):
            raise OwnError(problem)
        if elapsed > HEALED:
            raise BackupError(
                f"{problem}: this brick may be out of date, so no restore point is made from it; see tasks/status.py"
            )
        time.sleep(_STEP)


def _owed(volume: str, local_brick: str) -> str:
    """Query Gluster and return why the local brick may be out of date, or "".

    The heal counts are read first, because that is fast. If all bricks are connected, the heal summary follows, which
    inspects each file. The counts cover only the ``xattrop`` index (glusterfs 10 and 11, afr_shd_get_index_count). The
    summary also covers ``dirty``, which lists files whose client died in the middle of a write.
    """
    pending_counts = counts(heal_command(volume, "statistics", "heal-count").stdout)
    if pending_counts and local_brick not in pending_counts:
        raise OwnError(f"{local_brick} is not a brick of {volume}: another node makes the restore points")
    if None in pending_counts.values():
        return owed_with_one_away(pending_counts, counts(heal_command(volume, "statistics", "heal-count").stdout), local_brick)
    result = heal_command(volume, "info", "summary")
    summary = bricks(result.stdout) if result.returncode == 0 else {}
    if not summary or AWAY in summary.values():
        return f"cannot tell whether files need healing ({(result.stderr or result.stdout).strip()[-200:]})"
    return owed(summary)


def heal_command(volume: str, *args: str) -> CompletedProcess[str]:
    """Run ``gluster volume heal`` with the given arguments and return the completed process."""
    return run("gluster", "--mode=script", "volume", "heal", volume, *args, seconds=600)


def _away(local_brick: str) -> str:
    return f"the brick {local_brick} is not connected to its volume"


def _describe(pending_counts: Mapping[str, int | None]) -> str:
    return f"files of the volume need healing ({', '.join(f'{number} on {name}' for name, number in pending_counts.items() if number is not None)})"


def _number(text: str) -> int | None:
    return int(text) if text.isdigit() else None
