"""Read what the local brick stores. Gluster's attributes are visible only with CAP_SYS_ADMIN."""

import errno
import hashlib
import os
import stat
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from io import BufferedReader
from pathlib import Path

from webha_node.bricks.model import EXCHANGE_DIR_NAME, FILE, FOLDER, LINK, SPECIAL, Copy
from webha_node.gluster.handles import GFID_ATTRIBUTE, HEAL_ATTRIBUTE_PREFIX
from webha_node.gluster.verification import HEARTBEAT_PREFIX, PROBE_PREFIX
from webha_node.trees.paths import TOP, Exclusions, get_parent, join_path, open_folder, scan_folder

UNREADABLE = "unreadable"  # in the place of a checksum
_NOT_COMPARED = Exclusions(
    *("/.glusterfs", "/.glusterfs-anonymous-inode-*", "/.trashcan", "/lost+found"),
    *(f"/{EXCHANGE_DIR_NAME}", f"/{HEARTBEAT_PREFIX}*", f"/{PROBE_PREFIX}*"),
)
# A heal attribute has three counters: for data, metadata and names (Gluster's developer guide, afr.md).
_DATA_COUNTER, _NAME_COUNTER = slice(0, 4), slice(8, 12)
_DIRTY = "dirty"
_GONE_ERRORS = (errno.ENOENT, errno.ENOTDIR, errno.ELOOP, errno.ENAMETOOLONG)


@contextmanager
def pin_path(tree: Path, path: str) -> Iterator[Path]:
    """Yield a name for ``path`` that stays in ``tree``, even if a site replaces a folder by a link. Raises OSError."""
    if {"", ".."}.intersection(path.split("/")):
        raise FileNotFoundError(errno.ENOENT, "not a path on the volume", path)
    with open_folder(tree, get_parent(path)) as descriptor:
        yield Path(f"/proc/self/fd/{descriptor}", path.rpartition("/")[2])


def open_file(path: Path | str) -> BufferedReader:
    """Open a file for reading, without following a link or waiting for a named pipe."""
    return os.fdopen(os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK), "rb")


def read_copy(path: Path | str, *, with_content: bool = False) -> Copy:
    """Return what is stored at ``path``, without Gluster's notes. Raises OSError."""
    try:
        status, gfid = os.lstat(path), _read_gfid(path)
        if stat.S_ISREG(status.st_mode):
            return Copy(FILE, status.st_size, gfid, status.st_mtime_ns, _compute_checksum(path) if with_content else "")
        if stat.S_ISLNK(status.st_mode):
            return Copy(LINK, status.st_size, gfid, status.st_mtime_ns, str(Path(path).readlink()))
        return Copy(FOLDER if stat.S_ISDIR(status.st_mode) else SPECIAL, gfid=gfid)
    except OSError as error:
        if error.errno in _GONE_ERRORS:
            return Copy()
        raise


def list_folder(brick: Path, folder: str, *, with_contents: bool) -> dict[str, Copy]:
    """Return the entries of a folder by their paths."""
    return {
        join_path(folder, entry.name): read_copy(entry.path, with_content=with_contents)
        for entry in scan_folder(brick, folder)
        if folder != TOP or entry.name not in _NOT_COMPARED
    }


def summarize_folders(brick: Path, top: str, skipped: str, *, with_contents: bool) -> dict[str, str]:
    """Return a checksum of the entries of ``top`` and of each folder below it, except the folder ``skipped``."""
    checksums, waiting = {}, [top]
    while waiting:
        folder = waiting.pop()
        entries = list_folder(brick, folder, with_contents=with_contents)
        versions = sorted((path, copy.version) for path, copy in entries.items())
        checksums[folder] = hashlib.sha256(ascii(versions).encode()).hexdigest()[:16]
        waiting += [path for path, copy in entries.items() if copy.kind == FOLDER and path != skipped]
    return checksums


def inspect_path(brick: Path, path: str, node_by_brick_id: Mapping[str, str]) -> Copy:
    """Return what is stored at ``path``, with its content and Gluster's notes.

    The notes are read first and the stamp last, so that a write or a heal in between shows in one of them.
    """
    data_notes = _read_notes(brick / path, _DATA_COUNTER)
    folder_notes = _read_notes(brick / get_parent(path), _NAME_COUNTER)
    name_notes = {note for folder in Path(path).parents for note in _read_notes(brick / folder, _NAME_COUNTER)}
    copy = Copy()
    with suppress(FileNotFoundError, NotADirectoryError), pin_path(brick, path) as pinned:
        content = read_copy(pinned, with_content=True).content
        copy = read_copy(pinned)._replace(content=content)
    return copy._replace(
        stale_names=[node for brick_id, node in node_by_brick_id.items() if brick_id in name_notes],
        stale_contents=[node for brick_id, node in node_by_brick_id.items() if brick_id in data_notes],
        is_dirty=_DIRTY in data_notes,
        is_folder_dirty=_DIRTY in folder_notes,
    )


def _read_notes(path: Path, counter: slice) -> set[str]:
    """Return the IDs of the bricks for which a counter is not zero, and "dirty" if a change is unfinished."""
    with suppress(OSError):  # the path is gone
        return {
            attribute.removeprefix(HEAL_ATTRIBUTE_PREFIX)
            for attribute in os.listxattr(path, follow_symlinks=False)
            if attribute.startswith(HEAL_ATTRIBUTE_PREFIX)
            and any(os.getxattr(path, attribute, follow_symlinks=False)[counter])
        }
    return set()


def _read_gfid(path: Path | str) -> str:
    try:
        return os.getxattr(path, GFID_ATTRIBUTE, follow_symlinks=False).hex()
    except OSError as error:
        if error.errno == errno.ENODATA:  # Gluster sets the ID after it has created the file
            return ""
        raise


def _compute_checksum(path: Path | str) -> str:
    try:
        with open_file(path) as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    except OSError as error:
        if error.errno == errno.EIO:
            return UNREADABLE
        raise
