"""Record how much of a dump or archive has been read, for the control machine to display."""

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO, TypeVar

PROGRESS_SUFFIX = ".percent"
_WRITE_INTERVAL_SECONDS = 2.0
_Item = TypeVar("_Item")


def track_read_progress(
    items: Iterable[_Item], source_file: IO[bytes], path: Path, progress_file: Path | None = None
) -> Iterator[_Item]:
    """Yield ``items`` unchanged, while recording what percentage of their source file has been read.

    ``source_file`` is the open file at ``path``. The percentage is written to ``progress_file``, by default a file next
    to ``path``.
    """
    size, next_write, progress_file = (
        path.stat().st_size,
        0.0,
        progress_file or path.with_name(path.name + PROGRESS_SUFFIX),
    )
    try:
        for item in items:
            if time.monotonic() > next_write:
                next_write = time.monotonic() + _WRITE_INTERVAL_SECONDS
                with suppress(OSError):  # only for display
                    progress_file.write_text(f"{source_file.tell() * 100 // max(size, 1)}")
            yield item
    finally:
        progress_file.unlink(missing_ok=True)
