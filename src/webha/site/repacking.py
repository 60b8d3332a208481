"""An archive as the nodes take it: tar, with one folder of files, folders and links that stay in it. What people bring is made into that."""

import os
import re
import shutil
import tarfile
from array import array
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache
from itertools import pairwise
from operator import attrgetter
from pathlib import Path
from tempfile import SpooledTemporaryFile
from typing import IO

from webha.site.cached import cached
from webha.site.containers import CHUNK, NOT_ON_NODES, Member, begins, members, reading
from webha.site.errors import ReleaseError
from webha.site.listing import Listing, watched
from webha_node.site.apps import APPS

BLOCK = 4096
_IN_MEMORY = 64 << 20  # bytes of a file that has several names
_HOW_FAR = "{count} files, {mb} MB"
_OF_A_MAC = ("__MACOSX", ".DS_Store")


@dataclass(frozen=True)
class Contents:
    """What an archive holds, from a folder in it on."""

    path: Path
    members: Listing
    left: frozenset[int]  # the numbers of members that are left out
    dotted: bool  # packed as ".": it has no folder of its own around it
    versions: Mapping[int, str] = field(compare=False)  # what an application's own file says, by the member's number
    top: str = ""  # the folder, with a slash behind it

    @property
    def paths(self) -> Iterator[str | None]:
        """Yield each member's path from the folder on; None: it is left out."""
        for number, member in enumerate(self.members):
            name = clean(self.path, member.name)
            inside = number not in self.left and f"{name}/".startswith(self.top)
            yield name[len(self.top) :] if inside else None

    @property
    def listed(self) -> Iterator[tuple[Member, str | None]]:
        return zip(self.members, self.paths, strict=True)

    @cached_property
    def names(self) -> frozenset[str]:
        """All at once: for code, which has some ten thousand files."""
        return frozenset(self.each_name())

    @cached_property
    def leaving(self) -> list[tuple[str, str]]:
        """The links that lead out of the folder, each with where to."""
        return [
            (path, member.target)
            for member, path in self.listed
            if path and member.kind == "link" and leads_out(path, member.target)
        ]

    def each_name(self) -> Iterator[str]:
        return (one for one in self.paths if one)

    def folders(self) -> Iterator[str]:
        """Yield the folder at the top, the one in it, and so on, while there is nothing beside it."""
        top = ""
        while inner := _only(name[len(top) :].partition("/")[0] for name in self.each_name() if name.startswith(top)):
            top += inner + "/"
            if not any(name.startswith(top) for name in self.each_name()):
                return
            yield top.removesuffix("/")

    def below(self, top: str) -> "Contents":
        """Return the same with the paths from a folder on; nothing of what lies elsewhere."""
        return replace(self, top=f"{self.top}{top}/") if top else self


def _only(names: Iterator[str]) -> str | None:
    """Return the one name that all are; None: there are others, or none."""
    first = next(names, None)
    return first if all(one == first for one in names) else None


def contents(path: Path) -> Contents:
    """Return what an archive holds. Raises ReleaseError for what is none, is damaged, or reaches out of itself."""
    if not path.is_file():
        raise ReleaseError(f"{path}: no such file on the control machine")
    there = path.stat()
    return _contents(path, there.st_mtime_ns, there.st_size)


@lru_cache(maxsize=4)
def _contents(path: Path, _changed: int, _size: int) -> Contents:
    """Read it once a run: all of it has to be unpacked for that."""
    versions: dict[int, str] = {}
    held = Listing(watched(_noting(path, versions), attrgetter("size"), path, _HOW_FAR))
    left = frozenset(_macs(path, held)) | _replaced(path, held)
    return Contents(path, held, left, all(f"{one.name}/".startswith("./") for one in held), versions)


def _noting(path: Path, versions: dict[int, str]) -> Iterator[Member]:
    """Yield the members, and note the ``versions`` that some of them say."""
    signs = [(f"/{one.sign}", one.version.encode()) for one in APPS.values() if one.version]
    for number, (member, content) in enumerate(members(path)):
        for sign, says in signs:
            if member.kind == "file" and f"/{member.name}".endswith(sign):
                with reading(path):
                    found = re.search(says, content().read(CHUNK))
                if found:
                    versions[number] = found[1].decode()
        yield member


def _macs(path: Path, held: Listing) -> Iterator[int]:
    """Yield the numbers of what macOS notes of a file: ``._NAME`` beside it, or in a folder of its own in a zip."""
    beside: dict[str, list[int]] = {}
    for number, member in enumerate(held):
        folder, slash, own = clean(path, member.name).rpartition("/")
        if any(one in _OF_A_MAC for one in (*folder.split("/"), own)):
            yield number
        elif own.startswith("._"):
            beside.setdefault(f"{folder}{slash}{own[2:]}", []).append(number)
    for member in held if beside else ():
        name = clean(path, member.name)
        for end in (*_slashes(name), len(name)):  # a folder need not be a member
            yield from beside.pop(name[:end], ())


def _replaced(path: Path, held: Listing) -> frozenset[int]:
    """Return the numbers of what comes again later: of a tar that was added to the last one counts."""
    seen = sorted(array("q", (hash(clean(path, one.name)) for one in held)))
    twice = {one for one, following in pairwise(seen) if one == following}
    last: dict[str, int] = {}
    gone = []
    for number, one in enumerate(held if twice else ()):
        if hash(name := clean(path, one.name)) in twice:
            gone += [last[name]] if name in last else []
            last[name] = number
    return frozenset(gone)


