"""Give a file its missing handle, so that Gluster can heal it.

A handle is the hard link in ``.glusterfs`` by which a brick finds a file from its ID. If the disk has room for a new
file but not for its handle, the brick reports an error and keeps the file (posix_create). Self-heal then sees the name
and considers the folder healed, but can never open the file.
"""

import os
import stat
import time
from contextlib import suppress
from pathlib import Path
from uuid import UUID

from webha_node.bricks import listing, unfinished
from webha_node.bricks.model import Values
from webha_node.gluster.healing import MAX_INSPECTED_FILES, LocalBrick, run_heal_command
from webha_node.system import maintenance
from webha_node.trees.paths import open_folder

INTERVAL_SECONDS = 45.0  # longer than the time between two attempts to heal
_HANDLES_DIR = ".glusterfs"


def watch_forever(values: Values) -> None:
    """Restore handles whenever the number of files that this brick lacks has stopped falling."""
    brick, backlog = LocalBrick(values.name, values.brick, values.volume), 0
    while True:
        time.sleep(INTERVAL_SECONDS)
        previous, backlog = backlog, brick.read_backlog()
        if 0 < previous <= backlog <= MAX_INSPECTED_FILES and not maintenance.is_enabled():
            for path in parse_pending_paths(run_heal_command(values.volume, "info").stdout):
                restore_handle(Path(values.brick), path)


def parse_pending_paths(text: str) -> set[str]:
    """Return the paths that ``gluster volume heal VOLUME info`` lists, without their first slash."""
    return {line[1:].removesuffix(" ") for line in text.split("\n") if line.startswith("/")}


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
