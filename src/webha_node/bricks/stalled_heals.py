"""Remove three obstacles for Gluster's self-heal. A full disk can leave the first two.

A file may lack its handle, the hard link in ``.glusterfs`` by which a brick finds a file from its ID. If the disk has
room for a new file but not for its handle, the brick reports an error and keeps the file (posix_create). Self-heal can
never open that file. If the other bricks lack it, self-heal also gives up on the whole folder (afr_selfheal_entry_do).

A name may be missing without a note on its folder, because the other bricks had no room for that note. Self-heal looks
only for the ID, and fails forever. A lookup by name makes Gluster create the entry (afr_lookup_entry_heal).

A new symbolic link may have got its owner or time while a brick was away. If all other bricks have noted that, Gluster
11 assumes that the brick has the link, and tries forever to give it another name (afr_new_entry_mark_status).
"""

import os
import re
import stat
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from uuid import UUID

from webha_node.bricks import listing, replacement, unfinished
from webha_node.bricks.model import Values
from webha_node.gluster.handles import (
    GFID_ATTRIBUTE,
    HANDLES_DIR,
    HEAL_ATTRIBUTE_PREFIX,
    format_handle_path,
    is_folder_handle,
    list_lacking_bricks,
)
from webha_node.gluster.healing import MAX_INSPECTED_FILES, LocalBrick, run_heal_command
from webha_node.trees.paths import join_path, open_folder, read_status, scan_folder

_PENDING_PATH = re.compile(r"^/(.*?)(?: | - Is in split-brain| - Possibly undergoing heal)?$", re.MULTILINE)

_PENDING_ID = re.compile(r"^<gfid:([0-9a-f-]{36})>", re.MULTILINE)  # a restarted brick knows no names yet
_NOTHING_PENDING = bytes(12)  # the counts of missed changes to the data, the attributes and the entries


class StallDetector:
    """Compares what needs healing with the previous reading."""

    def __init__(self, brick: LocalBrick) -> None:
        self._brick, self._backlog, self._unhealed_ids = brick, 0, set[str]()

    def detect_stall(self) -> bool:
        """Return True if this brick lacks no fewer files, or one of its files or folders still needs healing."""
        previous_backlog, self._backlog = self._backlog, self._brick.read_backlog()
        previous_ids, self._unhealed_ids = self._unhealed_ids, _list_unhealed_ids(Path(self._brick.brick))
        is_stalled = 0 < previous_backlog <= self._backlog or bool(previous_ids & self._unhealed_ids)
        return is_stalled and self._backlog <= MAX_INSPECTED_FILES


def _list_unhealed_ids(brick: Path) -> set[str]:
    """Return the IDs of what other bricks lack, and of dirty folders, unless they are too many to inspect."""
    indices = brick / HANDLES_DIR / "indices"
    pending, dirty = ({path.name for path in indices.glob(f"{index}/*")} for index in ("xattrop", "dirty"))
    if len(pending | dirty) > MAX_INSPECTED_FILES:
        return set()
    folders = {gfid for gfid in dirty if (brick / format_handle_path(gfid)).is_symlink()}
    handles = {gfid: read_status(brick, format_handle_path(gfid)) for gfid in pending}
    return folders | {  # a file that is being written is not stuck
        gfid if stat.S_ISLNK(status.st_mode) else f"{gfid}@{status.st_mtime_ns}"
        for gfid, status in handles.items()
        if status
    }


def resume_healing(values: Values) -> None:
    """Make the paths that need healing reachable on this brick. Raises OSError or ChangeError."""
    release_links(values)
    brick, text = Path(values.brick), run_heal_command(values.volume, "info").stdout
    paths = parse_pending_paths(text)
    # Only a brick that has such a file can name it, so its node makes the lookup for the others.
    resolved = {path for gfid in _PENDING_ID.findall(text) if (path := find_path(brick, gfid))}
    for path in paths | resolved:
        restore_handles(brick, path)
    if unhealed_paths := sorted(resolved.union(path for path in paths if not os.path.lexists(brick / path))):
        _look_up_paths(values, unhealed_paths)


