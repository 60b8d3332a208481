"""Evidence on why a readiness check has not finished: its service hangs, is busy, or stalls on other nodes too."""

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from webha_node.system import attributes
from webha_node.web.processes import is_site_process, read_parent_pid

STALL_ATTRIBUTE = "webha-stalled"  # private; "check:time,…" with the Unix time at which each overdue check began
OVERDUE_SECONDS = 2.0  # a check that takes longer is examined
POLL_SECONDS = 1.0
SHARED_HOLD_SECONDS = 4.0  # the nodes do not recover at the same moment
DATABASE_PROCESSES = ("mariadbd", "mysqld")
_PROC = Path("/proc")


def _is_service_process(process: Path, name_prefixes: tuple[str, ...]) -> bool:
    """Return True if the process has one of the names. Under a site's account, it must descend from such a daemon."""
    while (process / "comm").read_text(errors="replace").startswith(name_prefixes):
        if not is_site_process(process):
            return True
        process = _PROC / str(read_parent_pid(process))
    return False


def _read_thread_states(name_prefixes: tuple[str, ...]) -> Iterator[str]:
    for process in _PROC.iterdir():
        with suppress(OSError):  # the process has exited
            if process.name.isdigit() and _is_service_process(process, name_prefixes):
                for thread in (process / "task").iterdir():
                    with suppress(OSError):
                        yield (thread / "stat").read_text(errors="replace").rpartition(") ")[2][:1]


def is_working(name_prefixes: tuple[str, ...]) -> bool:
    """Return True if a thread of the named processes runs, or waits for a CPU or a disk (proc_pid_stat(5))."""
    return any(state in {"R", "D"} for state in _read_thread_states(name_prefixes))


def is_applier_stalled(earlier: Mapping[str, str], current: Mapping[str, str]) -> bool:
    """Return True if MariaDB has paused the cluster's writes, but does nothing to catch up.

    The arguments are two consecutive readings of Galera's status variables.
    """
    return (
        current.get("wsrep_flow_control_requested") == "true"
        and current.get("wsrep_last_committed") == earlier.get("wsrep_last_committed")
        and not is_working(DATABASE_PROCESSES)
    )


class ActivitySampler:
    """A sampler of whether a service works while its check is overdue."""

    def __init__(self, sample: Callable[[], bool]) -> None:
        self._sample = sample
        self._check_started_at: float | None = None
        self._idle_lead = 0  # idle samples minus working samples

    def is_mostly_idle(self, started_at: float | None, now: float) -> bool:
        """Take a sample, and return True if the service was mostly idle during the check that began at that time."""
        if started_at != self._check_started_at:
            self._check_started_at, self._idle_lead = started_at, 0
        if started_at is not None and now - started_at > OVERDUE_SECONDS:
            self._idle_lead += -1 if self._sample() else 1
        return self._idle_lead > 1


def find_shared_stalls(own: Mapping[str, float], peer_values: Mapping[str, str], window: float) -> set[str]:
    """Return this node's overdue checks that stalled on another node too, within ``window`` seconds.

    ``own`` has the Unix time at which each began. A node that has been stuck for long says nothing about a new stall.
    """
    entries = (entry.partition(":") for value in peer_values.values() for entry in value.split(","))
    return {check for check, _, at in entries if check in own and at.isdigit() and abs(int(at) - own[check]) <= window}


class SharedStallMonitor:
    """The exchange of overdue checks between the nodes. It has its own thread, because Pacemaker may be slow too."""

    def __init__(self, name: str, list_overdue: Callable[[], dict[str, float]], window: float) -> None:
        """``list_overdue`` returns the monotonic time at which each overdue check began."""
        self._name, self._list_overdue, self._window = name, list_overdue, window
        self._published: dict[str, float] = {}
        self._shared_at: dict[str, float] = {}

    def is_shared(self, check: str, now: float) -> bool:
        return now - self._shared_at.get(check, float("-inf")) < SHARED_HOLD_SECONDS

    def exchange_once(self) -> None:
        overdue, clock_offset = self._list_overdue(), time.time() - time.monotonic()
        own = {check: started_at + clock_offset for check, started_at in overdue.items()}
        if overdue != self._published:
            value = ",".join(f"{check}:{at:.0f}" for check, at in own.items()) or "none"
            if attributes.set_private_attribute(STALL_ATTRIBUTE, value):
                self._published = overdue
        if overdue:
            peers = {
                node: text for node, text in attributes.query_all_nodes(STALL_ATTRIBUTE).items() if node != self._name
            }
            self._shared_at |= dict.fromkeys(find_shared_stalls(own, peers, self._window), time.monotonic())

    def exchange_forever(self) -> None:
        while True:
            self.exchange_once()
            time.sleep(POLL_SECONDS)
