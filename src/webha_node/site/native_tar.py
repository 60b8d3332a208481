"""Unpack a release onto the local disk with ``tar``, and check the result afterwards.

``tar`` takes half as long as Python's tarfile module. The control machine repacks anything but a plain or gzipped tar
archive, because bzip2, xz and zstd are separate packages that a node may lack.
"""

import os
import stat
import subprocess
from collections.abc import Iterable
from pathlib import Path

from webha_node.site.layout import LayoutError


def unpack_archive(archive: Path, into: Path) -> list[tuple[Path, str]]:
    """Unpack the contents of the archive's top-level directory; return its symlinks and their targets.

    The files are owned by root, and nobody else can write to them. GNU tar writes nothing outside ``into``: it refuses
    ``..``, and creates symlinks that could point outside last. The directory stays inaccessible to other users until
    the caller has checked the symlinks. Raises LayoutError.
    """
    into.chmod(0o700)
    options = ("--no-same-owner", "--no-same-permissions", "--touch")
    command = ("tar", "-x", "-f", str(archive), "-C", str(into), "--strip-components=1", *options)
    process = subprocess.run(command, capture_output=True, check=False, text=True, errors="replace")
    if process.returncode != 0:
        # "tar: NAME: Cannot open: WHY"; later errors follow from it
        first_error = process.stderr.strip().partition("\n")[0]
        raise LayoutError(
            f"the site's release could not be unpacked in {into.parent}: {first_error.rpartition(': ')[2]} "
            f"({first_error})"
        )
    return normalize_modes(into.iterdir())


def create_symlinks(into: Path, symlinks: Iterable[tuple[Path, str]]) -> None:
    """Create the symlinks, and check that each stays inside ``into``, even through other symlinks.

    Call this after all files are written, so that no file is written through a symlink.
    """
    for path, target in symlinks:
        require_symlink_inside(into, path, target)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.symlink_to(target)
    for path, target in symlinks:
        require_symlink_inside(into, path, target)


def require_symlink_inside(into: Path, path: Path, target: str) -> None:
    """Raise LayoutError if the symlink at ``path`` points outside ``into``."""
    real_root, normalized_target = into.resolve(), os.path.normpath(path.parent.relative_to(into) / target)
    if (
        normalized_target.startswith(("..", "/"))
        or not path.parent.resolve().is_relative_to(real_root)
        or not path.resolve().is_relative_to(real_root)
    ):
        raise LayoutError(f"the link {path.relative_to(into)} of the archive leads out of it, to {target}")


def normalize_modes(paths: Iterable[Path]) -> list[tuple[Path, str]]:
    """Set ``paths`` and everything below them to mode 644 or 755; return the symlinks and their targets.

    Raises LayoutError for any other file type.
    """
    symlinks = []
    for path in list(paths):
        mode = path.lstat().st_mode
        if stat.S_ISLNK(mode):
            symlinks.append((path, str(path.readlink())))
            continue
        if not (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
            raise LayoutError(f"the entry {path.name} of the archive is neither a file, a folder nor a link")
        desired_mode = 0o755 if stat.S_ISDIR(mode) or mode & stat.S_IXUSR else 0o644
        if stat.S_IMODE(mode) != desired_mode:
            path.chmod(desired_mode)
        if stat.S_ISDIR(mode):
            symlinks += normalize_modes(path.iterdir())
    return symlinks
