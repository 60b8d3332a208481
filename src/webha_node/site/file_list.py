"""The list of a release's files with their checksums, by which two releases are compared."""

import gzip
import hashlib
import json
import os
import re
import stat
import zlib
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from webha_node.site.layout import LayoutError
from webha_node.system.files import compute_sha256
from webha_node.system.hints import TaskHint

FORMAT = 3  # the storage format of releases that introduced this list
SUFFIX = ".files.gz"
UPLOADED_NAME = ".webha-files.gz"  # the list's name at the top of an uploaded difference
PROGRAM_DIGEST_KEY = "program_digest"  # in a release's metadata
# JSON, XML, YAML and templates are missing here, because applications act on them.
_STATIC_FILE = re.compile(
    r"\.(s?css|m?js|map|html?|txt|md|pdf|png|jpe?g|gif|svg|webp|avif|ico|woff2?|[ot]tf|eot|mp[34]|webm|webmanifest)\Z",
    re.IGNORECASE,
)


class Entry(NamedTuple):
    """A file, directory or symlink."""

    mode: int  # st_mode, which includes the type
    content: str = ""  # a file's SHA-256, or a symlink's target
    is_in_base: bool = True  # whether the release's full archive has it, rather than its archive of changes

    def matches(self, other: "Entry | None") -> bool:
        return other is not None and self[:2] == other[:2]


FileList = dict[str, Entry]  # by path; a directory precedes its content


def compute_program_digest(entries: Mapping[str, Entry]) -> str:
    """Return a checksum that is the same for releases which differ only in static files, or "" without a list."""
    program = sorted(
        (path, entry.content)
        for path, entry in entries.items()
        if stat.S_ISLNK(entry.mode) or (stat.S_ISREG(entry.mode) and not _STATIC_FILE.search(path))
    )
    return hashlib.sha256(json.dumps(program).encode()).hexdigest() if entries else ""


def encode_list(entries: Mapping[str, Entry]) -> bytes:
    return gzip.compress(json.dumps({"format": FORMAT, "entries": entries}).encode(), 1, mtime=0)


def decode_list(data: bytes) -> FileList:
    """Return the entries of an encoded list. Raises LayoutError if it is damaged or from a later version."""
    try:
        document = json.loads(gzip.decompress(data))
        version, entries = document["format"], {path: Entry(*fields) for path, fields in document["entries"].items()}
    except (OSError, EOFError, zlib.error, ValueError, KeyError, TypeError) as error:
        raise LayoutError(
            f"a release's list of files is damaged ({error}): restore it, or deploy another release"
        ) from error
    if version != FORMAT:
        raise LayoutError(
            f"a release has the storage format {version}: upgrade pyinfra-webha, and run {TaskHint('deploy')}"
        )
    if outside := next((path for path in entries if path.startswith("/") or "/../" in f"/{path}/"), None):
        raise LayoutError(f"{outside} in a release's list of files is outside the release")
    return entries


def read_list(path: Path) -> FileList:
    """Return the entries of a stored list, or none for a release from before format 3."""
    try:
        return decode_list(path.read_bytes())
    except FileNotFoundError:
        return {}


def scan_directory(directory: Path, known: Mapping[str, Entry], prefix: str = "") -> FileList:
    """Return the entries below ``directory``. The checksums of the files in ``known`` are not computed again."""
    entries = {}
    with os.scandir(f"{directory}/{prefix}") as children:
        modes = sorted((prefix + child.name, child.stat(follow_symlinks=False).st_mode) for child in children)
    for path, mode in modes:
        if stat.S_ISDIR(mode):
            entries[path] = Entry(mode)
            entries |= scan_directory(directory, known, f"{path}/")
        elif stat.S_ISLNK(mode):
            entries[path] = Entry(mode, os.readlink(f"{directory}/{path}"))  # noqa: PTH115 (Path would normalize it)
        else:
            is_known = path in known and known[path].mode == mode
            entries[path] = Entry(mode, known[path].content if is_known else compute_sha256(f"{directory}/{path}"))
    return entries


def is_intact(path: str | Path, entry: Entry | None) -> bool:
    """Return True if ``path`` is a file of this process's user with the entry's mode and checksum."""
    try:
        status = os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return False
    is_own_file = stat.S_ISREG(status.st_mode) and status.st_uid == os.geteuid()
    return is_own_file and Entry(status.st_mode, compute_sha256(path)).matches(entry)
