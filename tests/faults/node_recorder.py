"""Sample every 20 ms, from outside the nodes, which node has the virtual IP and which is paused.

All namespaces share one kernel and one clock. One thread per node enters the node's network namespace. A node loses its
namespace when it is powered off, and gets a new one when it boots.
"""

import ctypes
import os
import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab import node as power
from lab.patience import is_cpu_starved, scale_timeout
from tests.faults.measure import Span
from tests.faults.node_commands import BY_NAME
from tests.lab.nodes import get_active_address

INTERVAL = 0.02
_CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)


class Recorder(threading.Thread):
    """Samples one node until stopped. ``held`` has the spans with the virtual IP, and ``still`` the paused spans."""

    def __init__(self, name: str, stop: threading.Event) -> None:
        """Prepare to sample the node ``name``. ``start()`` begins the sampling."""
        super().__init__(name=f"watch {name}", daemon=True)
        self.node, self.done = name, stop
        self.held: list[Span] = []
        self.still: list[Span] = []
        self._namespace = Path("/run/netns") / name
        self._local = re.compile(rf"-- {re.escape(get_active_address())}\n\s+/32 host LOCAL")
        self._inside: int | None = None
        self._every = scale_timeout(INTERVAL) if is_cpu_starved() else INTERVAL
        self._home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)

    def run(self) -> None:
        """Sample every 20 ms, or less often on a CPU-starved machine."""
        machine = power.get_machine_cgroup(BY_NAME[self.node])
        started_at: dict[str, float | None] = {"held": None, "still": None}
        while not self.done.wait(self._every):
            now = time.monotonic()
            for kind, is_true in (("held", self._holds()), ("still", machine.is_frozen())):
                begun = started_at[kind]
                if is_true and begun is None:
                    started_at[kind] = now
                elif not is_true and begun is not None:
                    getattr(self, kind).append((begun, now))
                    started_at[kind] = None
        for kind, begun in started_at.items():
            if begun is not None:
                getattr(self, kind).append((begun, time.monotonic()))
        os.close(self._home)

    def _holds(self) -> bool:
        try:
            inode = self._namespace.stat().st_ino
            if inode != self._inside:
                enter_network_namespace(self._namespace)
                self._inside = inode
            return bool(self._local.search(Path("/proc/thread-self/net/fib_trie").read_text()))
        except OSError:  # the node is off or booting; leave its namespace so that it can be deleted
            if self._inside is not None:
                _libc.setns(self._home, _CLONE_NEWNET)
                self._inside = None
            return False


def enter_network_namespace(namespace: Path) -> None:
    """Move the calling thread into a network namespace."""
    file = os.open(namespace, os.O_RDONLY)
    try:
        if _libc.setns(file, _CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"{namespace} cannot be entered")
    finally:
        os.close(file)


@contextmanager
def record_nodes() -> Iterator[dict[str, Recorder]]:
    """Sample all nodes during the block. The spans are complete when it ends."""
    stop = threading.Event()
    recorders = {name: Recorder(name, stop) for name in BY_NAME}
    for recorder in recorders.values():
        recorder.start()
    try:
        yield recorders
    finally:
        stop.set()
        for recorder in recorders.values():
            recorder.join(5)
