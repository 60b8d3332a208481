"""Fail a unit test that changes this machine's /etc, /run or /var, where the nodes' programs keep their files."""

import os
import sys
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

PROTECTED_FOLDERS = ("/etc/", "/run/", "/var/")
# These folders are only compared with paths; no temporary file is created here.
_OWN_FOLDERS = ("/var/tmp", tempfile.gettempdir(), Path.home(), Path(__file__).parents[2], sys.prefix)  # noqa: S108
ALLOWED_FOLDERS = tuple(f"{folder}/" for folder in _OWN_FOLDERS)
# Other programs write to the protected folders too, so only these paths are watched for a child process's changes.
WATCHED_PATTERNS = {
    Path("/etc"): ("webha*", "webha/*"),
    Path("/run"): ("webha*", "webha/*"),
    Path("/var/cache"): ("webha*",),
    Path("/var/lib"): ("webha*", "webha/*", "apache2/*/*_by_admin"),
}
# Python's audit events that change a file, with the positions of their paths.
_PATH_POSITIONS = {
    **dict.fromkeys(("open", "os.mkdir", "os.remove", "os.rmdir", "os.truncate", "shutil.rmtree"), (0,)),
    **dict.fromkeys(("os.chmod", "os.chown", "os.utime"), (0,)),
    **dict.fromkeys(("os.link", "os.symlink", "socket.bind"), (1,)),
    "os.rename": (0, 1),
}
_WRITE_FLAGS = os.O_WRONLY | os.O_RDWR | os.O_CREAT


def refuse_host_change(event: str, arguments: tuple[Any, ...]) -> None:
    """Stop a unit test before its own process changes a protected path. This is an audit hook."""
    if event not in _PATH_POSITIONS or (event == "open" and not arguments[2] & _WRITE_FLAGS):
        return
    for position in _PATH_POSITIONS[event]:
        path = f"{arguments[position]}/"
        is_protected = path.startswith(PROTECTED_FOLDERS) and not path.startswith(ALLOWED_FOLDERS)
        # A hook cannot be removed, and lab tests may run in the same process.
        if is_protected and os.environ.get("PYTEST_CURRENT_TEST", "").startswith("tests/unit/"):
            pytest.fail(f"the test would change this machine's {arguments[position]} ({event}): use tmp_path instead")


def read_modification_times() -> set[tuple[str, int]]:
    times = set()
    for folder, patterns in WATCHED_PATTERNS.items():
        for pattern in patterns:
            with suppress(OSError):
                paths = [path for path in folder.glob(pattern) if not path.name.startswith("webha-lab")]
                times |= {(str(path), path.lstat().st_mtime_ns) for path in paths}
    return times


def watch_host_files() -> Iterator[None]:
    """Yield once, and then fail if a watched path has changed."""
    before = read_modification_times()
    yield
    if changed := sorted({path for path, _ in before ^ read_modification_times()}):
        pytest.fail(f"a child process of this module, or of a parallel test run, changed {', '.join(changed)}")
