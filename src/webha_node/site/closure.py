"""The marker with which ``webha clean`` keeps a site closed.

It is stored on the volume, outside the restore points. Apache and cron check a copy on the node's disk.
"""

from pathlib import Path

from webha_node.site.layout import get_local_dir
from webha_node.site.state_folders import STATE_DIR
from webha_node.system.files import write_atomically

MARKER = f"{STATE_DIR}/closed"


def get_local_marker(root: str | Path) -> Path:
    return get_local_dir(root) / ".closed"


def set_marker(path: Path, is_closed: bool) -> None:
    if not is_closed:
        path.unlink(missing_ok=True)
    elif not path.exists():
        write_atomically(path, "")


def follow_marker(root: Path) -> None:
    """Copy the marker's state to this node, unless the volume is missing. Unlike a lookup, a listing is not cached."""
    if (root / STATE_DIR).is_dir():
        set_marker(get_local_marker(root), root / MARKER in (root / STATE_DIR).iterdir())
