"""Remove the two obstacles that a full disk can leave for Gluster's self-heal.

A file may lack its handle, the hard link in ``.glusterfs`` by which a brick finds a file from its ID. If the disk has
room for a new file but not for its handle, the brick reports an error and keeps the file (posix_create). Self-heal then
sees the name and considers the folder healed, but can never open the file.

A name may be missing without a note on its folder, because the other bricks had no room for that note. Self-heal looks
only for the ID, and fails forever. A lookup by name makes Gluster create the entry (afr_lookup_entry_heal).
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
from webha_node.gluster.healing import run_heal_command
from webha_node.trees.paths import open_folder

_HANDLES_DIR = ".glusterfs"
_PENDING_PATH = re.compile(r"^/(.*?)(?: | - Is in split-brain| - Possibly undergoing heal)?$", re.MULTILINE)


def resume_healing(values: Values) -> None:
    """Make the paths that need healing reachable on this brick. Raises OSError or ChangeError."""
    brick, paths = Path(values.brick), parse_pending_paths(run_heal_command(values.volume, "info").stdout)
    for path in paths:
        restore_handle(brick, path)
    if missing_paths := sorted(path for path in paths if not os.path.lexists(brick / path)):
        _look_up_paths(values, missing_paths)


def parse_pending_paths(text: str) -> set[str]:
    """Return the paths that ``gluster volume heal VOLUME info`` lists, without their first slash."""
    return set(_PENDING_PATH.findall(text)) - {""}  # the top folder always exists


def _look_up_paths(values: Values, paths: Collection[str]) -> None:
    with replacement.mount_without_cache(values) as mount:
        for path in paths:
            with suppress(OSError), listing.pin_path(mount, path) as pinned:  # it may be gone
                pinned.lstat()
    created_count = sum(os.path.lexists(Path(values.brick, path)) for path in paths)
    print(f"healing had stalled, and a lookup created {created_count} of the {len(paths)} paths that this brick lacked")


def restore_handle(brick: Path, path: str) -> None:
    """Link a regular file that has an ID but only one name, unless Gluster may be creating or deleting it."""
    if _HANDLES_DIR in path.split("/"):  # a name with a line break can put any text on the list
        return
    # The file may be gone or have no ID, and the disk may still be full.
    with suppress(OSError, ValueError), listing.pin_path(brick, path) as pinned, listing.open_file(pinned) as file:
        status, gfid = os.fstat(file.fileno()), os.getxattr(file.fileno(), listing.GFID_ATTRIBUTE).hex()
        is_settled = abs(time.time() - status.st_ctime) >= unfinished.MIN_AGE_SECONDS
        if stat.S_ISREG(status.st_mode) and status.st_nlink == 1 and is_settled:
            folder = f"{_HANDLES_DIR}/{gfid[:2]}/{gfid[2:4]}"
            (brick / folder).mkdir(mode=0o700, exist_ok=True)
            with open_folder(brick, folder) as descriptor:
                os.link(f"/proc/self/fd/{file.fileno()}", str(UUID(gfid)), dst_dir_fd=descriptor)
            print(f"restored the handle of {path!r}, because Gluster cannot heal a file without one", flush=True)
