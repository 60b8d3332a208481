"""Unpack a release onto this node's disk by ``tar``, which takes half as long as Python; what it has made is looked at afterwards."""

import os
import stat
import subprocess
from collections.abc import Iterator
from pathlib import Path

from webha_node.site.layout import LayoutError

_GZIP, _PLAIN, _PLAIN_AT = b"\x1f\x8b", b"ustar", 257


def reads(archive: Path) -> bool:
    """Whether tar reads it on every Debian: bzip2 and xz are packages that a node may lack."""
    with archive.open("rb") as file:
        begin = file.read(_PLAIN_AT + len(_PLAIN))
    return begin.startswith(_GZIP) or begin[_PLAIN_AT:] == _PLAIN


def unpack(archive: Path, into: Path) -> list[tuple[Path, str]]:
    """Unpack what lies in the archive's one folder, root's and nobody else's to write; return its links, each with where to.

    GNU tar writes nothing outside of ``into``: it refuses ``..``, and makes links that could lead out last. The folder stays closed to
    others, until the caller has judged the links. Raises LayoutError.
    """
    into.chmod(0o700)
    ours = ("--no-same-owner", "--no-same-permissions", "--touch")
    words = ("tar", "-x", "-f", str(archive), "-C", str(into), "--strip-components=1", *ours)
    done = subprocess.run(words, capture_output=True, check=False, text=True, errors="replace")
    if done.returncode != 0:
        first = done.stderr.strip().partition("\n")[0]  # "tar: NAME: Cannot open: WHY"; the others follow from it
        raise LayoutError(f"the release could not be unpacked in {into.parent}: {first.rpartition(': ')[2]} ({first})")
    return list(_as_code(str(into)))


def _as_code(folder: str) -> Iterator[tuple[Path, str]]:
    """Give files and folders the modes of code; yield the links. Raises LayoutError for anything else."""
    for one in list(os.scandir(folder)):
        mode = one.stat(follow_symlinks=False).st_mode
        if stat.S_ISLNK(mode):
            yield Path(one), str(Path(one).readlink())
            continue
        if not (stat.S_ISREG(mode) or stat.S_ISDIR(mode)):
            raise LayoutError(f"{one.name} of the archive is neither a file, a folder nor a link")
        wanted = 0o755 if stat.S_ISDIR(mode) or mode & stat.S_IXUSR else 0o644
        if stat.S_IMODE(mode) != wanted:
            Path(one).chmod(wanted)
        if stat.S_ISDIR(mode):
            yield from _as_code(one.path)
