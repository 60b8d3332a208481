"""Check that a command's data fits on the node's disks."""

import errno
import os
import shutil
from collections import Counter
from collections.abc import Generator, Mapping
from contextlib import contextmanager
from pathlib import Path

from webha_node.system.refusal import ChangeRefusedError

BLOCK_BYTES = 4096
DATABASE_FREE_MB, DATABASE_FREE_INODES = 200, 500  # with less, the node is not ready, and MariaDB is not started
_RESERVED_SHARE, _MAX_RESERVED_BYTES = 0.02, 2_000_000_000
# Gluster checks the space every five seconds, so the margin also covers what a site writes in that time.
_MARGIN_BYTES, _MIN_MARGIN_SHARE, _MAX_MARGIN_SHARE = 1_000_000_000, 0.01, 0.1


class NoSpaceError(ChangeRefusedError):
    """The error of a command whose data would fill a disk."""


@contextmanager
def refuse_if_disk_fills() -> Generator[None]:
    """Raise NoSpaceError if the block fails on a full disk. Use it only for work that leaves the site as it is."""
    try:
        yield
    except Exception as error:
        if os.strerror(errno.ENOSPC) not in str(error):  # programs such as tar report it only as text
            raise
        raise NoSpaceError(str(error)) from error


def round_to_blocks(size: int) -> int:
    """Return the space that a file of this size takes."""
    return -(-size // BLOCK_BYTES) * BLOCK_BYTES


def describe_database_shortage(directory: Path | str) -> str:
    """Return why the database's disk is too full, or an empty string. Raises OSError."""
    disk = os.statvfs(directory)
    free_mb = disk.f_bavail * disk.f_frsize // 1_000_000
    if free_mb < DATABASE_FREE_MB:
        return f"{free_mb} MB free in {directory}, but {DATABASE_FREE_MB} are needed"
    if disk.f_files and disk.f_favail < DATABASE_FREE_INODES:
        return f"fewer than {DATABASE_FREE_INODES} inodes are free in {directory}"
    return ""


def compute_database_margin(disk_bytes: int) -> float:
    """Return the bytes that the volume leaves free for a database on the same disk."""
    return max(_MIN_MARGIN_SHARE * disk_bytes, min(_MAX_MARGIN_SHARE * disk_bytes, _MARGIN_BYTES))


def compute_reserve(disk_bytes: int) -> int:
    """Return the bytes of a disk that stay free for the site's own writes."""
    for_database = min(DATABASE_FREE_MB * 1_500_000, disk_bytes // 10)
    return max(for_database, min(int(disk_bytes * _RESERVED_SHARE), _MAX_RESERVED_BYTES))


def require_free_space(bytes_by_folder: Mapping[Path, int], purpose: str) -> None:
    """Raise NoSpaceError unless the folders, which need not exist yet, have space. Those on one disk add up."""
    folders: dict[int, Path] = {}
    needed = Counter[int]()
    for folder, size in bytes_by_folder.items():
        if size > 0:
            existing = next(path for path in (folder, *folder.parents) if path.exists())
            device = existing.stat().st_dev
            folders.setdefault(device, existing)
            needed[device] += size
    for device, folder in folders.items():
        usage = shutil.disk_usage(folder)
        total = needed[device] + compute_reserve(usage.total)
        if usage.free < total:
            raise NoSpaceError(
                f"{folder} has {usage.free / 1e6:.0f} MB free, but {purpose} needs {total / 1e6:.0f} MB there: "
                "free some space, or enlarge the disk (docs/large-sites.md)"
            )
