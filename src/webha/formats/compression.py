"""Decompress a file of any size as a stream. Its content decides the format, because downloads are often misnamed."""

import io
import re
import zipfile
from collections.abc import Generator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import IO, Any

from xopen import xopen

from webha.formats.errors import ReleaseError

READ_CHUNK_BYTES = 1 << 16
GZIP_MAGIC, ZIP_MAGIC = b"\x1f\x8b", b"PK\x03\x04"
_COMPRESSION_LAYERS = 2  # a browser may compress a compressed download again


class _NamelessStream(io.RawIOBase):
    """A stream without a file name for xopen to trust, which raises OSError for each decompressor's own errors."""

    def __init__(self, file: Any) -> None:
        self._file = file

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        try:
            return int(self._file.readinto(buffer))
        except Exception as error:
            raise OSError(str(error)) from error


@contextmanager
def open_decompressed(path: Path) -> Generator[io.BufferedReader[Any]]:
    """Open a plain file, one in gzip, bzip2, xz or zstd, or the only dump in a zip archive.

    Raises ReleaseError for a zip archive that cannot be used. A damaged file raises OSError, possibly only while it is
    read.
    """
    with ExitStack() as stack:
        file = stack.enter_context(path.open("rb"))
        source = stack.enter_context(_open_dump_in_zip(path)) if file.peek().startswith(ZIP_MAGIC) else file
        reader = io.BufferedReader(_NamelessStream(source), READ_CHUNK_BYTES)
        for _ in range(_COMPRESSION_LAYERS):
            layer = stack.enter_context(xopen(reader, "rb", threads=0))
            reader = io.BufferedReader(_NamelessStream(layer), READ_CHUNK_BYTES)
        yield reader


@contextmanager
def _open_dump_in_zip(path: Path) -> Generator[IO[bytes]]:
    """Open the only dump in a zip archive, which is recognized by its file name."""
    try:
        with zipfile.ZipFile(path) as archive:
            names = [name for name in archive.namelist() if not name.endswith("/") and "__MACOSX" not in name]
            dumps = [name for name in names if re.search(r"\.sql(\.\w+)?$", name, re.IGNORECASE)] or names
            if len(dumps) != 1:
                raise ReleaseError(
                    f"{path} has {len(dumps)} files ({', '.join(dumps[:3])}…), but must have exactly one SQL dump: "
                    "unzip it, and name the one with the site's database. If each file has one table, export the "
                    "database as one file"
                )
            with archive.open(dumps[0]) as file:
                yield file
    except (zipfile.BadZipFile, RuntimeError) as error:  # truncated, encrypted or an unsupported compression method
        raise ReleaseError(f"{path} cannot be unpacked here ({error}): unzip it, and name the file in it") from error
