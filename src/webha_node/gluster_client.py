"""Reads the state of a Gluster client: its mount and its connections."""

import subprocess
import threading
from pathlib import Path

from webha_node import commands

MANAGEMENT = "24007"
STAT_TIMEOUT = 5.0


def stat_mount(root: str) -> subprocess.CompletedProcess[str]:
    """Stat the mount's root, in a thread that is left behind if the mount hangs. Returns what stat(1) would."""
    result = subprocess.CompletedProcess((), commands.TIMED_OUT, "", "")

    def stat() -> None:
        try:
            Path(root).stat()
            result.returncode = 0
        except OSError as error:
            result.returncode, result.stderr = 1, str(error)

    thread = threading.Thread(target=stat, daemon=True)
    thread.start()
    thread.join(STAT_TIMEOUT)
    return result


def connected(sockets: str, pid: str) -> set[str]:
    """Return the addresses whose bricks the process is connected to, from ``ss -Htnp``."""
    found = set()
    for line in sockets.splitlines():
        if f"pid={pid}," in line:
            where, _, port = line.split()[3].rpartition(":")
            if port != MANAGEMENT:
                found.add(where)
    return found


def read_sockets(pid: str) -> frozenset[str] | None:
    """Return the process's sockets, by inode. None if it has ended, or closed a file at this very moment."""
    try:
        targets = [str(link.readlink()) for link in Path("/proc", pid, "fd").iterdir()]
    except OSError:
        return None
    return frozenset(target for target in targets if target.startswith("socket:")) or None
