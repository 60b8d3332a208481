"""How much slower this machine is than the usual one of the project: every time-out of lab and tests is multiplied by it."""

import os
import time
from collections.abc import Callable
from functools import cache

from lab.layout import NODES, SPARES, LabError, Node, has_kvm

# Rounds that Debian 12's Python makes in a quarter of a second on each processor of the usual machine, two cores of an AMD EPYC.
_WORK = 3_000_000
_USUAL = 0.25
_STARVED = 2.0
# How many times longer than a container a VM node takes: it boots a kernel, and may be emulated.
_KVM, _EMULATED = 2.0, 10.0


@cache
def slowness() -> float:
    """Return how many times as long as the usual machine this one takes now: 4 where it has a quarter left, 0.5 on one twice as fast."""
    seconds = _measured()
    if seconds > _USUAL:  # it may have been busy for a moment only
        seconds = min(seconds, _measured())
    return round(seconds / _USUAL, 1)


def factor() -> float:
    """Return what time-outs are multiplied by: WEBHA_PATIENCE, or the slowness; never less than 1 by that."""
    given = os.environ.get("WEBHA_PATIENCE")
    return float(given) if given else max(1.0, slowness())


def starved() -> bool:
    """Whether the machine is so slow that the lab alone keeps all of its processors busy."""
    return factor() >= _STARVED


def patient(seconds: float, node: Node | None = None) -> float:
    """Return the timeout for this machine and this node; without a node, for the lab's slowest one."""
    if any(candidate.vm_kind for candidate in ([node] if node else (*NODES, *SPARES))):
        seconds *= _KVM if has_kvm() else _EMULATED
    return seconds * factor()


def wait(condition: Callable[[], bool], seconds: float, complaint: str, pause: float = 0.05) -> None:
    """Wait until it is so; raise a LabError with the complaint if that takes longer than so many seconds of the usual machine."""
    deadline = time.monotonic() + patient(seconds)
    while not condition():
        if time.monotonic() > deadline:
            raise LabError(complaint)
        time.sleep(pause)


def _measured() -> float:
    """Return how long a fixed piece of work takes on all processors at once: neighbours and quotas count."""
    begin = time.monotonic()
    workers = []
    for _ in range(os.cpu_count() or 1):
        worker = os.fork()
        if not worker:
            left = _WORK
            while left:
                left -= 1
            os._exit(0)
        workers.append(worker)
    for worker in workers:
        os.waitpid(worker, 0)
    return time.monotonic() - begin


if __name__ == "__main__":
    print(slowness())
