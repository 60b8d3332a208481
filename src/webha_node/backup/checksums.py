"""The list of a restore point's files, in the format that sha256sum(1) verifies."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from webha_node.system.disk_space import round_to_blocks
from webha_node.system.files import compute_sha256
from webha_node.system.progress import ProgressMeter
from webha_node.trees.paths import walk_files


class FileTotals(NamedTuple):
    """The number of files, the sum of their sizes, and the space that they take."""

    files: int = 0
    size: int = 0
    disk_bytes: int = 0


def write_checksums(folder: Path, list_file: Path, cache_file: Path) -> FileTotals:
    """List the SHA-256 of every file below ``folder``.

    A file whose size and modification time match its entry in ``cache_file`` is not read again.
    """
    try:
        return _write_checksums(folder, list_file, cache_file)
    except sqlite3.DatabaseError:  # a power cut has damaged the cache
        cache_file.unlink()
        return _write_checksums(folder, list_file, cache_file)


def _write_checksums(folder: Path, list_file: Path, cache_file: Path) -> FileTotals:
    files = size = disk_bytes = 0
    with (
        closing(sqlite3.connect(cache_file)) as cache,
        cache,
        list_file.open("w", errors="surrogateescape") as output,
        ProgressMeter("computing checksums", 0, "files") as meter,
    ):
        cache.execute("CREATE TABLE IF NOT EXISTS files (path PRIMARY KEY, signature, digest) WITHOUT ROWID")
        for path, status in walk_files(folder):
            key = (os.fsencode(path), f"{status.st_size} {status.st_mtime_ns}")
            row = cache.execute("SELECT digest FROM files WHERE path = ? AND signature = ?", key).fetchone()
            digest = row[0] if row else compute_sha256(folder / path)
            if not row:
                cache.execute("REPLACE INTO files VALUES (?, ?, ?)", (*key, digest))
            meter.advance(1)
            output.write(format_line(path, digest))
            files, size, disk_bytes = files + 1, size + status.st_size, disk_bytes + round_to_blocks(status.st_size)
        if cache.execute("SELECT COUNT(*) FROM files").fetchone()[0] > 1.1 * files:
            cache.create_function("is_staged", 1, lambda path: os.path.lexists(folder / os.fsdecode(path)))
            cache.execute("DELETE FROM files WHERE NOT is_staged(path)")
    return FileTotals(files, size, disk_bytes)


def format_line(path: str, digest: str) -> str:
    """Return a file's line, with line breaks and backslashes escaped the way sha256sum does it.

    The "./" prefix keeps a file named "-" from being taken for standard input.
    """
    escaped = path.replace("\\", "\\\\").replace("\n", "\\n").replace("\r", "\\r")
    return ("\\" if escaped != path else "") + f"{digest}  ./{escaped}\n"
