"""Read what is appended to log files, across their rotation and restarts of the reader."""

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from webha_node.system import files
from webha_node.system.commands import run

_BLOCK_BYTES = 2 << 20
MIN_LIMIT_BYTES, LIMIT_SHARE = 50 << 20, 0.01  # of the file system, for one log


class LogFollower:
    """The positions in some logs. They are kept in the file ``path``."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._positions: dict[str, list[int]] = json.loads(files.read_text_or_empty(path) or "{}")  # inode and offset

    def read_blocks(self, log: Path) -> Iterator[list[bytes]]:
        """Yield the new complete lines. The first call for a log only notes where it ends."""
        try:
            status = log.stat()
        except FileNotFoundError:
            self._positions.setdefault(str(log), [0, 0])
            return
        position = self._positions.setdefault(str(log), [status.st_ino, status.st_size])
        if position[0] != status.st_ino:
            yield from _read_lines(log.with_name(f"{log.name}.1"), position)
        if position[0] != status.st_ino or position[1] > status.st_size:
            position[:] = status.st_ino, 0
        yield from _read_lines(log, position)

    def save_positions(self) -> None:
        files.write_atomically(self._path, json.dumps(self._positions), 0o600)


def _read_lines(log: Path, position: list[int]) -> Iterator[list[bytes]]:
    with suppress(FileNotFoundError), log.open("rb") as file:
        status = os.fstat(file.fileno())
        file.seek(position[1])
        while status.st_ino == position[0] and file.tell() < status.st_size and (lines := file.readlines(_BLOCK_BYTES)):
            if not lines[-1].endswith(b"\n"):
                lines.pop()
            position[1] += sum(map(len, lines))
            yield lines


def rotate_if_large(log: Path, package: str) -> None:
    """Rotate a package's logs early if this one is past its limit. Debian's timer looks only once a day."""
    with suppress(FileNotFoundError):
        if log.stat().st_size > max(MIN_LIMIT_BYTES, LIMIT_SHARE * shutil.disk_usage(log).total):
            unit = ("--quiet", "--collect", "--nice=19", f"--unit=logrotate-{package}")
            run("systemd-run", *unit, "/usr/sbin/logrotate", "--force", f"/etc/logrotate.d/{package}")
