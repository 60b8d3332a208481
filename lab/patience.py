"""Scaling of all lab and test timeouts to the speed of this machine.

Speed is measured relative to the project's reference machine, which has two cores of an AMD EPYC.
"""

import os
import time
from collections.abc import Callable
from functools import cache

from lab.layout import NODES, SPARES, LabError, Node, has_kvm

# On the reference machine, Python 3.15 runs this many loop iterations per CPU in a quarter of a second.
_BENCHMARK_ITERATIONS = 5_000_000
_REFERENCE_SECONDS = 0.25
_CPU_STARVED_FACTOR = 2.0
# Slowdown of a VM node compared with a container. A VM boots its own kernel and may be emulated.
_KVM_SLOWDOWN, _EMULATION_SLOWDOWN = 2.0, 10.0


@cache
def measure_slowdown() -> float:
    """Return this machine's current slowdown relative to the reference machine.

    For example, 4 means a quarter of the reference speed, and 0.5 means twice the speed.
    """
    seconds = _time_cpu_benchmark()
    if seconds > _REFERENCE_SECONDS:  # measure again, in case the machine was only briefly busy
        seconds = min(seconds, _time_cpu_benchmark())
    return round(seconds / _REFERENCE_SECONDS, 1)


def get_timeout_factor() -> float:
    """Return the multiplier for timeouts: WEBHA_PATIENCE if set, else the slowdown but at least 1."""
    override = os.environ.get("WEBHA_PATIENCE")
    return float(override) if override else max(1.0, measure_slowdown())


def is_cpu_starved() -> bool:
    """Return True if the machine is so slow that the lab alone keeps all its CPUs busy."""
    return get_timeout_factor() >= _CPU_STARVED_FACTOR


def scale_timeout(seconds: float, node: Node | None = None) -> float:
    """Return ``seconds`` scaled for this machine and for ``node``, by default the slowest node."""
    if any(candidate.vm_kind for candidate in ([node] if node else (*NODES, *SPARES))):
        seconds *= _KVM_SLOWDOWN if has_kvm() else _EMULATION_SLOWDOWN
    return seconds * get_timeout_factor()


def wait_for_condition(
    condition: Callable[[], bool], seconds: float, error_message: str, poll_interval: float = 0.05
) -> None:
    """Poll until ``condition`` returns True, or raise LabError with ``error_message`` on timeout.

    ``seconds`` is the timeout on the reference machine. It is scaled with :func:`scale_timeout`.
    """
    deadline = time.monotonic() + scale_timeout(seconds)
    while not condition():
        if time.monotonic() > deadline:
            raise LabError(error_message)
        time.sleep(poll_interval)


def _time_cpu_benchmark() -> float:
    """Return the seconds that a fixed workload takes when it runs on all CPUs at once.

    The result reflects both competing load and CPU quotas.
    """
    start_time = time.monotonic()
    worker_pids = []
    for _ in range(os.cpu_count() or 1):
        pid = os.fork()
        if not pid:
            remaining = _BENCHMARK_ITERATIONS
            while remaining:
                remaining -= 1
            os._exit(0)
        worker_pids.append(pid)
    for pid in worker_pids:
        os.waitpid(pid, 0)
    return time.monotonic() - start_time


if __name__ == "__main__":
    print(measure_slowdown())
