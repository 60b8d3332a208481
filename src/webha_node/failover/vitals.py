"""The symptoms that a node measures in itself: a disk that hangs or is slow, and a lack of CPU time (decision 0037).

A disk that completes many requests is busy, not faulty, however long each of them waits. So is one that pauses after a
burst: a rate limit takes back what it has advanced, and a cache must be emptied.
"""

import mmap
import os
import time
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple, NoReturn

DISK_HANGS, DISK_SLOW, NO_CPU = "disk-hangs", "disk-slow", "no-cpu"
PROBE_INTERVAL_SECONDS = 1.0
FAST_WRITE_SECONDS, OVERDUE_WRITE_SECONDS = 0.3, 1.0
RATE_WINDOW_SECONDS = 3.0
BUSY_REQUESTS_PER_SECOND, BUSY_BYTES_PER_SECOND, BUSY_CORES = 40, 4 << 20, 0.5
BACKLOG_WRITES_PER_SECOND, BACKLOG_BYTES_PER_SECOND, MAX_BACKLOG_SECONDS = 80, 16 << 20, 30.0
LATE_WAKEUP_SECONDS, SPIN_SECONDS, STARVED_SHARE = 0.02, 0.01, 0.1
_GAP_SECONDS = 0.001  # between two readings of the clock; the thread was not running meanwhile
_SECTOR_BYTES = 512  # the unit of the kernel's block statistics, on any disk
CPU_STAT_PATH, BLOCK_DEVICES_DIR = Path("/sys/fs/cgroup/cpu.stat"), Path("/sys/dev/block")


class Work(NamedTuple):
    """The work that a node has completed, in total or per second."""

    reads: float = 0
    read_bytes: float = 0
    writes: float = 0
    written_bytes: float = 0
    cpu_seconds: float = 0

    @property
    def is_disk_writing(self) -> bool:
        return self.writes >= BUSY_REQUESTS_PER_SECOND or self.written_bytes >= BUSY_BYTES_PER_SECOND

    @property
    def is_disk_busy(self) -> bool:
        return Work(writes=self.reads + self.writes, written_bytes=self.read_bytes + self.written_bytes).is_disk_writing

    @property
    def is_busy(self) -> bool:
        return self.is_disk_busy or self.cpu_seconds >= BUSY_CORES


def read_disk_work(device: int) -> Work:
    """Return the counters of a disk. Btrfs and ZFS do not name their disk, so all disks count."""
    own_stat = BLOCK_DEVICES_DIR / f"{os.major(device)}:{os.minor(device)}/stat"
    with suppress(OSError):  # Documentation/block/stat.rst
        paths = [own_stat] if own_stat.exists() else BLOCK_DEVICES_DIR.glob("*/stat")
        rows = [path.read_text(encoding="ascii").split() for path in paths]
        reads, read_sectors, writes, sectors = (sum(int(row[column]) for row in rows) for column in (0, 2, 4, 6))
        return Work(reads, read_sectors * _SECTOR_BYTES, writes, sectors * _SECTOR_BYTES)
    return Work()


def read_total_work(device: int) -> Work:
    """Return the counters of a disk and of the CPUs."""
    work = read_disk_work(device)
    with suppress(OSError):  # usage_usec would include the time that a hypervisor has stolen
        times = dict(map(str.split, CPU_STAT_PATH.read_text(encoding="ascii").splitlines()))
        work = work._replace(cpu_seconds=(int(times["user_usec"]) + int(times["system_usec"])) / 1e6)
    return work


class WorkMeter:
    """The rate of work during the last few seconds."""

    def __init__(self) -> None:
        self._samples: deque[tuple[float, int, Work]] = deque()

    def measure_rate(self, device: int, now: float) -> Work:
        """Take a sample. The rate is zero at the first of a series."""
        if self._samples and (self._samples[-1][1] != device or now - self._samples[-1][0] > RATE_WINDOW_SECONDS):
            self._samples.clear()
        self._samples.append((now, device, read_total_work(device)))
        while now - self._samples[0][0] > RATE_WINDOW_SECONDS:
            self._samples.popleft()
        (since, _, first), last = self._samples[0], self._samples[-1][2]
        return Work(*((end - start) / max(now - since, 0.1) for start, end in zip(first, last, strict=True)))


