"""A node's disk space, inodes and memory. webha-watch alerts on a shortage, and this program tells the status."""

import json
import os
import re
import shutil
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path

from webha_node.monitor.space_users import describe_space_users
from webha_node.monitor.state import Problem, create_problem

# The directories that hold the system, the database, the logs, the volume and the backups' working files.
MONITORED_DIRS = (
    *("/", "/usr", "/var", "/var/lib", "/var/log", "/var/tmp"),  # noqa: S108 (not used for temporary files)
    *("/var/lib/mysql", "/var/lib/glusterd", "/var/lib/webha/backup"),
)
CODES = ("disk-low", "inodes-low", "inodes-full", "boot-full", "memory-low")
FULL_RATIO, LOW_RATIO, LOW_MEMORY_RATIO = 0.05, 0.15, 0.1  # the fractions that are still free
_EXPLAINED_RATIO = FULL_RATIO + 0.01  # df rounds up
BOOT_DIR, MEMINFO_PATH = Path("/boot"), Path("/proc/meminfo")


@dataclass(frozen=True)
class Values:
    """The program's only setting, the brick's directory."""

    brick: str


def _read_file_systems(directories: Iterable[str]) -> dict[str, os.statvfs_result]:
    """Return each file system that holds one of ``directories``, under the first of them that exists."""
    by_device: dict[int, tuple[str, os.statvfs_result]] = {}
    for directory in directories:
        try:
            dir_stat, disk = Path(directory).stat(), os.statvfs(directory)
        except FileNotFoundError:
            continue
        # A directory that the systemd unit hides appears as an empty directory from /run without any permissions
        # (systemd.exec(5), InaccessiblePaths=).
        if disk.f_blocks and dir_stat.st_mode & 0o777:
            by_device.setdefault(dir_stat.st_dev, (directory, disk))
    return dict(by_device.values())


def measure_free_space(directories: Iterable[str]) -> dict[str, float]:
    """Return the free fraction of each file system. As in df(1), the blocks reserved for root do not count."""
    return {
        directory: round(disk.f_bavail / max(1, disk.f_blocks - disk.f_bfree + disk.f_bavail), 4)
        for directory, disk in _read_file_systems(directories).items()
    }


def measure_free_inodes(directories: Iterable[str]) -> dict[str, float]:
    """Return the free fraction of each file system's inodes. Some, such as Btrfs, have no limit."""
    disks = _read_file_systems(directories)
    return {directory: disk.f_favail / disk.f_files for directory, disk in disks.items() if disk.f_files}


def find_shortages(brick: str) -> tuple[Problem, ...]:
    """Return the problems with one of ``CODES``. An early warning stays when it gets worse, or it would seem solved."""
    directories, problems = (*MONITORED_DIRS, brick), []
    for directory, free in measure_free_space(directories).items():
        if free < LOW_RATIO:
            text = f"{directory} is over {1 - LOW_RATIO:.0%} full"
            problems.append(create_problem("disk-low", text, f"du -xhd 3 -t 100M {directory}", directory))
    for directory, free in measure_free_inodes(directories).items():
        for code, limit in (("inodes-low", LOW_RATIO), ("inodes-full", FULL_RATIO)):
            if free < limit:
                text = f"{directory} has used over {1 - limit:.0%} of its inodes"
                problems.append(create_problem(code, text, f"du --inodes -xd 3 -t 10000 {directory}", directory))
    return (*problems, *_check_boot_space(), *_check_memory())


def _check_boot_space() -> Iterator[Problem]:
    needed = 0
    for pattern in ("vmlinuz-*", "initrd.img-*"):
        needed += max((path.lstat().st_size for path in BOOT_DIR.glob(pattern)), default=0)
    if needed and (free := shutil.disk_usage(BOOT_DIR).free) < needed:
        text = f"{BOOT_DIR} has {free / 1e6:.0f} MB free, but the next kernel needs {needed / 1e6:.0f} MB"
        yield create_problem("boot-full", text, "apt-get autoremove --purge")


def _check_memory() -> Iterator[Problem]:
    kilobytes = dict(re.findall(r"(\w+): +(\d+)", MEMINFO_PATH.read_text(encoding="utf-8")))
    if int(kilobytes["MemAvailable"]) < LOW_MEMORY_RATIO * int(kilobytes["MemTotal"]):
        text = f"less than {LOW_MEMORY_RATIO:.0%} of the memory is available"
        yield create_problem("memory-low", text, "ps -eo rss,comm --sort=-rss | head")


def main(values: Values) -> None:
    """Print, as JSON, the shortages and what fills each full file system, by problem code and directory."""
    directories = (*MONITORED_DIRS, values.brick)
    users: dict[str, str] = {}
    for code, measure in (("disk-full", measure_free_space), ("inodes-full", measure_free_inodes)):
        for directory, free in measure(directories).items():
            if free < _EXPLAINED_RATIO:
                text = describe_space_users(directory, values.brick, count_files=code == "inodes-full")
                mount_point = next(path for path in (Path(directory), *Path(directory).parents) if path.is_mount())
                users |= dict.fromkeys((f"{code} {directory}", f"{code} {mount_point}"), text)
    print(json.dumps({"shortages": [asdict(problem) for problem in find_shortages(values.brick)], "users": users}))
