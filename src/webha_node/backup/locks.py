"""The cluster-wide locks of backups. Each is a file on the volume, and is released if the node that holds it dies.

A drill and the binary logs have locks of their own, so that they neither wait for a backup or a restore nor delay one.
Only the removal of old data needs all three.
"""

import fcntl
import time
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from typing import IO, Any, NamedTuple

from webha_node.backup import record
from webha_node.backup.consistency import CONTROL_DIR_NAME
from webha_node.backup.repository import BackupError, BackupRefusedError
from webha_node.system import sites
from webha_node.system.commands import wait_until
from webha_node.system.hints import TaskHint
from webha_node.system.sites import MOUNT_CACHE_SECONDS


class Lock(NamedTuple):
    """A lock that all sites share."""

    file_name: str
    activity: str

    def locate(self, root: Path) -> Path:
        return sites.get_volume_mount(root) / CONTROL_DIR_NAME / self.file_name


BACKUP = Lock("lock", "a restore point is being made or restored")
DRILL = Lock("drill-lock", "another drill is running, or old restore points are being removed")
BINLOGS = Lock("logs-lock", "binary logs are being saved")
_STATE = Lock("state-lock", "another node is recording a backup")


class RepositoryBusyError(BackupRefusedError):
    """A timeout while waiting for another process to release a lock."""


def prepare_control_dir(root: Path, timeout: float = 0.0) -> Path:
    """Create a site's control directory on the volume, accessible only to root, and return it.

    Raises BackupError if the volume is not mounted within ``timeout`` seconds.
    """
    volume = sites.get_volume_mount(root)
    if not wait_until(volume.is_mount, timeout, 1):
        raise BackupError(f"the volume {volume} is not mounted here: see journalctl -u webha-docroot")
    (volume / CONTROL_DIR_NAME).mkdir(mode=0o700, exist_ok=True)
    if root != volume and root / CONTROL_DIR_NAME not in root.iterdir():
        # All nodes' timers get here together, and Gluster can damage a folder that several nodes create at once.
        with hold_lock(_STATE, volume):
            (root / CONTROL_DIR_NAME).mkdir(mode=0o700, exist_ok=True)
    return root / CONTROL_DIR_NAME


def try_lock(file: IO[str]) -> bool:
    """Lock ``file`` without waiting and return True on success."""
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return False
    return True


@contextmanager
def hold_lock(lock: Lock, root: Path, timeout: float = 900.0) -> Generator[None]:
    """Hold a lock. Raises RepositoryBusyError if another process holds it for more than ``timeout`` seconds."""
    prepare_control_dir(root)
    with lock.locate(root).open("a") as file:
        if not wait_until(lambda: try_lock(file), timeout, 0.5):
            raise RepositoryBusyError(f"{lock.activity}: try again when that has finished ({TaskHint('status')})")
        yield


@contextmanager
def edit_backup_state(root: Path) -> Generator[dict[str, Any]]:
    """Yield a site's backup state, and store it afterwards. A value of None removes its key."""
    with hold_lock(_STATE, root):
        time.sleep(MOUNT_CACHE_SECONDS)
        state = record.read_backup_state(root / CONTROL_DIR_NAME)
        yield state
        record.update_backup_state(root / CONTROL_DIR_NAME, **state)


def update_backup_state(root: Path, **changes: Any) -> None:
    with edit_backup_state(root) as state:
        state.update(changes)
