"""The file attributes of chattr(1), which ``cp -a`` does not copy."""

import array
import fcntl
import os
from collections.abc import Iterator, Mapping
from pathlib import Path

SYNCHRONOUS = 0x8 | 0x10000  # chattr +S and +D
PROTECTED = 0x10 | 0x20  # chattr +i and +a
_FS_IOC_GETFLAGS, _FS_IOC_SETFLAGS = 0x80086601, 0x40086602


def find_flags(root: Path, mask: int) -> dict[str, int]:
    """Return the flags in ``mask`` of each file and directory that has any, by its path relative to ``root``."""
    found = {}
    for path in _walk(str(root)):
        if flags := _call_ioctl(path, _FS_IOC_GETFLAGS) & mask:
            found[os.path.relpath(path, root)] = flags
    return found


def add_flags(root: Path, flags_by_path: Mapping[str, int]) -> None:
    """Apply a result of :func:`find_flags` to a copy of the tree."""
    for relative_path, flags in flags_by_path.items():
        path = str(root / relative_path)
        _call_ioctl(path, _FS_IOC_SETFLAGS, _call_ioctl(path, _FS_IOC_GETFLAGS) | flags)


def _walk(folder: str) -> Iterator[str]:
    yield folder
    with os.scandir(folder) as entries:
        for entry in entries:
            if entry.is_dir(follow_symlinks=False):
                yield from _walk(entry.path)
            elif entry.is_file(follow_symlinks=False):
                yield entry.path


def _call_ioctl(path: str, request: int, flags: int = 0) -> int:
    argument = array.array("I", [flags, 0])
    descriptor = os.open(path, os.O_RDONLY | os.O_NOFOLLOW)
    try:
        fcntl.ioctl(descriptor, request, argument)
    finally:
        os.close(descriptor)
    return argument[0]
