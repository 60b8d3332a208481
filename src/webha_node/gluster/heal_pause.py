"""Keep self-heal from filling a disk that a brick shares with the database.

A brick at ``storage.reserve`` refuses the sites' writes, but accepts the same data from another node's self-heal
daemon (glusterfs issue 869). The guards therefore report a short disk to each other, and stop their daemons. The
docroot keeper starts its daemon again once the pause has expired. Deletions still reach the brick meanwhile.
"""

import os
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from webha_node.gluster import verification
from webha_node.system import files
from webha_node.system.commands import start_detached
from webha_node.system.disk_space import compute_database_margin

DAEMON_PATTERN = "^/usr/sbin/glusterfs .*glustershd"  # anchored, so that a reader of glustershd.log does not match
MARKER_PATH = Path("/run/webha/healing-paused")  # names the nodes that are short of space
MAX_MARKER_AGE_SECONDS = 15.0
# Healing may use the rest of the margin, so that a volume that is merely full can still fill a new brick.
_KEPT_SHARE = 0.6


def is_short_of_space(brick: str, database: str = "/var/lib/mysql") -> bool:
    """Return True if the brick shares the database's disk, and has used up too much of the space kept for that."""
    with suppress(OSError):
        disk = os.statvfs(brick)
        is_shared = disk.f_blocks == os.statvfs(database).f_blocks  # subvolumes of one disk have different IDs
        margin = compute_database_margin(disk.f_blocks * disk.f_frsize)
        return is_shared and disk.f_bavail * disk.f_frsize < _KEPT_SHARE * margin
    return False


def pause_healing(short_nodes: Collection[str]) -> None:
    """Record the pause, and stop this node's self-heal daemon if it has files for one of the nodes. Raises OSError."""
    files.write_atomically(MARKER_PATH, "\n".join(sorted(short_nodes)))
    pending = verification.read_own_heals().pending
    if any(map(pending.get, short_nodes)):
        start_detached("pkill", "-KILL", "-U0", "-f", DAEMON_PATTERN)


def read_short_nodes() -> list[str]:
    """Return the nodes for which healing is paused."""
    with suppress(OSError):
        if time.time() - MARKER_PATH.stat().st_mtime < MAX_MARKER_AGE_SECONDS:
            return MARKER_PATH.read_text(encoding="utf-8").split()
    return []


def describe_pause(short_nodes: Collection[str]) -> str:
    names = " and ".join(short_nodes)
    return f"{names} gets no new files, because the database needs the rest of its disk: free space there"
