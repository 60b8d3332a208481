"""Power cuts that lose unsynced data, on nodes that have their own disk (lab/disk.py)."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

from lab import disk, network
from lab.layout import Node
from lab.node import get_machine_cgroup, is_on, switch_off

_MARKER_PATH = "var/tmp/webha-lab-unsynced"
_MARKER_CONTENT = b"A power cut must lose this line.\n"


def write_unsynced_marker(*nodes: Node) -> None:
    """Write the file whose loss :func:`cut_power` reports, unless it exists.

    Call this before a trial's writes to learn whether anything flushed them. A plain ``sync`` on the host or in any
    container flushes all nodes' disks.
    """
    for node in nodes:
        # The marker may exist, and the disk may be full or broken.
        with contextlib.suppress(OSError), (node.root / _MARKER_PATH).open("xb") as file:
            file.write(_MARKER_CONTENT)


def cut_power(*nodes: Node) -> dict[str, bool]:
    """Cut the power of the nodes at the same instant. Return whether each lost its unsynced marker, by name.

    Only running containers with their own disk get a marker. The result is False for other nodes.
    """
    running = [node for node in nodes if is_on(node)]
    with_own_disk = [node for node in running if node.has_own_disk]
    write_unsynced_marker(*with_own_disk)

    def finish_cut(node: Node) -> bool:
        try:
            if network.has_cable(node.name, node.cable_namespace):
                network.set_link_down(node)
            if node in with_own_disk:
                for loop_disk in disk.list_disks(node):
                    loop_disk.shut_down()
        finally:
            switch_off(node)
        if node not in with_own_disk:
            return False
        for loop_disk in disk.list_disks(node):
            loop_disk.unmount()
            loop_disk.mount()
        return not _remove_marker(node)

    for node in running:  # no process may react to the loss of its disk, or of another node
        with contextlib.suppress(FileNotFoundError):  # the node is between two boots
            get_machine_cgroup(node).freeze(timeout=0)
    with ThreadPoolExecutor(len(nodes)) as pool:
        return dict(zip((node.name for node in nodes), pool.map(finish_cut, nodes), strict=True))


def _remove_marker(node: Node) -> bool:
    """Remove the marker durably, and return True if it was intact."""
    marker = node.root / _MARKER_PATH
    if not marker.exists():
        return False
    is_intact = marker.read_bytes() == _MARKER_CONTENT
    marker.unlink()
    disk.sync_disks(node)
    return is_intact
