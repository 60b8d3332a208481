"""Atomic creation of files on the control machine."""

import os
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path

from webha_node.system.files import rename_durably


@contextmanager
def write_atomically(path: Path) -> Generator[Path]:
    """Yield a private temporary file, and flush it to disk as ``path`` if the block succeeds."""
    path.parent.mkdir(parents=True, exist_ok=True)
    temporary_path = path.with_name(f".{path.name}-{os.getpid()}")
    try:
        temporary_path.touch(mode=0o600)
        yield temporary_path
        rename_durably(temporary_path, path)
    finally:
        temporary_path.unlink(missing_ok=True)
