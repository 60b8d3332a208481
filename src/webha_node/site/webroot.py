"""Where this node's web server begins (its DocumentRoot): a link on the node's own disk that follows the release that runs.

Of a release on the nodes' disks it leads to a folder of links: each name of the docroot, to the release here or, for what belongs to no release
(uploads, settings, an owner's icon or proof), to the volume. So a file of the release is served without one question to the volume. Of code
on the volume it leads to the docroot itself.
"""

import fcntl
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from webha_node.site import layout
from webha_node.site.layout import CURRENT, ON_DISK

NAME = "www"  # of the link, in the folder of releases on this node's disk
FOLDERS = ".www"  # there, too: the folders of links, one a release


def link() -> Path:
    """Return where the web server begins."""
    return layout.LOCAL / NAME


def follow(root: Path) -> None:
    """Have the web server begin at the release that the volume says. Raises LayoutError where that one is not on this node's disk."""
    release = layout.running(root)
    os.umask(0o022)  # of a daemon's process, too: the web server reads what is made here
    folders = layout.LOCAL / FOLDERS
    folders.mkdir(parents=True, exist_ok=True)
    with (layout.LOCAL / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        begin = root
        if release is not None and release.endswith(ON_DISK):
            begin = folders / release
            _fill(begin, dict(names(root, release)))
        if not link().is_symlink() or link().readlink() != begin:
            layout.link(link(), str(begin))
        for one in folders.iterdir():
            if one != begin:
                _remove_folder(one, begin)


def names(root: Path, release: str) -> Iterator[tuple[str, Path]]:
    """Return what is served at the top, and where it lies; an owner's file wins over the release's of the same name."""
    its, served = layout.known(layout.home(root, release))
    for name in layout.names(root, release):
        yield name, served / name
    for one in root.iterdir():
        of_release = one.is_symlink() and str(one.readlink()).startswith(f"{CURRENT}/")
        if one.name == its.shared or not (of_release or one.name.startswith(".webha")):
            yield one.name, one


def _fill(folder: Path, wanted: dict[str, Path]) -> None:
    folder.mkdir(exist_ok=True)
    for name, place in wanted.items():
        path = folder / name
        if not _is_unmanaged(path) and (not path.is_symlink() or path.readlink() != place):
            layout.link(path, str(place))
    for path in folder.iterdir():
        if path.name not in wanted and not _is_unmanaged(path):
            path.unlink()


def _is_unmanaged(path: Path) -> bool:
    """Whether a person or a program put a file or folder among the links. The status reports those."""
    return not path.is_symlink() and path.exists()


def _remove_folder(folder: Path, successor: Path) -> None:
    """Remove a former release's folder of links. Unmanaged files move to its successor; if they cannot, they stay."""
    for path in folder.iterdir():
        if not _is_unmanaged(path):
            path.unlink()
        elif successor.parent == folder.parent and not os.path.lexists(successor / path.name):
            path.rename(successor / path.name)
    with suppress(OSError):  # not empty
        folder.rmdir()
