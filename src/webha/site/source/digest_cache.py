"""The checksums of a project's files, which are computed again only for files that may have changed, as git does."""

import json
import os
import time
from contextlib import suppress
from hashlib import file_digest, sha256
from pathlib import Path

from webha.ground.atomic_file import write_atomically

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

    def get_digest(self, entry: os.DirEntry[str]) -> str:
        status = entry.stat()
        key = f"{entry.path} {status.st_ino} {status.st_size} {status.st_mtime_ns} {status.st_ctime_ns}"
        if (digest := self._previous.get(key)) is None:
            with Path(entry).open("rb", buffering=0) as file:
                digest = file_digest(file, "sha256").hexdigest()
        if max(status.st_mtime, status.st_ctime) < self._trusted_until:
            self._current[key] = digest
        return digest

    def save(self) -> None:
        with write_atomically(self._path) as temporary_path:
            temporary_path.write_text(json.dumps(self._current))
