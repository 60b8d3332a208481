"""Convert user-supplied archives to the form that the nodes unpack.

That form is a tar archive with one top-level directory. It contains only files, directories and symlinks that stay
inside that directory.
"""

import posixpath
import re
import shutil
import tarfile
from array import array
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property, lru_cache, partial
from itertools import pairwise
from operator import attrgetter
from pathlib import Path
from tempfile import SpooledTemporaryFile
from typing import IO

from webha.formats.archive_listing import Listing, iter_with_progress
from webha.formats.archive_reader import (
    CHUNK_BYTES,
    LFS_POINTER,
    ContentOpener,
    iter_members,
    open_member,
    read_magic_bytes,
    translate_archive_errors,
)
from webha.formats.compression import GZIP_MAGIC, ZIP_MAGIC
from webha.formats.errors import ReleaseError
from webha.formats.member import ArchiveMember
from webha.formats.php_requirements import COMPOSER_CHECK, parse_minimum_php
from webha.ground.atomic_file import write_atomically
from webha_node.site.apps import APPS
from webha_node.system.disk_space import BLOCK_BYTES, round_to_blocks

MAX_MEMBERS, MAX_UNPACKED_BYTES, MAX_DEPTH = 5_000_000, 1 << 40, 64  # stated in docs/import-formats.md
_MAX_SPOOL_BYTES = 64 << 20  # buffer for a file that has hard links
_PROGRESS_TEMPLATE = "{count} files, {mb} MB"
_SETTINGS_NAMES = (
    "wp-config.php",
    "wp-config.local.php",
    ".env",
    "settings.php",
    "settings.local.php",
    ".htaccess",
    ".user.ini",
)
_LFS_POINTER_SIZES = range(120, 150)  # three lines, of which only the size varies (git-lfs's specification)
_MACOS_METADATA_NAMES = ("__MACOSX", ".DS_Store")


@dataclass
class Findings:
    """What the scan of an archive has read from its members' contents."""

    versions: dict[int, str] = field(default_factory=dict)  # application versions, by member index
    minimum_php: dict[int, tuple[int, int]] = field(default_factory=dict)  # required PHP versions, by member index
    # These two have paths from the top of the archive.
    settings_files: dict[str, bytes] = field(default_factory=dict, repr=False)
    lfs_pointers: set[str] = field(default_factory=set)


@dataclass(frozen=True)
class ArchiveContents:
    """The contents of an archive, viewed from one of its directories (``top``)."""

    path: Path
    members: Listing
    left: frozenset[int]  # indexes of the members that are excluded
    dotted: bool  # packed as ".", so there is no enclosing directory
    found: Findings = field(compare=False, repr=False)
    top: str = ""  # the directory, with a trailing slash

    @property
    def paths(self) -> Iterator[str | None]:
        """Each member's path relative to ``top``, or None for a member that is excluded or outside it."""
        for index, member in enumerate(self.members):
            name = self.normalize_name(member.name)
            is_included = index not in self.left and f"{name}/".startswith(self.top)
            yield name[len(self.top) :] if is_included else None

    @property
    def members_with_paths(self) -> Iterator[tuple[ArchiveMember, str | None]]:
        return zip(self.members, self.paths, strict=True)

    @cached_property
    def names(self) -> frozenset[str]:
        """The set of all paths. Use it only for code, which has some tens of thousands of files."""
        return frozenset(self.iter_names())

    @cached_property
    def top_level_names(self) -> frozenset[str]:
        return frozenset(name.partition("/")[0] for name in self.iter_names())

    @cached_property
    def escaping_links(self) -> list[tuple[str, str]]:
        """The symlinks that point outside ``top``, as pairs of path and target."""
        return [
            (path, member.target)
            for member, path in self.members_with_paths
            if path and member.kind == "link" and is_escaping_link(path, member.target)
        ]

    def normalize_name(self, name: str) -> str:
        return normalize_member_name(self.path, name)

    def iter_contents(self) -> Iterator[tuple[ArchiveMember, ContentOpener]]:
        """Yield the members with their contents. Files that a directory has gained since the scan are left out."""
        if self.path.is_dir():
            return ((member, partial(open_member, self.path, member)) for member in self.members)
        return iter_members(self.path)

    def iter_names(self) -> Iterator[str]:
        return (name for name in self.paths if name)

    def iter_enclosing_dirs(self) -> Iterator[str]:
        """Yield the top-level directory, then its subdirectory and so on, while each is the only entry."""
        top = ""
        while inner := _get_sole_name(
            name[len(top) :].partition("/")[0] for name in self.iter_names() if name.startswith(top)
        ):
            top += inner + "/"
            if not any(name.startswith(top) for name in self.iter_names()):
                return
            yield top.removesuffix("/")

    def descend_into(self, top: str) -> ArchiveContents:
        """Return a view of the contents below the subdirectory ``top``, with paths relative to it."""
        return replace(self, top=f"{self.top}{top}/") if top else self


