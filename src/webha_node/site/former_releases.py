"""Keep the paths of removed releases valid.

PHP knows a file by its real path, which has the release's name. Applications store such paths, for example of a paid
download. The volume therefore lists the removed releases, and each node links their names to the current release.
"""

from contextlib import suppress
from pathlib import Path

from webha_node.site import layout
from webha_node.system.files import read_text_or_empty, write_atomically

_LIST_FILE = f"{layout.RELEASES_DIR}/removed.txt"
_CURRENT_LINK = ".current"  # in the directory of local releases


def read_names(root: Path) -> set[str]:
    return set(read_text_or_empty(root / _LIST_FILE).split())


def add_name(root: Path, release: str) -> None:
    write_atomically(root / _LIST_FILE, "\n".join(sorted(read_names(root) | {release})))


def link_names(root: Path) -> None:
    """Create this node's links. The caller must hold the lock of the local releases."""
    local_dir, current, names = layout.get_local_dir(root), layout.get_current_release(root), read_names(root)
    if current is None or not names:
        return
    release_dir, link = layout.get_release_dir(root, current), local_dir / _CURRENT_LINK
    if release_dir.is_symlink() or not release_dir.is_dir():
        return  # this node has yet to fetch it
    if not link.is_symlink() or link.readlink() != release_dir:
        layout.replace_symlink(link, str(release_dir))
    for name in names:
        with suppress(FileExistsError):  # also a release that has been added again
            layout.get_release_dir(root, name).symlink_to(_CURRENT_LINK)
