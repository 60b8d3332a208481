"""The lock that lets only one program at a time change a site's releases."""

import fcntl
from collections.abc import Generator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO

from webha_node.site import layout
from webha_node.system.commands import wait_until
from webha_node.system.files import open_lock_file
from webha_node.system.refusal import ChangeRefusedError

LOCK_FILE = ".lock"
LOCK_TIMEOUT_SECONDS = 900.0  # for work that a killed run left running, on any node


@contextmanager
def lock_releases(root: Path, seconds: float | None = None) -> Generator[None]:
    """Hold the cluster-wide lock for changing releases; raise ChangeError if waiting times out.

    The lock is released if the node that holds it dies.
    """
    releases_dir = root / layout.RELEASES_DIR
    releases_dir.mkdir(mode=0o755, exist_ok=True)
    with open_lock_file(releases_dir / LOCK_FILE) as file:
        if not wait_until(lambda: _try_lock(file), seconds or LOCK_TIMEOUT_SECONDS, 0.5):
            raise ChangeRefusedError(
                "another run is still changing the site's release: look for the process 'node.pyz site' on the nodes"
            )
        yield


def _try_lock(file: BinaryIO) -> bool:
    with suppress(BlockingIOError):
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        return True
    return False
