"""The docroot keeper's count of the files that the other bricks lack; see :mod:`webha_node.gluster.verification`."""

import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from webha_node.gluster import counters, verification
from webha_node.gluster.handles import format_handle_path, list_lacking_bricks
from webha_node.system import files

INTERVAL_SECONDS = 2.0
_PAUSE_FACTOR = 10  # a long list of pending heals may take a tenth of one CPU
_MAX_INDEX_PASSES = 3
_CLOCK_SKEW_SECONDS = 10.0


def read_brick_nodes(volume_dir: Path) -> dict[str, str]:
    """Return the node of each brick ID, such as ``fs_ha-client-0``, from glusterd's files. Raises OSError."""
    bricks = [
        dict(line.partition("=")[::2] for line in path.read_text(encoding="utf-8").splitlines())
        for path in (volume_dir / "bricks").iterdir()
    ]
    return {brick["brick-id"]: brick["hostname"] for brick in bricks if {"brick-id", "hostname"} <= brick.keys()}


def count_pending_heals(brick: Path, node_by_brick_id: dict[str, str]) -> dict[str, int]:
    """Return how many of the local brick's files each node lacks. Raises OSError.

    The index and the attributes are described in ``webha.gluster.pending_heals``. Healing a directory adds its entries
    to the index before it clears the directory, so the index is listed again until it has no new entry.
    """
    counts, seen = dict.fromkeys(node_by_brick_id.values(), 0), set[str]()
    for _ in range(_MAX_INDEX_PASSES):
        listed = {path.name for path in (brick / ".glusterfs/indices/xattrop").iterdir()}
        gfids = {name for name in listed - seen if not name.startswith("xattrop-")}
        if not gfids:
            break
        seen |= gfids
        for gfid in gfids:
            with suppress(FileNotFoundError):  # deleted since
                for brick_id in node_by_brick_id.keys() & list_lacking_bricks(brick / format_handle_path(gfid)):
                    counts[node_by_brick_id[brick_id]] += 1
    return counts


def publish_heal_report(brick: Path, volume_dir: Path, known_counters: Mapping[str, int] | None = None) -> None:
    """Write the heal report for the next heartbeat. A node without a readable, filled brick has none."""
    counted_at, pending = time.time(), None
    if not verification.UNFILLED_MARKER_PATH.exists() and not counters.OUTDATED_MARKER_PATH.exists():
        with suppress(OSError):
            pending = count_pending_heals(brick, read_brick_nodes(volume_dir))
    if pending is None:
        verification.HEAL_REPORT_PATH.unlink(missing_ok=True)
    else:
        report = verification.format_heal_report(counted_at, pending, known_counters)
        files.write_atomically(verification.HEAL_REPORT_PATH, report)


def record_filled_brick(name: str, brick: Path) -> None:
    """Remove the marker of a new brick once the other nodes report that it lacks nothing. Raises OSError."""
    marker = verification.UNFILLED_MARKER_PATH
    if marker.exists():
        joined_at = marker.stat().st_mtime + _CLOCK_SKEW_SECONDS
        if not verification.describe_copy_problem(name, verification.read_heartbeats(brick), joined_at):
            marker.unlink()
            print("the new brick is filled")


def report_forever(name: str, brick: Path, volume_dir: Path, root: str) -> None:
    """Keep the heal report current. It has its own thread, because the keeper's checks stall when a node is lost."""
    counter_keeper = counters.CounterKeeper(name, brick, root)
    while True:
        started_at = time.thread_time()  # a stalled disk must not lengthen the pause
        with suppress(OSError):  # the disk is full, or this node has no brick
            counter_keeper.check_and_advance()
        with suppress(OSError):  # an old report is recognised by its time
            publish_heal_report(brick, volume_dir, counter_keeper.announced)
            record_filled_brick(name, brick)
        time.sleep(max(INTERVAL_SECONDS, _PAUSE_FACTOR * (time.thread_time() - started_at)))
