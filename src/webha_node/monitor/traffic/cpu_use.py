"""Measure who uses the node's CPUs."""

import os
import re
from collections import Counter
from contextlib import suppress
from pathlib import Path

CGROUP_DIR, STAT_PATH = Path("/sys/fs/cgroup"), Path("/proc/stat")
CAPACITY, BUSY, STOLEN, LOGINS = "capacity", "busy", "stolen", "a command in an SSH session"
BUSY_SHARE = 0.8  # of the capacity
_GROUP_PATTERNS = ("system.slice/*", "user.slice", "webha_sites.slice/*")


def name_site_consumer(site: str) -> str:
    return f"the site {site}"


def name_cron_consumer(site: str) -> str:
    return f"the cron of {site}"


def read_cpu_times() -> Counter[str]:
    """Return the milliseconds that each consumer has used so far. Those of a unit restart from 0 with the unit."""
    with STAT_PATH.open(encoding="ascii") as file:
        user, nice, system, idle, waiting, *interrupts, stolen = map(int, file.readline().split()[1:9])
    busy, tick = user + nice + system + sum(interrupts) + stolen, 1000 // os.sysconf("SC_CLK_TCK")
    totals = Counter({CAPACITY: (busy + idle + waiting) * tick, BUSY: busy * tick, STOLEN: stolen * tick})
    for group in (path for pattern in _GROUP_PATTERNS for path in CGROUP_DIR.glob(pattern)):
        if site := re.fullmatch(r"webha_sites-(\w+)\.slice", group.name):
            # Cron's own group exists only while it runs, so its time is what the site's PHP-FPM has not used.
            name = site[1].replace("_", "-")
            totals[name_site_consumer(name)] = pages = _read_usage(group / f"webha-php@{name}.service")
            totals[name_cron_consumer(name)] = _read_usage(group) - pages
        else:
            totals[LOGINS if group.name == "user.slice" else group.name] = _read_usage(group)
    return totals


def _read_usage(group: Path) -> int:
    with suppress(OSError):  # not a group, or its unit has ended
        return int((group / "cpu.stat").read_text(encoding="ascii").split()[1]) // 1000
    return 0


def subtract_readings(new: Counter[str], old: Counter[str]) -> dict[str, float]:
    """Return each consumer's seconds between two readings."""
    used = new - old
    for site in (name.removeprefix(name_site_consumer("")) for name in old if new[name] < old[name]):
        used.pop(name_cron_consumer(site), None)  # PHP-FPM has restarted, and its former time would count as cron's
    return {name: milliseconds / 1000 for name, milliseconds in used.items()}