def _get_sole_name(names: Iterator[str]) -> str | None:
    """Return the name if all ``names`` are equal, or None if they differ or there are none."""
    first = next(names, None)
    return first if all(name == first for name in names) else None


def read_archive_contents(path: Path) -> ArchiveContents:
    """Return the contents of an archive or a directory.

    Raises ReleaseError if the file is not an archive, is damaged or has paths that escape from it.
    """
    if not (path.is_file() or path.is_dir()):
        raise ReleaseError(f"{path}: no such file on the control machine")
    file_stat = path.stat()
    return _scan_archive(path, file_stat.st_mtime_ns, file_stat.st_size)


@lru_cache(maxsize=4)
def _scan_archive(path: Path, _mtime_ns: int, _size: int) -> ArchiveContents:
    """Scan an archive. The result is cached, because scanning decompresses the whole file."""
    found = Findings()
    members = _iter_inspected_members(path, found)
    listing = Listing(iter_with_progress(members, attrgetter("size"), path, _PROGRESS_TEMPLATE))
    excluded = frozenset(_find_macos_metadata(path, listing)) | _find_superseded_members(path, listing)
    is_dotted = all(f"{member.name}/".startswith("./") for member in listing)
    return ArchiveContents(path, listing, excluded, is_dotted, found)


def _iter_inspected_members(path: Path, found: Findings) -> Iterator[ArchiveMember]:
    """Yield the archive's members, and record their versions, PHP requirements, settings and Git LFS pointers."""
    version_files = [
        (f"/{app.sign}", app.version.encode()) for app in APPS.values() if app.version and not app.variant_of
    ]
    version_files.append((f"/{COMPOSER_CHECK}", b""))
    total_bytes = 0
    with translate_archive_errors(path):
        is_zip = read_magic_bytes(path) == ZIP_MAGIC
    for index, (member, content) in enumerate(iter_members(path)):
        total_bytes += member.size
        _check_limits(path, member, index + 1, total_bytes)
        if is_zip and member.kind == "file":  # a zip member's checksum is verified only when it is read to its end
            with translate_archive_errors(path), content() as file:
                while file.read(CHUNK_BYTES):
                    pass
        patterns = [pattern for suffix, pattern in version_files if f"/{member.name}".endswith(suffix)]
        has_settings = member.name.rpartition("/")[2] in _SETTINGS_NAMES
        if member.kind == "file" and (patterns or has_settings or member.size in _LFS_POINTER_SIZES):
            with translate_archive_errors(path), content() as file:
                code = file.read(CHUNK_BYTES)
            for pattern in patterns:
                if pattern and (match := re.search(pattern, code)):
                    found.versions[index] = match[1].decode()
                if minimum := parse_minimum_php(code):
                    found.minimum_php[index] = minimum
            if has_settings:
                found.settings_files[normalize_member_name(path, member.name)] = code
            if code.startswith(LFS_POINTER):
                found.lfs_pointers.add(normalize_member_name(path, member.name))
        yield member


