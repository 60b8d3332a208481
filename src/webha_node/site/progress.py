"""How far a dump or an archive has been read, in a small file beside it: the run on the control machine looks there, and says it."""

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO, TypeVar

SUFFIX = ".percent"
_EVERY = 2.0  # seconds
_Piece = TypeVar("_Piece")


def noted(pieces: Iterable[_Piece], packed: IO[bytes], path: Path, note: Path | None = None) -> Iterator[_Piece]:
    """Return the ``pieces`` that are read from ``packed``, the file at ``path``; note meanwhile how much of it was read.

    ``note``: where to write the percentage; by default beside the file.
    """
    size, due, note = path.stat().st_size, 0.0, note or path.with_name(path.name + SUFFIX)
    try:
        for piece in pieces:
            if time.monotonic() > due:
                due = time.monotonic() + _EVERY
                with suppress(OSError):  # only for display
                    note.write_text(f"{packed.tell() * 100 // max(size, 1)}")
            yield piece
    finally:
        note.unlink(missing_ok=True)
