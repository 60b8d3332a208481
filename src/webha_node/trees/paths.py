"""Paths inside a tree. They are relative strings, because Path objects are too slow for a million files."""

import errno
import os
import re
import stat
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

sys.setrecursionlimit(max(sys.getrecursionlimit(), 5000))  # some walks are recursive, and a path may have 2,000 folders

TOP = ""  # the path of the tree itself


class Exclusions:
    """Paths that are left out, with everything below them.

    As in rsync, a pattern that starts with a slash matches from the top of the tree, and ``*`` matches within a name.
    """

    def __init__(self, *patterns: str) -> None:
        expressions = [
            ("" if pattern.startswith("/") else "(?:.*/)?") + re.escape(pattern.lstrip("/")).replace(r"\*", "[^/]*")
            for pattern in patterns
        ]
        self._pattern = re.compile(rf"(?:{'|'.join(expressions) or '(?!)'})(?:/|\Z)", re.DOTALL)

    def __contains__(self, path: str) -> bool:
        return self._pattern.match(path) is not None


NO_EXCLUSIONS = Exclusions()


def join_path(folder: str, name: str) -> str:
    return f"{folder}/{name}" if folder else name


def get_parent(path: str) -> str:
    return path.rpartition("/")[0]


def read_status(tree: Path, path: str) -> os.stat_result | None:
    """Return the result of lstat(2), or None if the path does not exist."""
    try:
        return os.lstat(f"{tree}/{path}")
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        if error.errno != errno.ENAMETOOLONG:
            raise
    parent, _, name = path.rpartition("/")
    with suppress(FileNotFoundError, NotADirectoryError), open_folder(tree, parent) as descriptor:
        return os.lstat(name, dir_fd=descriptor)
    return None


def has_content(status: os.stat_result | None) -> bool:
    """Return True for the status of a regular file that is not empty."""
    return status is not None and stat.S_ISREG(status.st_mode) and status.st_size > 0


@contextmanager
def open_folder(tree: Path, folder: str) -> Iterator[int]:
    """Yield a descriptor for use as ``dir_fd``. Raises NotADirectoryError if a part of ``folder`` is a link.

    The site owns its folders, and could replace one by a link to a place outside the tree.
    """
    descriptor = os.open(tree, os.O_PATH | os.O_DIRECTORY)
    try:
        for name in filter(None, folder.split("/")):
            outer = descriptor
            descriptor = os.open(name, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=outer)
            os.close(outer)
        yield descriptor
    finally:
        os.close(descriptor)


def scan_folder(tree: Path, folder: str) -> Iterator["os.DirEntry[str]"]:
    """Yield a folder's entries, or none if it is gone or behind a link. Their paths are valid only during the loop."""
    try:
        with open_folder(tree, folder) as descriptor, os.scandir(f"/proc/self/fd/{descriptor}") as entries:
            yield from entries
    except (FileNotFoundError, NotADirectoryError):
        return


def walk_files(
    tree: Path, excluded: Exclusions = NO_EXCLUSIONS, folder: str = TOP
) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the path and status of each regular file, sorted by name within each folder."""
    waiting = [(folder, True)]
    while waiting:
        path, is_folder = waiting.pop()
        if is_folder:
            children = (
                (join_path(path, entry.name), entry.is_dir(follow_symlinks=False))
                for entry in scan_folder(tree, path)
                if entry.is_file(follow_symlinks=False) or entry.is_dir(follow_symlinks=False)
            )
            waiting += sorted((child for child in children if child[0] not in excluded), reverse=True)
        elif status := read_status(tree, path):
            yield path, status


def spread_over_folders(paths: Sequence[str], batch_size: int) -> list[list[str]]:
    """Split paths into batches, in an order in which neighbouring batches are in different folders.

    Gluster's writers wait for each other within a folder. The batches of a large folder are spread over the whole list.
    """
    batches = split_into_batches(sorted(paths, key=get_parent), batch_size)
    totals, seen = Counter(get_parent(batch[0]) for batch in batches), Counter[str]()
    positions = []
    for index, batch in enumerate(batches):
        folder = get_parent(batch[0])
        positions.append((seen[folder] + index / len(batches)) / totals[folder])
        seen[folder] += 1
    return [batch for _, batch in sorted(zip(positions, batches, strict=True))]


def split_into_batches(paths: Iterable[str], batch_size: int) -> list[list[str]]:
    all_paths = list(paths)
    return [all_paths[start : start + batch_size] for start in range(0, len(all_paths), batch_size)]
