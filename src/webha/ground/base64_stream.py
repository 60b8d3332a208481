"""Streaming of a file to a command's standard input as lines of base64."""

from base64 import b64encode
from collections.abc import Iterator
from pathlib import Path

BYTES_PER_LINE = 48 * 1024  # before encoding


class Base64Lines(list[str]):
    """A file's content as lines of base64, read lazily while it is sent.

    pyinfra accepts a list and iterates over it once. A database dump or a site's uploads would not fit into memory.
    """

    def __init__(self, path: Path) -> None:
        super().__init__()
        self._path = path

    def __iter__(self) -> Iterator[str]:
        with self._path.open("rb") as file:
            while chunk := file.read(BYTES_PER_LINE):
                yield b64encode(chunk).decode()

    def __bool__(self) -> bool:
        """Return True, so that pyinfra also sends an empty file."""
        return True
