"""What a file is, by its content and not by its name, and what lies in an archive: tar in whatever compression, or zip."""

import lzma
import stat
import tarfile
import zipfile
import zlib
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from io import BufferedReader
from pathlib import Path
from typing import IO, Any, Literal

from webha.site.errors import ReleaseError
from webha.site.unpacking import unpacked

CHUNK = 1 << 20
BROKEN = (tarfile.TarError, zipfile.BadZipFile, zlib.error, lzma.LZMAError, EOFError, OSError, NotImplementedError)
_HEAD = 1024  # bytes that tell what a file is
_ZIP = b"PK\x03\x04"
# How a file begins whose format their Python lacks: zip, and zstd before 3.14.
NOT_ON_NODES = (_ZIP, b"\x28\xb5\x2f\xfd")
_UTF8 = 0x800  # the flag of a name in UTF-8: APPNOTE.TXT, 4.4.4, bit 11
# What people bring instead of an archive that can be read here: how it begins, what it is, and what helps.
_OTHERS = {
    b"7z\xbc\xaf\x27\x1c": ("a 7z archive", "unpack it (7z x FILE) and pack the folder with tar -czf"),
    b"Rar!": ("a RAR archive", "unpack it (unrar x FILE) and pack the folder with tar -czf"),
    b"PK\x05\x06": ("an empty zip archive", "pack it again"),
    b"PK\x07\x08": ("one part of a split zip archive", "join the parts (zip -s 0 FILE.zip --out whole.zip)"),
    b"\x1f\x9d": ("compressed with compress", "unpack it (uncompress FILE.Z) and use the tar archive in it"),
    b"LZIP": ("compressed with lzip", "unpack it (lzip -d FILE) and use the tar archive in it"),
    b"!<arch>": ("a Debian package", "name a tar archive of the site"),
    b"version https://git-lfs": ("Git LFS's note of a file, not the file", "fetch the file itself with git lfs pull"),
    b"-- ": ("a database dump", "give it as --data database=FILE"),
    b"/*": ("a database dump", "give it as --data database=FILE"),
    b"<?php": ("a PHP file", "pack the whole folder with tar -czf"),
    b"<": ("a web page (an error or a login page)", "download the archive itself again"),
    b"{": ("an answer in JSON (an error of the server)", "download the archive itself again"),
}


Kind = Literal["file", "folder", "link", "same", "other"]


@dataclass(frozen=True)
class Member:
    """What an archive has under a name. ``target``: where a link leads, or which earlier member a hard link (``same``) is."""

    name: str
    kind: Kind
    size: int = 0
    executable: bool = False
    target: str = ""


Content = Callable[[], Any]  # of a file, to be read as one before the next member is asked for


class _Strict(tarfile.TarInfo):
    """Python's own takes a damaged header, or a file that was cut off between two members, for the end of the archive."""

    @classmethod
    def fromtarfile(cls, archive: tarfile.TarFile) -> "_Strict":
        try:
            return super().fromtarfile(archive)
        except (tarfile.InvalidHeaderError, tarfile.TruncatedHeaderError, tarfile.EmptyHeaderError) as error:  # type: ignore[attr-defined]
            raise tarfile.ReadError(str(error)) from error


@contextmanager
def reading(path: Path) -> Generator[None]:
    """Say by a ReleaseError, with what helps, where the archive turns out to be damaged meanwhile."""
    try:
        yield
    except BROKEN as error:
        raise ReleaseError(
            f"{path} is a broken archive, damaged or not complete ({error}): download or pack it again"
        ) from error


def members(path: Path) -> Iterator[tuple[Member, Content]]:
    """Yield what lies in an archive, in its order. Raises ReleaseError for what is none, or is damaged, with what helps."""
    with reading(path):
        if not begins(path):
            raise ReleaseError(f"{path} is empty: download or pack it again")
        if begins(path) == _ZIP:
            yield from _of_zip(path)
            return
        with unpacked(path) as file:
            found = yield from _known(path, file)
        if not found:
            raise ReleaseError(f"{path} is empty: download or pack it again")


def begins(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(len(_ZIP))


def _known(path: Path, file: BufferedReader) -> Generator[tuple[Member, Content], None, bool]:
    """Yield what a tar archive has, and return whether that is anything; raise ReleaseError where the file is another one."""
    head, found = file.peek(_HEAD), False
    try:
        for one in _of_tar(file):
            found = True
            yield one
    except tarfile.TarError:
        if head and not found:
            _refuse_others(path, head)
        raise
    return found


def _refuse_others(path: Path, head: bytes) -> None:
    text = head.removeprefix(b"\xef\xbb\xbf").lstrip()
    for magic, (what, helps) in _OTHERS.items():
        if text.startswith(magic):
            raise ReleaseError(f"{path} is {what}: {helps.replace('FILE', path.name)}")
    raise ReleaseError(f"{path} is not an archive of a known format: pack the folder with tar -czf")


def _of_tar(file: IO[bytes]) -> Iterator[tuple[Member, Content]]:
    with tarfile.open(fileobj=file, mode="r|", encoding="utf-8", tarinfo=_Strict) as archive:
        for one in archive:
            archive.members.clear()  # type: ignore[attr-defined]  # tarfile's own memory of all that it has read
            kind: Kind = "link" if one.issym() else "same" if one.islnk() else "other"
            kind = "file" if one.isfile() else "folder" if one.isdir() else kind
            yield (
                Member(one.name, kind, one.size, bool(one.mode & 0o100), one.linkname),
                partial(archive.extractfile, one),
            )
    while file.read(CHUNK):  # a compression's checksum comes at its end
        pass


def _of_zip(path: Path) -> Iterator[tuple[Member, Content]]:
    with zipfile.ZipFile(path) as archive:
        listed = archive.infolist()
        if any(one.flag_bits & 1 for one in listed):
            raise ReleaseError(f"{path} has a password: unpack it and pack the folder with tar -czf")
        names = {one: _name_in_zip(path, one) for one in listed}
        # PowerShell before 7 writes Windows' own separator, against the standard (APPNOTE.TXT, 4.4.17).
        windows = not any("/" in name for name in names.values())
        for one, name in names.items():
            named = name.replace("\\", "/") if windows else name
            mode = one.external_attr >> 16  # Unix' own mode, 0 in one of Windows
            if named.endswith("/"):
                yield Member(named, "folder"), partial(archive.open, one)
            elif stat.S_ISLNK(mode):
                yield Member(named, "link", target=archive.read(one).decode()), partial(archive.open, one)
            else:
                yield Member(named, "file", one.file_size, bool(mode & 0o100)), partial(archive.open, one)


def _name_in_zip(path: Path, one: zipfile.ZipInfo) -> str:
    """Return a member's name; where the archive does not say how it is written, UTF-8 (a Mac's) is told from a code page."""
    if one.flag_bits & _UTF8:
        return one.orig_filename
    raw = one.orig_filename.encode("cp437")  # how Python has read it
    try:
        return raw.decode()
    except UnicodeDecodeError:
        raise ReleaseError(
            f"{path} has names in a code page of Windows, which it does not name (one is like {one.filename!r}): pack it with tar -czf where the files "
            "are, or with 7-Zip in the format tar"
        ) from None
