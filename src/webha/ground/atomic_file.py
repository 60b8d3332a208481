"""Atomic creation of files on the control machine."""

import os
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path


@contextmanager
def write_atomically(path: Path) -> Generator[Path]:
    """Yield a private temporary file, and rename it to ``path`` if the block succeeds."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary_path = path.with_name(f".{path.name}-{os.getpid()}")
    try:
        temporary_path.touch(mode=0o600)
        yield temporary_path
        temporary_path.rename(path)
    finally:
        temporary_path.unlink(missing_ok=True)
