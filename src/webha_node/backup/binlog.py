"""Backup of this node's binary logs every few minutes, for point-in-time recovery.

Every node keeps and saves its own logs (``galera_binlog``), because the logs of different nodes identify the same
transaction differently, and a node starts new logs after a full state transfer. A restore point can therefore be rolled
forward only with the logs of the node that created it. It records the log's name, the byte offset and a fingerprint of
the log's start.
"""

import os
import shutil
import time
from contextlib import suppress
from pathlib import Path

from webha_node.backup import coordinator, local_repository, locks, repository
from webha_node.backup.staging import BACKUP_WORK_DIR, get_binlog_dir, run_query
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.hints import TaskHint

BINLOG_BASENAME = "webha-bin"  # base name of the logs in MariaDB's data directory
BINLOG_STAGING_DIR = BACKUP_WORK_DIR / "logs"
MAX_ACTIVE_LOG_BYTES = 16 << 20  # a larger active log is rotated first, because the active log is copied every time
LOCK_TIMEOUT_SECONDS = 150.0  # the other nodes save their logs at the same time


def run_scheduled_binlog_backup(values: coordinator.Values) -> None:
    """Save this node's binary logs, unless old data are being removed from the repository."""
    with suppress(locks.RepositoryBusyError), locks.hold_lock(locks.BINLOGS, Path(values.root), LOCK_TIMEOUT_SECONDS):
        save_binlogs(values)


def save_binlogs(values: coordinator.Values) -> None:
    """Save this node's binary logs and record the outcome on the volume.

    The caller must hold the lock of the binary logs. Raises BackupError if the logs cannot be saved.
    """
    started_at = time.time()
    try:
        _upload_binlogs(values, started_at)
    except (repository.BackupError, OSError) as error:
        _record_outcome(values, why=str(error))
        raise
    _record_outcome(values, at=started_at, why="")


def _record_outcome(values: coordinator.Values, **outcome: object) -> None:
    with locks.edit_backup_state(Path(values.root)) as state:
        state.setdefault("logs", {}).setdefault(values.name, {"at": 0.0}).update(outcome)


def _upload_binlogs(values: coordinator.Values, started_at: float) -> None:
    # With wsrep_sync_wait, even a SELECT without a table waits (sql/sql_parse.cc, SQLCOM_SELECT). After it, everything
    # that was committed earlier is in the logs.
    if run_query("SET SESSION wsrep_sync_wait=1; SELECT @@log_bin").strip() != "1":
        raise repository.BackupError(
            f"MariaDB on this node keeps no binary logs: set galera_binlog and run {TaskHint('galera')}"
        )
    stage_binlogs(BINLOG_STAGING_DIR)
    size = sum(log.stat().st_size for log in BINLOG_STAGING_DIR.iterdir())
    try:
        local_repository.require_room(values.root, BINLOG_STAGING_DIR, size)
    except NoSpaceError as error:
        raise repository.BackupError(str(error)) from error
    tags = (repository.BINLOG_TAG, f"node={values.name}", *repository.list_owner_tags(values.site.name))
    repository.save_snapshot(BINLOG_STAGING_DIR, values.cluster, tags, started_at, values.limit)


def stage_binlogs(folder: Path) -> None:
    """Make ``folder`` a copy of the binary logs as they are now."""
    logs = _list_binlogs()
    if logs[-1][1] > MAX_ACTIVE_LOG_BYTES:
        run_query("FLUSH LOCAL BINARY LOGS")
        logs = _list_binlogs()
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    for path in folder.iterdir():
        if path.name not in {name for name, _ in logs}:
            path.unlink()
    for name, _ in logs[:-1]:
        _link_or_copy_log(get_binlog_dir() / name, folder / name)
    name, size = logs[-1]
    (folder / name).unlink(missing_ok=True)
    with (get_binlog_dir() / name).open("rb") as log, (folder / name).open("wb") as copy:
        copy.write(log.read(size))


def _list_binlogs() -> list[tuple[str, int]]:
    rows = [line.split("\t") for line in run_query("SHOW BINARY LOGS").splitlines()]
    return [(name, int(size)) for name, size, *_ in rows]


def _link_or_copy_log(log: Path, copy: Path) -> None:
    """Hard-link or copy a log, so that it stays available even if MariaDB purges it meanwhile."""
    if copy.exists() and copy.samefile(log):
        return
    copy.unlink(missing_ok=True)
    try:
        os.link(log, copy)
    except OSError:  # on another file system
        shutil.copy2(log, copy)


def list_binlog_snapshots(cluster: str, node: str, instance: str = "") -> list[repository.RestorePoint]:
    """Return the snapshots of a node's binary logs, oldest first.

    Each snapshot contains everything that was committed on that node before its ``timestamp``.
    """
    return [
        snapshot
        for snapshot in repository.list_restore_points(cluster, repository.BINLOG_TAG)
        if f"node={node}" in snapshot.tags and (not instance or snapshot.instance in ("", instance))
    ]