class DiskProbe:
    """One small write a second to each disk. It has its own thread, which is the only one that waits for them."""

    def __init__(self, folders: Iterable[str]) -> None:
        self._folders = tuple(folders)
        self._block = mmap.mmap(-1, mmap.PAGESIZE)  # aligned, as O_DIRECT demands
        self.device = 0  # the one that is being written to, or else the slowest of the last round
        self.started_at: float | None = None  # of the running round
        self.slow_since: float | None = None  # the start of the first slow round since the last fast one
        self._counters: dict[int, Work] = {}  # of each disk, when its last probe ended

    def estimate_backlog_seconds(self) -> float:
        """Return how long a slow but healthy disk may need for the writes that it has accepted since its last probe."""
        now = read_disk_work(self.device)
        before = self._counters.get(self.device, now)
        writes, written_bytes = now.writes - before.writes, now.written_bytes - before.written_bytes
        seconds = max(writes / BACKLOG_WRITES_PER_SECOND, written_bytes / BACKLOG_BYTES_PER_SECOND)
        return min(seconds, MAX_BACKLOG_SECONDS)

    def probe_once(self) -> float:
        """Return the seconds that the slowest disk has needed."""
        self.started_at = started_at = time.monotonic()
        durations: dict[int, float] = {}
        is_slow = False
        for folder in self._folders:
            with suppress(OSError):  # an error is an answer too
                if (device := Path(folder).stat().st_dev) not in durations:
                    self.device, durations[device] = device, 0
                    durations[device] = seconds = self._time_write(folder)
                    is_slow |= seconds >= FAST_WRITE_SECONDS and seconds >= self.estimate_backlog_seconds()
                    self._counters[device] = read_disk_work(device)
        self.device = max(durations, key=lambda device: durations[device], default=0)
        if is_slow:
            self.slow_since = self.slow_since or started_at
        elif durations.get(self.device, 0) < FAST_WRITE_SECONDS:
            self.slow_since = None
        self.started_at = None
        return durations.get(self.device, 0)

    def _time_write(self, folder: str) -> float:
        """Write to a file without a name, past the cache. That leaves nothing behind, and forces no journal commit."""
        started_at = time.monotonic()
        descriptor = os.open(folder, os.O_TMPFILE | os.O_WRONLY | os.O_DIRECT, 0o600)
        try:
            os.write(descriptor, self._block)
        finally:
            os.close(descriptor)
        return time.monotonic() - started_at

    def probe_forever(self) -> NoReturn:
        while True:
            self.probe_once()
            time.sleep(PROBE_INTERVAL_SECONDS)


def find_disk_symptoms(waited: float, slow_seconds: float, rate: Work) -> dict[str, float]:
    """Return each symptom's duration, given how long the running probe has waited and since when none was fast."""
    if waited >= OVERDUE_WRITE_SECONDS and not rate.is_disk_writing:
        return {DISK_HANGS: waited, DISK_SLOW: slow_seconds}
    return {DISK_SLOW: slow_seconds} if slow_seconds >= OVERDUE_WRITE_SECONDS and not rate.is_disk_busy else {}


def measure_cpu_share(lateness: float) -> float:
    """Work for a moment, and return the share of the time in which this thread could run.

    The guard has priority over the node's other processes, so a small share means that the whole machine gets little.
    ``lateness`` is the delay of the last wakeup. The kernel's own accounting may count stolen time as work.
    """
    worked, started_at = 0.0, time.monotonic()
    previous = started_at
    while worked < SPIN_SECONDS:
        now = time.monotonic()
        worked, previous = worked + min(now - previous, _GAP_SECONDS), now
    return worked / (previous - started_at + lateness)


class CpuProbe:
    """The detection of a lack of CPU time. It costs nothing while the guard wakes up on time."""

    def __init__(self) -> None:
        self._starved_since: float | None = None
        self._measured_at, self._was_starved = float("-inf"), False

    def find_symptoms(self, now: float, lateness: float, *, insists: bool) -> dict[str, float]:
        """``insists`` measures without a late wakeup. The symptom ends after two good measurements in a row."""
        is_due = now - self._measured_at >= PROBE_INTERVAL_SECONDS
        if is_due and (insists or self._starved_since is not None or lateness >= LATE_WAKEUP_SECONDS):
            self._measured_at, is_starved = now, measure_cpu_share(lateness) < STARVED_SHARE
            if is_starved:
                self._starved_since = self._starved_since or now
            elif not self._was_starved:
                self._starved_since = None
            self._was_starved = is_starved
        return {} if self._starved_since is None else {NO_CPU: now - self._starved_since}
