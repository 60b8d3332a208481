"""Record how much of a dump or archive has been read, for the control machine to display."""

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO, TypeVar

SUFFIX = ".percent"
_EVERY = 2.0
_Piece = TypeVar("_Piece")


def noted(items: Iterable[_Piece], source_file: IO[bytes], path: Path, progress_file: Path | None = None) -> Iterator[_Piece]:
    """Yield ``items`` unchanged, while recording what percentage of their source file has been read.

    ``source_file`` is the open file at ``path``. The percentage is written to ``progress_file``, by default a file next
    to ``path``.
    """
    size, next_write, progress_file = path.stat().st_size, 0.0, progress_file or path.with_name(path.name + SUFFIX)
    try:
        for item in items:
            if time.monotonic() > next_write:
                next_write = time.monotonic() + _EVERY
                with suppress(OSError):  # only for display
                    progress_file.write_text(f"{source_file.tell() * 100 // max(size, 1)}")
            yield item
    finally:
        progress_file.unlink(missing_ok=True)
