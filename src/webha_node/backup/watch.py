"""Coordination of a backup: one node creates the restore point while the others stand by."""

import fcntl
import os
import time
from collections.abc import Callable, Generator, Iterable
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import IO

from webha_node import address, sql
from webha_node.backup import gather, moment, record, repository
from webha_node.backup.gather import Gathering
from webha_node.backup.repository import BackupError, OwnError
from webha_node.commands import wait_until

LOCK = "lock"
STARTED = 60.0  # the timers of all nodes fire within this time
HOLDER_WAITS = 30.0  # head start that the active node gives the other nodes
PATIENCE = 12 * 3600.0  # longest time a node stands by
# After a boot, a restore point made this long before the program started counts as the timer's, unless a backup was
# requested since. This keeps a node that was off at the scheduled time from making a backup alone, while the active
# node is not listening for pause requests.
RECENT = 20 * 3600.0
ORDINARY = 3600.0  # the same for a node that has been up longer: an earlier manual backup does not replace the timer's
UP = 3600.0  # time after a boot in which a timer may catch up on a missed run
AHEAD = 300.0  # timestamps further in the future than this are ignored
CHANGED = 900.0  # time to wait for a change of the site's release to finish
CHANGES = 3
MOUNTED = 90.0  # time to wait for the volume to be mounted after a boot
CACHED = 1.5  # a node's mount may show a file this long after another node has replaced it
_STEP = 0.25  # interval between checks for pause requests; each lists a directory on the volume that serves pages
_LOOK = 2.0


class OccupiedError(BackupError):
    """A timeout while waiting for another process to release the cluster-wide backup lock."""


@dataclass(frozen=True)
class Values:
    """The backup program's settings: the data to back up, this node, and the retention rules."""

    name: str  # this node's name
    cluster: str
    root: str
    vip: str
    brick: str
    volume: str
    database: str
    user: str
    limit: int  # upload limit in KiB per second; 0 for none
    log_days: int  # days to keep binary logs; 0 if binary logs are off
    keep: dict[str, str]  # restic's retention rules: period to number of snapshots

    @cached_property
    def gathering(self) -> Gathering:
        return Gathering(Path(self.root), Path(self.brick), self.volume, self.database, self.name)

    @property
    def folder(self) -> Path:
        """The directory on the volume through which the nodes coordinate backups."""
        return self.gathering.root / moment.FOLDER

    def holds(self) -> bool:
        return address.held(self.vip)


def run_on_one_node(
    values: Values, state_keys: Iterable[str], job: Callable[[], object], *, serves: bool = True, able: bool = True
) -> None:
    """Run ``job`` on this node, or stand by until another node has run it.

    ``state_keys`` are the entries of the backup state that record the job's success or failure. ``needs_pause`` says
    that the job needs the active node to pause page requests, and ``is_eligible`` that this node can run the job.
    Raises BackupError if the job fails here or the wait times out.
    """
    started_at, answered_ids = time.time(), set[str]()
    folder = prepared(values, MOUNTED)
    last_check = 0.0
    with (folder / LOCK).open("a") as file:
        while time.time() < started_at + PATIENCE:
            if time.monotonic() >= last_check + _LOOK:
                last_check = time.monotonic()
                if _done(values, state_keys, started_at):
                    return
                may_run = able and (not values.holds() or time.time() > started_at + HOLDER_WAITS)
                if may_run and locked(file):
                    time.sleep(CACHED)
                    if not _done(values, state_keys, started_at):
                        job()
                    return
            if serves and values.holds():
                with suppress(OSError):  # the volume may hang briefly; the request is then repeated with a new ID
                    moment.serve(folder, answered_ids, values.holds)
            time.sleep(_STEP)
    raise BackupError(f"another node has been making a restore point for {PATIENCE / 3600:.0f} hours")


def prepared(values: Values, timeout: float = 0.0) -> Path:
    """Create the control directory on the volume, accessible only to root, and return it.

    Raises BackupError if the volume is not mounted within ``timeout`` seconds.
    """
    folder = values.folder
    if not wait_until(folder.parent.is_mount, timeout, 1):
        raise BackupError(f"{folder.parent} is not mounted here")
    folder.mkdir(mode=0o700, exist_ok=True)
    return folder


def locked(file: IO[str]) -> bool:
    """Lock ``file`` without waiting and return True on success. The lock is released if the node dies."""
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        return False
    return True


@contextmanager
def alone(values: Values, timeout: float = 900.0) -> Generator[Path]:
    """Hold the cluster-wide lock for the repository, and yield the control directory.

    Raises RepositoryBusyError if another process holds the lock for more than ``timeout`` seconds.
    """
    folder = prepared(values)
    with (folder / LOCK).open("a") as file:
        if not wait_until(lambda: locked(file), timeout, 0.5):
            raise OccupiedError("a restore point is being made: try again when it is finished (tasks/status.py)")
        time.sleep(CACHED)
        yield folder