def _slashes(name: str) -> list[int]:
    return [at for at, letter in enumerate(name) if letter == "/"]


def clean(path: Path, name: str) -> str:
    """Return a member's name as a path from the archive's top."""
    whole = f"/{name}/"
    if "//" not in whole and "/./" not in whole and "/../" not in whole:
        return name
    parts = [one for one in name.split("/") if one not in ("", ".")]
    if ".." in parts:
        raise ReleaseError(f"{path} does not unpack into one folder: {name} reaches out of it")
    return "/".join(parts)


def unpacked_size(found: Contents) -> int:
    """Return how many bytes its files take once unpacked, in whole blocks of 4 KiB."""
    sizes = dict.fromkeys(_targets(found), 0)
    total = 0
    for member, path in found.listed:
        if (name := clean(found.path, member.name)) in sizes:
            sizes[name] = member.size
        if path is not None:
            size = sizes[clean(found.path, member.target)] if member.kind == "same" else member.size
            total += -(-size // BLOCK) * BLOCK + BLOCK
    return total


def _targets(found: Contents) -> set[str]:
    """Return the names that hard links lead to."""
    return {clean(found.path, member.target) for member in found.members if member.kind == "same"}


def leads_out(path: str, target: str) -> bool:
    """Whether the link at a path leads out of the folder that it is in."""
    return os.path.normpath(os.path.join(os.path.dirname(path), target)).startswith(("..", "/"))  # noqa: PTH118, PTH120 (names in an archive)


def repacked(found: Contents, cache: Path, name: str, without: Iterable[str] = ()) -> Path:
    """Return an archive of what is ``found`` that the nodes can unpack: the one that was brought where it is that, else ``name`` in ``cache``.

    ``without`` these paths. A hard link becomes a file of its own.
    """
    left = set(without)
    if not left and _fits(found):
        return found.path
    try:
        with cached(cache / name) as part, tarfile.open(part, "w", encoding="utf-8") as archive:
            for info, content in _written(found, left):
                archive.addfile(info, content)
                archive.members.clear()  # type: ignore[attr-defined]  # tarfile's own memory of all that it has written
    except OSError as error:
        raise ReleaseError(f"{found.path} could not be repacked in {cache}: {error}") from error
    return cache / name


def _fits(found: Contents) -> bool:
    """Whether the nodes read it, and find the same under the same names behind the first folder."""
    try:
        tarfile.open(found.path).close()
    except tarfile.TarError:
        return False
    return begins(found.path) not in NOT_ON_NODES and all(
        path is not None
        and member.kind in ("file", "folder", "link")
        and not member.name.startswith("/")  # tar would take the next name for the first folder
        and member.name.partition("/")[2].strip("/") == path
        for member, path in found.listed
    )


def _written(found: Contents, left: set[str]) -> Iterator[tuple[tarfile.TarInfo, IO[bytes] | None]]:
    """Yield what stands in the new archive, with the content of a file."""
    read = watched(members(found.path), lambda one: one[0].size, found.path, _HOW_FAR)
    for (member, content), names in zip(read, _names(found, left), strict=True):
        if member.kind != "file" or len(names) == 1:
            for name in names:
                yield _described(member, name), content() if member.kind == "file" else None
        elif names:
            with SpooledTemporaryFile(_IN_MEMORY) as copy, content() as file:
                shutil.copyfileobj(file, copy, CHUNK)
                for name in names:
                    copy.seek(0)
                    yield _described(member, name), copy


def _names(found: Contents, left: set[str]) -> Iterator[list[str]]:
    """Yield the paths that each member gets: a file has those of its hard links, too."""

    def kept(path: str | None) -> list[str]:
        return [path] if path and path not in left else []

    linked = _linked(found)
    for number, (member, path) in enumerate(found.listed):
        own = kept(path) if member.kind not in ("same", "other") else []
        yield [*own, *(name for one in linked.get(number, ()) for name in kept(one))]


def _linked(found: Contents) -> dict[int, list[str | None]]:
    """Return the paths of hard links by the number of the file that they are."""
    numbers: dict[str, int] = {}
    targets, linked = _targets(found), {}  # type: set[str], dict[int, list[str | None]]
    for number, (member, path) in enumerate(found.listed if targets else ()):
        first = number
        if member.kind == "same":
            target = clean(found.path, member.target)
            if target not in numbers:
                raise ReleaseError(
                    f"{found.path} has {member.name} only as a hard link to {target}, which is not in it: pack with tar --hard-dereference"
                )
            first = numbers[target]
            linked.setdefault(first, []).append(path)
        if (name := clean(found.path, member.name)) in targets:
            numbers[name] = first
    return linked


def _described(member: Member, name: str) -> tarfile.TarInfo:
    info = tarfile.TarInfo(f"site/{name}")
    info.mode = 0o755 if member.executable or member.kind == "folder" else 0o644
    if member.kind == "file":
        info.size = member.size
    elif member.kind == "link":
        info.type, info.linkname = tarfile.SYMTYPE, member.target
    else:
        info.type = tarfile.DIRTYPE
    return info
