"""The checksums of a folder's files, which are computed again only for files that may have changed, as git does."""

import json
import os
import time
from collections.abc import Callable
from contextlib import suppress
from hashlib import file_digest, sha256
from io import BufferedReader
from pathlib import Path

from webha_node.system.files import write_atomically

_TIMESTAMP_STEP_SECONDS = 2  # on the coarsest file systems; a newer file could change again with the same timestamps


class DigestCache:
    """The SHA-256 of a folder's files, by inode, size and timestamps."""

    def __init__(self, folder: Path, cache_dir: Path) -> None:
        self._path = cache_dir / f"digests-{sha256(os.fsencode(folder.resolve())).hexdigest()[:16]}.json"
        self._previous: dict[str, str] = {}
        self._current: dict[str, str] = {}
        self._trusted_until = time.time() - _TIMESTAMP_STEP_SECONDS
        with suppress(OSError, ValueError):
            self._previous = json.loads(self._path.read_bytes())

    def get_digest(self, name: str, status: os.stat_result, open_content: Callable[[], BufferedReader]) -> str:
        key = f"{name} {status.st_ino} {status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}"
        if (digest := self._previous.get(key)) is None:
            with open_content() as file:
                digest = file_digest(file, "sha256").hexdigest()
        if max(status.st_mtime, status.st_ctime) < self._trusted_until:
            self._current[key] = digest
        return digest

    def save(self) -> None:
        if self._current != self._previous:
            self._path.parent.mkdir(parents=True, exist_ok=True)
            with suppress(FileNotFoundError):  # another run is saving the same cache
                write_atomically(self._path, json.dumps(self._current), 0o600)
