"""Gluster's handles: the links in a brick by which it finds an entry from its ID.

The handle of a file is a hard link, and that of a folder is a symbolic link.
"""

HANDLES_DIR = ".glusterfs"


def format_handle_path(gfid: str) -> str:
    """Return the path of a handle relative to the brick. The ID must have its hyphens, as in the heal indices."""
    return f"{HANDLES_DIR}/{gfid[:2]}/{gfid[2:4]}/{gfid}"