def _check_limits(path: Path, member: ArchiveMember, count: int, total_bytes: int) -> None:
    """Raise ReleaseError if the archive exceeds a limit. This happens before the member's content is read."""
    if member.name.count("/") > MAX_DEPTH:
        raise ReleaseError(f"{path} has folders nested more than {MAX_DEPTH} deep, in {member.name[:80]}…: remove them")
    if count > MAX_MEMBERS or total_bytes > MAX_UNPACKED_BYTES:
        raise ReleaseError(
            f"{path} has more than {MAX_MEMBERS:,} files or {MAX_UNPACKED_BYTES >> 30} GB: split it, "
            "and import the parts"
        )


def _find_macos_metadata(path: Path, listing: Listing) -> Iterator[int]:
    """Yield the indexes of macOS metadata: ``._NAME`` beside a file, ``__MACOSX`` and ``.DS_Store``."""
    sidecars: dict[str, list[int]] = {}
    for index, member in enumerate(listing):
        folder, slash, basename = normalize_member_name(path, member.name).rpartition("/")
        if any(component in _MACOS_METADATA_NAMES for component in (*folder.split("/"), basename)):
            yield index
        elif basename.startswith("._"):
            sidecars.setdefault(f"{folder}{slash}{basename[2:]}", []).append(index)
    for member in listing if sidecars else ():
        name = normalize_member_name(path, member.name)
        for end in (*_find_slash_positions(name), len(name)):  # a directory may have no member of its own
            yield from sidecars.pop(name[:end], ())


def _find_superseded_members(path: Path, listing: Listing) -> frozenset[int]:
    """Return the indexes of members whose name recurs later. In an appended tar, the last one wins."""
    hashes = sorted(array("q", (hash(normalize_member_name(path, member.name)) for member in listing)))
    duplicate_hashes = {name_hash for name_hash, following in pairwise(hashes) if name_hash == following}
    last_index: dict[str, int] = {}
    superseded = []
    for index, member in enumerate(listing if duplicate_hashes else ()):
        if hash(name := normalize_member_name(path, member.name)) in duplicate_hashes:
            superseded += [last_index[name]] if name in last_index else []
            last_index[name] = index
    return frozenset(superseded)


def _find_slash_positions(name: str) -> list[int]:
    return [position for position, char in enumerate(name) if char == "/"]


def normalize_member_name(path: Path, name: str) -> str:
    """Return a member's name as a normalized path relative to the top of the archive."""
    padded = f"/{name}/"
    if "//" not in padded and "/./" not in padded and "/../" not in padded:
        return name
    parts = [part for part in name.split("/") if part not in ("", ".")]
    if ".." in parts:
        raise ReleaseError(f"{path} does not unpack into one folder: its entry {name} reaches out of it")
    return "/".join(parts)


def compute_unpacked_size(archive_contents: ArchiveContents) -> int:
    """Return the bytes that the files occupy when unpacked, counted in whole 4 KiB blocks."""
    sizes = dict.fromkeys(_find_hard_link_targets(archive_contents), 0)
    total = 0
    for member, path in archive_contents.members_with_paths:
        if (name := archive_contents.normalize_name(member.name)) in sizes:
            sizes[name] = member.size
        if path is not None:
            size = sizes[archive_contents.normalize_name(member.target)] if member.kind == "same" else member.size
            total += round_to_blocks(size) + BLOCK_BYTES
    return total


def _find_hard_link_targets(archive_contents: ArchiveContents) -> set[str]:
    """Return the names of the members that hard links refer to."""
    hard_links = (member for member in archive_contents.members if member.kind == "same")
    return {archive_contents.normalize_name(link.target) for link in hard_links}


def is_escaping_link(path: str, target: str) -> bool:
    """Return True if the symlink at the relative ``path`` points outside the top-level directory."""
    return f"{posixpath.normpath(posixpath.join(posixpath.dirname(path), target))}/".startswith(("../", "/"))


def normalize_archive(archive_contents: ArchiveContents, cache: Path, name: str, without: Iterable[str] = ()) -> Path:
    """Return the path of an archive with these contents that the nodes can unpack.

    This is the original archive if it already has the right form, and otherwise a new file ``name`` in ``cache``. The
    paths in ``without`` are omitted. Hard links become separate files.
    """
    omitted = set(without)
    if not omitted and _is_normalized(archive_contents):
        return archive_contents.path
    try:
        with (
            write_atomically(cache / name) as temporary_path,
            tarfile.open(temporary_path, "w", encoding="utf-8") as archive,
        ):
            for info, content in _iter_output_entries(archive_contents, omitted):
                archive.addfile(info, content)
                archive.members.clear()  # type: ignore[attr-defined]  # tarfile keeps every member it has written
    except OSError as error:
        raise ReleaseError(f"{archive_contents.path} could not be repacked in {cache}: {error}") from error
    return cache / name


