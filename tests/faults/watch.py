"""Who holds the virtual IP, and who stands still, read from outside the nodes every 20 ms: no node can hide it or be
late.

All namespaces share one kernel and one clock. A thread per node enters the node's network namespace; a node that is
switched off loses its namespace, one that boots has a new one.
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
from tests.faults.reach import BY_NAME
from tests.lab.nodes import get_active_address

EVERY = 0.02
_CLONE_NEWNET = 0x40000000
_libc = ctypes.CDLL(None, use_errno=True)


class Recorder(threading.Thread):
    """Follows one node until it is told to stop; ``held`` and ``still`` are what it saw."""

    def __init__(self, name: str, stop: threading.Event) -> None:
        """Say whom to follow; ``start()`` begins."""
        super().__init__(name=f"watch {name}", daemon=True)
        self.node, self.done = name, stop
        self.held: list[Span] = []
        self.still: list[Span] = []
        self._namespace = Path("/run/netns") / name
        self._local = re.compile(rf"-- {re.escape(get_active_address())}\n\s+/32 host LOCAL")
        self._inside: int | None = None
        self._every = scale_timeout(EVERY) if is_cpu_starved() else EVERY
        self._home = os.open("/proc/thread-self/ns/net", os.O_RDONLY)

    def run(self) -> None:
        """Look, every 20 ms; less often on a starved machine."""
        machine = power.get_machine_cgroup(BY_NAME[self.node])
        before: dict[str, float | None] = {"held": None, "still": None}
        while not self.done.wait(self._every):
            now = time.monotonic()
            for what, seen in (("held", self._holds()), ("still", machine.is_frozen())):
                begun = before[what]
                if seen and begun is None:
                    before[what] = now
                elif not seen and begun is not None:
                    getattr(self, what).append((begun, now))
                    before[what] = None
        for what, begun in before.items():
            if begun is not None:
                getattr(self, what).append((begun, time.monotonic()))
        os.close(self._home)

    def _holds(self) -> bool:
        try:
            there = self._namespace.stat().st_ino
            if there != self._inside:
                enter_network_namespace(self._namespace)
                self._inside = there
            return bool(self._local.search(Path("/proc/thread-self/net/fib_trie").read_text()))
        except OSError:  # off, or on its way there or back: a namespace that is still occupied would not go away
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
def watching() -> Iterator[dict[str, Recorder]]:
    """Follow all nodes; their spans are complete when it has ended."""
    stop = threading.Event()
    recorders = {name: Recorder(name, stop) for name in BY_NAME}
    for one in recorders.values():
        one.start()
    try:
        yield recorders
    finally:
        stop.set()
        for one in recorders.values():
            one.join(5)
