"""Checks of a Gluster client's mount and connections."""

import subprocess
import threading
from pathlib import Path

from webha_node.system import commands

GLUSTERD_PORT = "24007"
STAT_TIMEOUT_SECONDS = 5.0


def stat_mount(root: str) -> subprocess.CompletedProcess[str]:
    """Stat the root of a mount with a timeout, and return a result like that of stat(1).

    The call runs in a thread, which is abandoned if the mount hangs.
    """
    result = subprocess.CompletedProcess((), commands.EXIT_TIMED_OUT, "", "")

    def stat_root() -> None:
        try:
            Path(root).stat()
            result.returncode = 0
        except OSError as error:
            result.returncode, result.stderr = 1, str(error)

    thread = threading.Thread(target=stat_root, daemon=True)
    thread.start()
    thread.join(STAT_TIMEOUT_SECONDS)
    return result


def parse_connected_brick_addresses(ss_output: str, pid: str) -> set[str]:
    """Return the addresses of the bricks to which process ``pid`` is connected, from ``ss -Htnp``."""
    addresses = set()
    for line in ss_output.splitlines():
        if f"pid={pid}," in line:
            peer_address, _, port = line.split()[3].rpartition(":")
            if port != GLUSTERD_PORT:
                addresses.add(peer_address)
    return addresses


def read_socket_inodes(pid: str) -> frozenset[str] | None:
    """Return the inodes of a process's open sockets.

    Returns None if the process has no sockets, has exited, or closed a file while the list was being read.
    """
    try:
        targets = [str(link.readlink()) for link in Path("/proc", pid, "fd").iterdir()]
    except OSError:
        return None
    return frozenset(target for target in targets if target.startswith("socket:")) or None
