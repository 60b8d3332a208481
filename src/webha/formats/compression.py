"""Decompress a file of any size as a stream, detecting the format from its first bytes."""

import bz2
import codecs
import gzip
import io
import lzma
import re
import shutil
import subprocess
import zipfile
from collections.abc import Callable, Generator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import IO, Any

from webha.formats.errors import ReleaseError
from webha_node.sql.dump import DumpError

READ_CHUNK_BYTES = 1 << 16
_MAX_COMPRESSION_LAYERS = 4  # a dump may be compressed by hand and again by the browser that downloaded it
ZSTD_MAGIC, ZIP_MAGIC = b"\x28\xb5\x2f\xfd", b"PK\x03\x04"
# Decoders by file signature. Each returns a stream that io.BufferedReader can read.
_DECODERS: dict[bytes, Callable[[IO[bytes]], Any]] = {
    b"\x1f\x8b": lambda file: gzip.GzipFile(fileobj=file, mode="rb"),
    b"BZh": bz2.BZ2File,
    b"\xfd7zXZ\x00": lzma.LZMAFile,
    # UTF-16 text, with or without a byte-order mark, as PowerShell's ">" and Windows editors write it.
    b"\xff\xfe": lambda file: _Utf8Transcoder(file, "utf-16"),
    b"\xfe\xff": lambda file: _Utf8Transcoder(file, "utf-16"),
    b"-\x00-\x00": lambda file: _Utf8Transcoder(file, "utf-16-le"),
    b"/\x00*\x00": lambda file: _Utf8Transcoder(file, "utf-16-le"),
}
# Code pages in which Windows may have misread the bytes of a UTF-8 file.
_WINDOWS_CODE_PAGES = ("cp850", "cp437", "cp1252")
_NON_ASCII_RUN = re.compile(r"[^\x00-\x7f]{2,}")


@contextmanager
def open_decompressed(path: Path) -> Generator[io.BufferedReader]:
    """Open a file for reading, and decompress gzip, bzip2, xz, zstd or zip transparently.

    UTF-16 text is converted to UTF-8. Raises ReleaseError if the file cannot be decompressed on this machine. A damaged
    file raises OSError, EOFError or LZMAError, possibly only while it is read.
    """
    with ExitStack() as stack:
        file: Any = stack.enter_context(path.open("rb"))
        signature = file.read(4)
        file.seek(0)
        if signature == ZSTD_MAGIC:
            file = stack.enter_context(_open_zstd(path))
        elif signature == ZIP_MAGIC:
            file = stack.enter_context(_open_dump_in_zip(path))
        reader = io.BufferedReader(file, READ_CHUNK_BYTES)
        for layer in range(_MAX_COMPRESSION_LAYERS + 1):
            head = reader.peek(READ_CHUNK_BYTES)
            decoder = next((candidate for magic, candidate in _DECODERS.items() if head.startswith(magic)), None)
            if decoder is None:
                break
            if layer == _MAX_COMPRESSION_LAYERS:
                raise ReleaseError(
                    f"{path} is compressed more than {_MAX_COMPRESSION_LAYERS} times over: unpack it first"
                )
            reader = io.BufferedReader(decoder(reader), READ_CHUNK_BYTES)
        yield reader


@contextmanager
def _open_zstd(path: Path) -> Generator[IO[bytes]]:
    if shutil.which("zstd") is None:
        raise ReleaseError(
            f"{path} is compressed with zstd, which this machine does not have: apt-get install zstd, "
            "or compress it with gzip"
        )
    command = ("zstd", "-dcq", "--", str(path))
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:  # noqa: S603 (this machine's own zstd)
        assert process.stdout is not None  # noqa: S101 (stdout is a pipe)
        try:
            yield process.stdout
        except BaseException:
            process.kill()
            raise
        process.stdout.close()
        if process.wait() > 0:
            raise OSError("zstd could not unpack the file; zstd -t shows why")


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
    # truncated, encrypted or an unsupported compression method
    except (
        zipfile.BadZipFile,
        NotImplementedError,
        RuntimeError,
    ) as error:
        raise ReleaseError(f"{path} cannot be unpacked here ({error}): unzip it, and name the file in it") from error


class _Utf8Transcoder(io.RawIOBase):
    """A stream that converts text from another encoding to UTF-8."""

    def __init__(self, file: IO[bytes], encoding: str) -> None:
        self._file, self._decoder = file, codecs.getincrementaldecoder(encoding)()
        self._pending = b""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: bytearray) -> int:  # type: ignore[override]
        """Fill the buffer. Raises DumpError if the program that wrote the file garbled its characters."""
        while not self._pending:
            chunk = self._file.read(READ_CHUNK_BYTES)
            text = self._decoder.decode(chunk, final=not chunk)
            _reject_garbled_text(text)
            self._pending = text.encode()
            if not chunk:
                break
        size = min(len(buffer), len(self._pending))
        buffer[:size], self._pending = self._pending[:size], self._pending[size:]
        return size


def _reject_garbled_text(text: str) -> None:
    for match in _NON_ASCII_RUN.finditer(text):
        for code_page in _WINDOWS_CODE_PAGES:
            try:
                original = match[0].encode(code_page).decode()
            except UnicodeError:
                continue
            raise DumpError(
                f"the SQL dump has {match[0]!r} where {original!r} was meant: Windows PowerShell changed its "
                "encoding. Dump again with --result-file=site.sql instead of >"
            )