def _is_normalized(archive_contents: ArchiveContents) -> bool:
    """Return True if the nodes can unpack the original archive without conversion.

    It must be a plain or gzipped tar archive, and stripping its first directory must give the same paths.
    """
    is_gzipped = read_magic_bytes(archive_contents.path).startswith(GZIP_MAGIC)
    try:
        tarfile.open(archive_contents.path, "r:gz" if is_gzipped else "r:").close()
    except tarfile.TarError, IsADirectoryError:
        return False
    return all(
        path is not None
        and member.kind in ("file", "folder", "link")
        and not member.name.startswith("/")  # tar would treat the next component as the first directory
        and member.name.partition("/")[2].strip("/") == path
        for member, path in archive_contents.members_with_paths
    )


def _iter_output_entries(
    archive_contents: ArchiveContents, omitted: set[str]
) -> Iterator[tuple[tarfile.TarInfo, IO[bytes] | None]]:
    """Yield the entries of the new archive, each with its content if it is a file."""
    entries = iter_with_progress(
        archive_contents.iter_contents(), lambda entry: entry[0].size, archive_contents.path, _PROGRESS_TEMPLATE
    )
    for (member, content), names in zip(entries, iter_output_paths(archive_contents, omitted), strict=True):
        if member.kind != "file":
            yield from ((build_tar_info(member, name), None) for name in names)
        elif len(names) == 1:
            with content() as file:
                yield build_tar_info(member, names[0]), file
        elif names:
            with SpooledTemporaryFile(_MAX_SPOOL_BYTES) as copy, content() as file:
                shutil.copyfileobj(file, copy, CHUNK_BYTES)
                for name in names:
                    copy.seek(0)
                    yield build_tar_info(member, name), copy


def iter_output_paths(archive_contents: ArchiveContents, omitted: set[str]) -> Iterator[list[str]]:
    """Yield the output paths of each member. A file also gets the paths of its hard links."""

    def filter_path(path: str | None) -> list[str]:
        return [path] if path and path not in omitted else []

    hard_links = _group_hard_links(archive_contents)
    for index, (member, path) in enumerate(archive_contents.members_with_paths):
        own_paths = filter_path(path) if member.kind not in ("same", "other") else []
        yield [*own_paths, *(name for link_path in hard_links.get(index, ()) for name in filter_path(link_path))]


def _group_hard_links(archive_contents: ArchiveContents) -> dict[int, list[str | None]]:
    """Return the paths of all hard links, keyed by the index of the file that they refer to."""
    index_by_name: dict[str, int] = {}
    targets, hard_links = _find_hard_link_targets(archive_contents), {}  # type: set[str], dict[int, list[str | None]]
    for index, (member, path) in enumerate(archive_contents.members_with_paths if targets else ()):
        file_index = index
        if member.kind == "same":
            target = archive_contents.normalize_name(member.target)
            if target not in index_by_name:
                raise ReleaseError(
                    f"{archive_contents.path} has {member.name} only as a hard link to {target}, which is not in the "
                    "archive: pack with tar --hard-dereference"
                )
            file_index = index_by_name[target]
            hard_links.setdefault(file_index, []).append(path)
        if (name := archive_contents.normalize_name(member.name)) in targets:
            index_by_name[name] = file_index
    return hard_links


def build_tar_info(member: ArchiveMember, name: str) -> tarfile.TarInfo:
    info = tarfile.TarInfo(f"site/{name}")
    info.mode = 0o755 if member.executable or member.kind == "folder" else 0o644
    if member.kind == "file":
        info.size = member.size
    elif member.kind == "link":
        info.type, info.linkname = tarfile.SYMTYPE, member.target
    else:
        info.type = tarfile.DIRTYPE
    return info
