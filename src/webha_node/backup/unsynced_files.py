"""Discard the staged files that a power cut may have damaged.

A backup takes a staged file for complete if its size and time are right, but those can reach the disk before its data.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from webha_node.system import files
from webha_node.system.boot import read_boot_id
from webha_node.trees.paths import walk_files


@contextmanager
def track_writes(folder: Path, marker: Path) -> Iterator[None]:
    """Keep ``marker`` until what the block writes to ``folder`` is on disk. Raises OSError."""
    if marker.exists() and marker.read_text(encoding="utf-8") != read_boot_id():
        started_at = marker.stat().st_mtime_ns
        for path, status in walk_files(folder):
            if status.st_ctime_ns >= started_at:
                (folder / path).unlink()
        marker.unlink()
    if not marker.exists():  # that of a killed process still covers its files
        files.write_atomically(marker, read_boot_id())
    yield
    files.sync_file_system(folder)
    marker.unlink()
