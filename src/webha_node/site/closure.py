"""The markers with which ``webha clean`` and ``webha close`` keep a site closed.

They are stored on the volume, outside the restore points. Apache and cron check one copy on the node's disk.
"""

from html import escape
from pathlib import Path

from webha_node.site.layout import get_local_dir
from webha_node.site.state_folders import STATE_DIR
from webha_node.system.files import read_text_or_empty, write_atomically

MARKER = f"{STATE_DIR}/closed"
OWNER_MARKER = f"{STATE_DIR}/closed-by-owner"  # holds the message for visitors
BY_OWNER = "owner"  # the text of the local marker, unless webha clean has closed the site
DEFAULT_MESSAGE = "This site is unavailable at the moment. Please try again later."
_PAGE = """<!DOCTYPE html>
<html><head><meta name="viewport" content="width=device-width"><title>{0}</title>
<style>:root {{ color-scheme: light dark }} p {{ font: 1.4rem/1.5 system-ui, sans-serif; max-width: 32rem; \
margin: 25vh auto 0; padding: 0 1rem; text-align: center; overflow-wrap: anywhere }}</style></head>
<body><p dir="auto">{0}</p></body></html>
"""


def get_local_marker(root: str | Path) -> Path:
    return get_local_dir(root) / ".closed"


def get_unavailable_page(root: str | Path) -> Path:
    """Return the page for each 503 that Apache itself sends."""
    return get_local_dir(root) / ".unavailable.html"


def set_marker(path: Path, is_closed: bool, text: str = "") -> None:
    if not is_closed:
        path.unlink(missing_ok=True)
    elif not path.exists() or read_text_or_empty(path) != text:
        write_atomically(path, text)


def follow_marker(root: Path) -> None:
    """Copy the markers' state to this node, unless the volume is missing. Unlike a lookup, a listing is not cached."""
    if not (root / STATE_DIR).is_dir():
        return
    paths = set((root / STATE_DIR).iterdir())
    is_cleaned, is_closed = root / MARKER in paths, root / OWNER_MARKER in paths
    message = read_text_or_empty(root / OWNER_MARKER) if is_closed else ""
    # Apache declares the page as ISO-8859-1.
    page = _PAGE.format(escape(message or DEFAULT_MESSAGE)).encode("ascii", "xmlcharrefreplace").decode()
    set_marker(get_unavailable_page(root), is_closed=True, text=page)
    set_marker(get_local_marker(root), is_cleaned or is_closed, "" if is_cleaned else BY_OWNER)
