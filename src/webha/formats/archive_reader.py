"""Read the members of tar archives, in any supported compression, and of zip archives.

The format is detected from the file's content, not from its name.
"""

import lzma
import os
import re
import stat
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from functools import partial
from io import BufferedReader
from operator import attrgetter
from pathlib import Path
from shlex import quote
from typing import IO, Any

from webha.formats import folder_list
from webha.formats.compression import ZIP_MAGIC, open_decompressed
from webha.formats.errors import ReleaseError
from webha.formats.member import ArchiveMember, MemberKind
from webha.formats.unsupported_sites import PLUGIN_FORMATS
from webha_node.system.hints import TaskHint

CHUNK_BYTES = 1 << 20
ARCHIVE_READ_ERRORS = (
    tarfile.TarError,
    zipfile.BadZipFile,
    zlib.error,
    lzma.LZMAError,
    EOFError,
    OSError,
    NotImplementedError,
    UnicodeError,
)
LFS_POINTER = b"version https://git-lfs"
_HEAD_BYTES = 1024  # enough to identify the file type
_ZIP_UTF8_FLAG = 0x800  # marks a file name as UTF-8: APPNOTE.TXT, 4.4.4, bit 11
_ZIP_METHOD_NAMES = {9: "Deflate64", 93: "Zstandard", 95: "XZ", 98: "PPMd"}  # APPNOTE.TXT, 4.4.5
# Files that users supply instead of a supported archive: signature, description and remedy.
_OTHER_FILE_TYPES = (
    *PLUGIN_FORMATS,
    (LFS_POINTER, "a Git LFS pointer, not the file", "fetch the file itself with git lfs pull"),
    (rb"-- |/\*", "a database dump", f"import it with {TaskHint('import_site', database='FILE')}"),
    (rb"<(?!\?php)|\{", "a web page or a JSON response (an error or a login)", "download the archive itself again"),
)


ContentOpener = Callable[[], Any]  # opens a member's content, which must be read before the next member


class _StrictTarInfo(tarfile.TarInfo):
    """A TarInfo that raises an error for a damaged or missing header.

    Python's own class treats a damaged header, or a file truncated between two members, as the end of the archive.
    """

    @classmethod
    def fromtarfile(cls, archive: tarfile.TarFile) -> _StrictTarInfo:
        try:
            return super().fromtarfile(archive)
        except (tarfile.InvalidHeaderError, tarfile.TruncatedHeaderError, tarfile.EmptyHeaderError) as error:  # type: ignore[attr-defined]
            raise tarfile.ReadError(str(error)) from error


@contextmanager
def translate_archive_errors(path: Path) -> Generator[None]:
    """Convert errors from reading a damaged archive into a ReleaseError that suggests a remedy."""
    try:
        yield
    except ARCHIVE_READ_ERRORS as error:
        raise ReleaseError(
            f"{path} is a broken archive, damaged or not complete ({error}): download or pack it again"
        ) from error


def iter_members(path: Path) -> Iterator[tuple[ArchiveMember, ContentOpener]]:
    """Yield each member of an archive in order, with a function that opens its content.

    A directory is read as if it had been packed with ``tar -C DIRECTORY .``. Raises ReleaseError, with a remedy, if the
    file is not an archive or is damaged.
    """
    if path.is_dir():
        try:
            yield from ((member, partial(open_member, path, member)) for member in _iter_directory(path, "."))
        except OSError as error:
            raise ReleaseError(f"{error.filename} cannot be read: {error.strerror}") from error
        return
    with translate_archive_errors(path):
        magic = read_magic_bytes(path)
        if magic == folder_list.MAGIC:
            yield from folder_list.iter_folder_members(path)
        elif magic == ZIP_MAGIC:
            yield from _iter_zip_members(path)
        else:
            with open_decompressed(path) as file:
                yield from _iter_tar_or_reject(path, file)


def open_member(directory: Path, member: ArchiveMember) -> BufferedReader:
    try:
        return open(f"{directory}/{member.name}", "rb")  # noqa: PTH123 (Path is slow for this many files)
    except OSError as error:
        raise ReleaseError(f"{directory / member.name} cannot be read: {error.strerror}") from error


def _iter_directory(directory: Path, folder: str) -> Iterator[ArchiveMember]:
    with os.scandir(directory / folder) as children:
        entries = sorted(children, key=attrgetter("name"))
    for entry in entries:
        name = f"{folder}/{entry.name}"
        if entry.is_symlink():
            yield ArchiveMember(name, "link", target=str(Path(entry).readlink()))
        elif entry.is_dir():
            yield ArchiveMember(name, "folder")
            yield from _iter_directory(directory, name)
        elif entry.is_file():
            yield ArchiveMember(name, "file", entry.stat().st_size)


def read_magic_bytes(path: Path) -> bytes:
    if path.is_dir():
        return b""
    with path.open("rb") as file:
        return file.read(len(ZIP_MAGIC))


