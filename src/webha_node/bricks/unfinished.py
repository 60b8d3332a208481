"""Remove the entries that the brick was creating when it lost power or was killed.

Gluster creates an entry and then gives it an ID (posix_create). If the other bricks have since renamed or deleted
that name, self-heal tries forever to delete the entry, but cannot address it (afr_selfheal_entry_delete). The brick
never acknowledged such an entry. If the other bricks still have it, self-heal creates it again.
"""

import os
import time
from contextlib import suppress
from pathlib import Path

from webha_node.bricks import listing
from webha_node.bricks.model import FOLDER, LINK

MIN_AGE_SECONDS = 10  # a younger entry may still get its ID


def remove_if_unfinished(brick: Path, path: str) -> None:
    """Remove an empty file, an empty folder or a link that has no ID, although its folder has one."""
    with suppress(OSError), listing.pin_path(brick, path) as pinned:  # it is gone, or is a folder with entries
        copy = listing.read_copy(pinned)
        if copy.gfid or (copy.size and copy.kind != LINK) or not listing.read_copy(f"{pinned.parent}/.").gfid:
            return
        if abs(time.time() - pinned.lstat().st_ctime) >= MIN_AGE_SECONDS:
            (os.rmdir if copy.kind == FOLDER else os.unlink)(pinned)
            print(f"removed {path!r} from the brick, because Gluster had not finished creating it", flush=True)