def _done(values: Values, state_keys: Iterable[str], started_at: float) -> bool:
    """Return True if some node has recently completed the job, or has failed at it.

    A failure counts because it would repeat on the next node, unless its cause was local to the other node.
    """
    backup_state = record.state(values.folder)
    request_time = record.requested_at(values.folder)
    max_age = RECENT if up() < UP else ORDINARY
    for key in state_keys:
        entry = backup_state.get(key, {})
        if entry.get("tags") or (entry.get("own") and entry.get("node") != values.name):
            continue
        since = max(started_at - (STARTED if key == "failed" else max_age), request_time)
        if since <= float(entry.get("when" if key == "last" else "at", 0)) <= time.time() + AHEAD:
            return True
    return False


def up() -> float:
    """Return this node's uptime in seconds.

    It is measured from the start of PID 1, because one machine may host several nodes.
    """
    try:
        ticks = float(Path("/proc/1/stat").read_text().rpartition(")")[2].split()[19])
    except (OSError, ValueError, IndexError):
        return 0.0
    return time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")


def make(values: Values, tags: tuple[str, ...]) -> str:
    """Create a restore point, record the outcome on the volume, and return the restore point's ID.

    The caller must hold the backup lock.
    """
    started_at = time.time()
    try:
        summary = _make(values, tags, started_at)
    except Exception as error:  # after any error, the dump must be stopped and the status must show the failure
        values.gathering.abandoned()
        reason = str(error) or type(error).__name__
        is_local = isinstance(error, OwnError)
        record.remember(values.folder, failed={"at": time.time(), "node": values.name, "why": reason, "own": is_local})
        raise BackupError(str(error)) from error
    record.remember(values.folder, last=summary, failed=None)
    return str(summary["point"])


def _make(values: Values, tags: tuple[str, ...], started_at: float) -> dict[str, object]:
    staging_area, folder = values.gathering, values.folder
    for path in folder.glob("*.*"):  # left over from a node that died
        if path.name != record.STATE:
            path.unlink(missing_ok=True)
    if not repository.exists():
        raise BackupError(
            f"{repository.settings().get('RESTIC_REPOSITORY')} has no repository: is the disk or share mounted? For a new one set another backup_target, or run tasks/backup.py if there never was one"
        )
    repository.unlocked()
    snapshot_times: list[float] = []

    def take_snapshot() -> None:
        staging_area.take_snapshot()
        snapshot_times.append(time.time())

    for _ in range(CHANGES):
        # A tagged backup precedes a restore. It must not wait: the broken release may be the reason for the restore.
        release = staging_area.release() if tags else _unchanging(staging_area)
        staging_area.before()
        with desynced():
            inconsistency = moment.take(folder, values.holds, take_snapshot, staging_area.abandoned)
            if staging_area.release() == release:
                backup_record = staging_area.after(values.cluster, snapshot_times[-1], inconsistency)
                break
            staging_area.abandoned()
    else:
        raise BackupError("the site's release kept changing while its files were copied")
    all_tags = (repository.TAG, *tags, f"size={backup_record.size}", *((repository.TORN,) if inconsistency else ()))
    restic_summary = repository.saved(gather.STAGE, values.cluster, all_tags, backup_record.when, values.limit)
    summary = {
        "at": time.time(),
        "point": repository.name(restic_summary, values.cluster),
        "when": backup_record.when,
        "node": values.name,
        "why": inconsistency,
        "tags": list(tags),
        "seconds": round(time.time() - started_at, 1),
        "added": restic_summary.get("data_added_packed", restic_summary.get("data_added")),
        "size": backup_record.size,
        "files": backup_record.files,
        "rows": sum(backup_record.rows.values()),
    }
    if not tags:  # otherwise a restore follows, possibly of the oldest restore point
        with suppress(BackupError):  # the account may be append-only
            log_days = values.log_days or int("logs" in record.state(folder))
            repository.forgotten(values.cluster, values.keep, log_days)
    return summary


def _unchanging(staging_area: Gathering) -> tuple[str | None, str]:
    """Wait until no release change is in progress, then return the release state.

    The code of one release with the database of another would not be a working site. Raises BackupError on timeout.
    """
    deadline = time.monotonic() + CHANGED
    while (release_state := staging_area.release())[1]:
        if time.monotonic() > deadline:
            raise BackupError(
                f"a change of the site's release was interrupted ({release_state[1]}), so no restore point is made. Run tasks/site.py or tasks/rollback.py again"
            )
        time.sleep(2)
    return release_state


@contextmanager
def desynced() -> Generator[None]:
    """Let this Galera node fall behind during the block without slowing down the other nodes.

    Does nothing in a cluster of fewer than three members, which has no Synced node to spare.
    """
    size_query = "SELECT VARIABLE_VALUE FROM information_schema.global_status WHERE VARIABLE_NAME='wsrep_cluster_size'"
    members = sql.ask(size_query, seconds=60).stdout.strip()
    if not members.isdigit() or int(members) < 3:  # noqa: PLR2004  # the active node and one more must stay Synced
        yield
        return
    sql.ask("SET GLOBAL wsrep_desync=ON", seconds=60)
    try:
        yield
    finally:
        sql.ask("SET GLOBAL wsrep_desync=OFF", seconds=60)