def _iter_tar_or_reject(path: Path, file: BufferedReader) -> Iterator[tuple[ArchiveMember, ContentOpener]]:
    """Yield the members of a tar archive. Raises ReleaseError if the file is empty or of another type."""
    head, has_members = file.peek(_HEAD_BYTES), False
    try:
        for entry in _iter_tar_members(file):
            has_members = True
            yield entry
    except tarfile.TarError:
        if has_members:
            raise
        if head:
            _raise_unsupported_format(path, head)
    if not has_members:
        raise ReleaseError(f"{path} is empty: download or pack it again")


def _raise_unsupported_format(path: Path, head: bytes) -> None:
    text = head.removeprefix(b"\xef\xbb\xbf").lstrip()
    for signature, description, remedy in _OTHER_FILE_TYPES:
        if re.match(signature, text, re.DOTALL):
            raise ReleaseError(f"{path} is {description}: {remedy.replace('FILE', quote(str(path)))}")
    raise ReleaseError(
        f"{path} is not an archive of a known format (tar, or zip in one part): pack the site's folder with tar -czf. "
        f"Unpack another kind of archive first, for example with 7z x {quote(str(path))}"
    )


def _iter_tar_members(file: IO[bytes]) -> Iterator[tuple[ArchiveMember, ContentOpener]]:
    with tarfile.open(fileobj=file, mode="r|", encoding="utf-8", tarinfo=_StrictTarInfo) as archive:
        for info in archive:
            archive.members.clear()  # type: ignore[attr-defined]  # tarfile keeps every member it has read
            kind: MemberKind = "link" if info.issym() else "same" if info.islnk() else "other"
            kind = "file" if info.isfile() else "folder" if info.isdir() else kind
            yield (
                ArchiveMember(info.name, kind, info.size, bool(info.mode & 0o100), info.linkname),
                partial(archive.extractfile, info),
            )
    while file.read(CHUNK_BYTES):  # the compression's checksum is at the end of the stream
        pass


def _iter_zip_members(path: Path) -> Iterator[tuple[ArchiveMember, ContentOpener]]:
    with zipfile.ZipFile(path) as archive:
        infos = archive.infolist()
        if any(info.flag_bits & 1 for info in infos):
            raise ReleaseError(f"the archive {path} has a password: unpack it and pack the folder with tar -czf")
        _require_known_methods(path, archive)
        names = {info: _decode_zip_name(path, info) for info in infos}
        # PowerShell before version 7 writes backslashes, contrary to the standard (APPNOTE.TXT, 4.4.17).
        uses_backslashes = not any("/" in name for name in names.values())
        for info, name in names.items():
            member_name = name.replace("\\", "/") if uses_backslashes else name
            mode = info.external_attr >> 16  # the Unix mode; 0 in archives made on Windows
            if member_name.endswith("/"):
                member = ArchiveMember(member_name, "folder")
            elif stat.S_ISLNK(mode):
                member = ArchiveMember(member_name, "link", target=archive.read(info).decode())
            else:
                member = ArchiveMember(member_name, "file", info.file_size, bool(mode & 0o100))
            yield member, partial(archive.open, info)


def _require_known_methods(path: Path, archive: zipfile.ZipFile) -> None:
    """Raise ReleaseError for a compression method that Python lacks. Windows uses Deflate64 for large folders."""
    for info in {info.compress_type: info for info in archive.infolist()}.values():
        try:
            archive.open(info).close()
        except NotImplementedError:
            method = _ZIP_METHOD_NAMES.get(info.compress_type, f"method {info.compress_type}")
            raise ReleaseError(
                f"{path} is compressed with {method}, which is not supported: unpack it (7z x {quote(str(path))}) and "
                "pack the folder with tar -czf"
            ) from None


def _decode_zip_name(path: Path, info: zipfile.ZipInfo) -> str:
    """Return the decoded name of a zip member.

    If the archive does not declare an encoding, the name must be UTF-8, as macOS writes it, or be repeated in a Unicode
    Path field, as WinRAR and 7-Zip write it. Raises ReleaseError for a name that is only in a Windows code page.
    """
    if info.flag_bits & _ZIP_UTF8_FLAG:
        return info.orig_filename
    raw = info.orig_filename.encode("cp437")  # reverses Python's default decoding
    # zipfile has read the Unicode Path field, which has the checksum of the other name (APPNOTE.TXT, 4.6.9).
    if zlib.crc32(raw).to_bytes(4, "little") in info.extra:
        return info.filename
    try:
        return raw.decode()
    except UnicodeDecodeError:
        raise ReleaseError(
            f"{path} has file names in a code page of Windows instead of UTF-8 (such as {info.filename!r}): pack it "
            "with tar -czf where the files are, or with 7-Zip as a tar archive"
        ) from None
