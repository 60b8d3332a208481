"""Gluster's handles: the links in a brick by which it finds an entry from its ID.

The handle of a file is a hard link, and that of a folder is a symbolic link.
"""

import os
from pathlib import Path

HANDLES_DIR = ".glusterfs"
GFID_ATTRIBUTE, HEAL_ATTRIBUTE_PREFIX = "trusted.gfid", "trusted.afr."  # that prefix is followed by a brick's ID


def format_handle_path(gfid: str) -> str:
    """Return the path of a handle relative to the brick. The ID must have its hyphens, as in the heal indices."""
    return f"{HANDLES_DIR}/{gfid[:2]}/{gfid[2:4]}/{gfid}"


def is_folder_handle(handle: Path) -> bool:
    """The handle of a site's own link is a symbolic link too, but has that link's attributes. Raises OSError."""
    return handle.is_symlink() and GFID_ATTRIBUTE not in os.listxattr(handle, follow_symlinks=False)


def list_lacking_bricks(handle: Path) -> list[str]:
    """Return the IDs of the bricks that have missed a change of this entry. Raises OSError."""
    follows = is_folder_handle(handle)
    return [
        attribute.removeprefix(HEAL_ATTRIBUTE_PREFIX)
        for attribute in os.listxattr(handle, follow_symlinks=follows)
        if attribute.startswith(HEAL_ATTRIBUTE_PREFIX) and any(os.getxattr(handle, attribute, follow_symlinks=follows))
    ]
