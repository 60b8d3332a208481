"""Record how much of a release's archive has been read, for the control machine to display."""

import time
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import IO, TypeVar

_WRITE_INTERVAL_SECONDS = 2.0
_Item = TypeVar("_Item")


def track_read_progress(
    items: Iterable[_Item], source_file: IO[bytes], path: Path, progress_file: Path
) -> Iterator[_Item]:
    """Yield ``items`` unchanged, while recording what percentage of their source file has been read.

    ``source_file`` is the open file at ``path``. The percentage is written to ``progress_file``.
    """
    size, next_write = path.stat().st_size, 0.0
    try:
        for item in items:
            if time.monotonic() > next_write:
                next_write = time.monotonic() + _WRITE_INTERVAL_SECONDS
                with suppress(OSError):  # only for display
                    progress_file.write_text(f"{source_file.tell() * 100 // max(size, 1)}")
            yield item
    finally:
        progress_file.unlink(missing_ok=True)