def release_links(values: Values) -> None:
    """Remove the notes from the links that need healing, on the first brick that has them. The others keep theirs."""
    brick, node_by_brick_id = Path(values.brick), values.read_brick_nodes()
    for entry in (brick / HANDLES_DIR / "indices/xattrop").glob("*"):
        handle = brick / format_handle_path(entry.name)
        with suppress(FileNotFoundError):
            if not handle.is_symlink() or is_folder_handle(handle):
                continue
            lacking = node_by_brick_id.keys() & list_lacking_bricks(handle)
            sources = [node for brick_id, node in node_by_brick_id.items() if brick_id not in lacking]
            for brick_id in lacking if len(sources) > 1 and values.name == min(sources) else ():
                os.setxattr(handle, HEAL_ATTRIBUTE_PREFIX + brick_id, _NOTHING_PENDING, follow_symlinks=False)


def find_path(brick: Path, gfid: str) -> str | None:
    """Return a path of the entry with this ID, or None if the brick lacks it.

    A file has its folder's ID and its name in an attribute (storage.gfid2path). A folder's handle leads to it.
    """
    handle, name = brick / format_handle_path(gfid), ""
    with suppress(OSError, ValueError, RuntimeError):
        attributes = (
            key for key in os.listxattr(handle, follow_symlinks=False) if key.startswith("trusted.gfid2path.")
        )
        if attribute := next(attributes, None):
            folder_id, _, name = os.fsdecode(os.getxattr(handle, attribute, follow_symlinks=False)).partition("/")
            handle = brick / format_handle_path(folder_id)
        path = handle.resolve(strict=True).relative_to(brick.resolve()) / name
        return None if HANDLES_DIR in path.parts or not path.parts else str(path)
    return None


def parse_pending_paths(text: str) -> set[str]:
    """Return the paths that ``gluster volume heal VOLUME info`` lists, without their first slash."""
    return set(_PENDING_PATH.findall(text))


def _look_up_paths(values: Values, paths: Collection[str]) -> None:
    with replacement.mount_without_cache(values) as mount:
        for path in paths:
            with suppress(OSError), listing.pin_path(mount, path) as pinned:  # it may be gone
                pinned.lstat()
    print(f"healing had stalled, so {len(paths)} paths were looked up")


def restore_handles(brick: Path, path: str) -> None:
    """Restore the missing handle of a file, or those of the files in a folder."""
    for name in [path, *(join_path(path, entry.name) for entry in scan_folder(brick, path))]:
        if (status := read_status(brick, name)) and stat.S_ISREG(status.st_mode) and status.st_nlink == 1:
            _restore_handle(brick, name)


def _restore_handle(brick: Path, path: str) -> None:
    """Link a regular file that has an ID but only one name, unless Gluster may be creating or deleting it."""
    if HANDLES_DIR in path.split("/"):  # a name with a line break can put any text on the list
        return
    # The file may be gone or have no ID, and the disk may still be full.
    with suppress(OSError, ValueError), listing.pin_path(brick, path) as pinned, listing.open_file(pinned) as file:
        status, gfid = os.fstat(file.fileno()), os.getxattr(file.fileno(), GFID_ATTRIBUTE).hex()
        is_settled = abs(time.time() - status.st_ctime) >= unfinished.MIN_AGE_SECONDS
        if stat.S_ISREG(status.st_mode) and status.st_nlink == 1 and is_settled:
            folder, name = os.path.split(format_handle_path(str(UUID(gfid))))
            (brick / folder).mkdir(mode=0o700, exist_ok=True)
            with open_folder(brick, folder) as descriptor:
                os.link(f"/proc/self/fd/{file.fileno()}", name, dst_dir_fd=descriptor)
            print(f"restored the handle of {path!r}, because Gluster cannot heal a file without one", flush=True)
