"""Coordination of a backup: one node creates the restore point while the others stand by."""

import fcntl
import os
import time
from collections.abc import Callable, Generator, Iterable
from contextlib import contextmanager, suppress
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

from webha_node.backup import consistency, local_repository, locks, record, repository, retention, staging
from webha_node.backup.repository import MAX_CLOCK_SKEW_SECONDS, BackupError, BackupRefusedError, LocalBackupError
from webha_node.backup.staging import StagingArea
from webha_node.gluster.healing import LocalBrick, LocalBrickError
from webha_node.site import replacement
from webha_node.site.model import Site, select_site
from webha_node.site.transfer.importer import IMPORT_MARKER_TABLE
from webha_node.system import sites, vip
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.hints import TaskHint
from webha_node.system.sites import MOUNT_CACHE_SECONDS
from webha_node.web.account import find_account

MAX_START_SPREAD_SECONDS = 60.0  # the timers of all nodes fire within this time
ACTIVE_NODE_DELAY_SECONDS = 30.0  # head start that the active node gives the other nodes
LAST_NODE_HEAD_START_SECONDS = 3.0  # the node that made the last restore point has the least to copy
STANDBY_TIMEOUT_SECONDS = 12 * 3600.0  # longest time a node stands by
# After a boot, a restore point made this long before the program started counts as the timer's, unless a backup was
# requested since. This keeps a node that was off at the scheduled time from making a backup alone, while the active
# node is not listening for pause requests.
RECENT_AFTER_BOOT_SECONDS = 20 * 3600.0
RECENT_BACKUP_SECONDS = (
    3600.0  # the same for a node that has been up longer: an earlier manual backup does not replace the timer's
)
CATCH_UP_WINDOW_SECONDS = 3600.0  # time after a boot in which a timer may catch up on a missed run
RELEASE_CHANGE_TIMEOUT_SECONDS = 900.0  # time to wait for a change of the site's release to finish
MAX_COPY_ATTEMPTS = 3
MOUNT_TIMEOUT_SECONDS = 90.0  # time to wait for the volume to be mounted after a boot
_REQUEST_POLL_SECONDS = (
    0.25  # interval between checks for pause requests; each lists a directory on the volume that serves pages
)
_LOCK_POLL_SECONDS = 2.0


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

    @property
    def site(self) -> Site:
        return Site(self.root, self.vip, self.database, self.user)

    def for_site(self, name: str) -> "Values":
        """Return these settings for the site that a request names. Raises ChangeRefusedError."""
        return replace(self, **select_site(self.site, name).storage)

    @property
    def tag(self) -> str:
        """The tag of the site's restore points."""
        return sites.get_site_path(repository.RESTORE_POINT_TAG, self.root)

    @property
    def stage(self) -> Path:
        """The directory in which the site's restore points are assembled, which is also their path."""
        return self.staging_area.stage

    @cached_property
    def staging_area(self) -> StagingArea:
        return StagingArea(Path(self.root), LocalBrick(self.name, self.brick, self.volume), self.database)

    @property
    def control_dir(self) -> Path:
        """The directory on the volume through which the nodes coordinate backups."""
        return self.staging_area.root / consistency.CONTROL_DIR_NAME

    def is_active_node(self) -> bool:
        return vip.is_vip_local(self.vip)


def run_on_one_node(
    values: Values,
    state_keys: Iterable[str],
    job: Callable[[], object],
    *,
    lock: locks.Lock = locks.BACKUP,
    is_eligible: bool = True,
) -> None:
    """Run ``job`` on this node, or stand by until another node has run it.

    ``state_keys`` are the entries of the backup state that record the job's success or failure. The job holds
    ``lock``, and ``is_eligible`` says that this node can run it.
    Raises BackupError if the job fails here or the wait times out.
    """
    started_at, answered_ids = time.time(), set[str]()
    folder = locks.prepare_control_dir(Path(values.root), MOUNT_TIMEOUT_SECONDS)
    last_check, busy_at, label = 0.0, started_at, find_account(values.root).label
    with lock.locate(Path(values.root)).open("a") as file:
        while time.time() < started_at + STANDBY_TIMEOUT_SECONDS:
            if time.monotonic() >= last_check + _LOCK_POLL_SECONDS:
                last_check = time.monotonic()
                if _is_job_finished(values, state_keys, started_at):
                    return
                delay = _get_start_delay(values)
                if not (is_eligible and locks.try_lock(file)):
                    busy_at = time.time()  # another site's backup may be ahead of this one
                elif time.time() < busy_at + delay:
                    fcntl.lockf(file, fcntl.LOCK_UN)
                else:
                    time.sleep(MOUNT_CACHE_SECONDS)
                    if not _is_job_finished(values, state_keys, started_at):
                        job()
                    return
            if lock is locks.BACKUP and values.is_active_node():
                with suppress(OSError):  # the volume may hang briefly; the request is then repeated with a new ID
                    consistency.answer_pause_requests(folder, answered_ids, values.is_active_node, label)
            time.sleep(_REQUEST_POLL_SECONDS)
    raise BackupError(
        f"another node has been making a restore point for {STANDBY_TIMEOUT_SECONDS / 3600:.0f} hours: "
        "see journalctl -u webha-backup on the other nodes"
    )


def _get_start_delay(values: Values) -> float:
    """Return how long this node leaves a job to nodes that are better suited."""
    brick = values.staging_area.brick
    if brick.is_catching_up():
        return 2 * ACTIVE_NODE_DELAY_SECONDS
    if values.is_active_node():
        return ACTIVE_NODE_DELAY_SECONDS if brick.read_heartbeats() else 0.0
    last_node = record.read_backup_state(values.control_dir).get("last", {}).get("node", values.name)
    return 0.0 if last_node == values.name else LAST_NODE_HEAD_START_SECONDS


@contextmanager
def hold_backup_lock(values: Values) -> Generator[None]:
    """Hold the lock for making and restoring restore points. Raises RepositoryBusyError."""
    with locks.hold_lock(locks.BACKUP, Path(values.root)):
        time.sleep(MOUNT_CACHE_SECONDS)
        yield


def _is_job_finished(values: Values, state_keys: Iterable[str], started_at: float) -> bool:
    """Return True if some node has recently completed the job, or has failed at it.

    A failure counts because it would repeat on the next node, unless its cause was local to the other node.
    """
    backup_state = record.read_backup_state(values.control_dir)
    request_time = record.read_request_time(values.control_dir)
    max_age = RECENT_AFTER_BOOT_SECONDS if get_uptime_seconds() < CATCH_UP_WINDOW_SECONDS else RECENT_BACKUP_SECONDS
    for key in state_keys:
        entry = backup_state.get(key, {})
        if entry.get("tags") or (entry.get("own") and entry.get("node") != values.name):
            continue
        since = max(started_at - (MAX_START_SPREAD_SECONDS if key == "failed" else max_age), request_time)
        if since <= float(entry.get("when" if key == "last" else "at", 0)) <= time.time() + MAX_CLOCK_SKEW_SECONDS:
            return True
    return False


def get_uptime_seconds() -> float:
    """Return this node's uptime in seconds.

    It is measured from the start of PID 1, because one machine may host several nodes.
    """
    try:
        ticks = float(Path("/proc/1/stat").read_text().rpartition(")")[2].split()[19])
    except (OSError, ValueError, IndexError):
        return 0.0
    return time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")


def create_restore_point(values: Values, tags: tuple[str, ...], *, is_unserved: bool = False) -> str:
    """Create a restore point, record the outcome on the volume, and return the restore point's ID.

    The caller must hold the backup lock. ``is_unserved`` says that no node is active.
    """
    started_at = time.time()
    try:
        with values.staging_area.reserve("making a backup"):
            summary = _stage_and_upload(values, tags, started_at, is_unserved)
    except Exception as error:  # the status must show any failure
        reason = str(error) or type(error).__name__
        is_local = isinstance(error, LocalBackupError | LocalBrickError | NoSpaceError)
        is_refusal = isinstance(error, NoSpaceError)
        failure = {"at": time.time(), "node": values.name, "why": reason, "own": is_local, "refused": is_refusal}
        locks.update_backup_state(Path(values.root), failed=failure)
        raise (BackupRefusedError if is_refusal else BackupError)(str(error)) from error
    # After a tagged backup, a restore follows, possibly of the oldest restore point.
    summary["prune_error"] = _read_prune_error(values) if tags else _remove_expired_points(values)
    if repository.BEFORE_RESTORE_TAG not in tags:  # such a point must not hide that regular ones are missing
        locks.update_backup_state(Path(values.root), last=summary, failed=None)
    return str(summary["point"])


def _prepare_repository(control_dir: Path) -> None:
    for path in control_dir.glob("*.*"):  # left over from a node that died
        if record.STATE_FILE_NAME not in path.name:
            path.unlink(missing_ok=True)
    if not repository.is_initialized():
        raise BackupError(
            f"{repository.read_environment().get('RESTIC_REPOSITORY')} has no backup repository: is the disk or share "
            "mounted? To start a new repository, set another backup_target. If no backup was ever made, run "
            f"{TaskHint('backup')}"
        )


def _stage_and_upload(values: Values, tags: tuple[str, ...], started_at: float, is_unserved: bool) -> dict[str, object]:
    staging_area, folder = values.staging_area, values.control_dir
    _prepare_repository(folder)
    for _ in range(MAX_COPY_ATTEMPTS):
        # A tagged backup precedes a restore. It must not wait: the broken release may be the reason for the restore.
        release = staging_area.read_release_state() if tags else wait_for_stable_release(staging_area)
        snapshot = staging_area.take_snapshot(lambda: is_unserved or values.is_active_node())
        if snapshot.release_state == release:
            break
    else:
        raise BackupError(
            f"the site's release kept changing while its files were copied: run {TaskHint('backup')} again when the "
            "update has finished"
        )
    unverified_flags = [
        flag for place in (folder, staging.BACKUP_WORK_DIR) if (flag := place / record.UNVERIFIED_FILE_NAME).exists()
    ]
    doubt, inconsistency = snapshot.doubt, snapshot.inconsistency
    if unverified_flags:
        snapshot = replace(snapshot, doubt="a recovery has used an unverified copy")
    backup_record = staging_area.write_metadata(values.cluster, snapshot)
    if not tags and (unfinished := replacement.read_marker(staging_area.root)):
        raise BackupError(f"{values.site.message_prefix}{unfinished.describe()}")
    if IMPORT_MARKER_TABLE in backup_record.rows and not tags:
        raise BackupError(f"an import or a copy into the site is unfinished: finish it, then run {TaskHint('backup')}")
    all_tags = (
        values.tag,
        *tags,
        *repository.list_owner_tags(values.site.name),
        f"node={values.name}",
        f"size={backup_record.size}",
        *((repository.INCONSISTENT_TAG,) if inconsistency else ()),
        *((repository.UNVERIFIED_TAG,) if snapshot.doubt else ()),
        *((repository.DOUBTED_TAG,) if doubt and not unverified_flags else ()),
    )
    _require_room(values, backup_record.size, may_prune=not tags)
    restic_summary = repository.save_snapshot(
        values.stage, values.cluster, all_tags, backup_record.when, values.limit, parent=_find_parent(values)
    )
    for flag in unverified_flags:
        if flag.parent == folder or not values.site.further_name:  # the first site's backup needs the node's flag too
            flag.unlink()
    dump_bytes = staging_area.dump_file.stat().st_size
    return {
        "at": time.time(),
        "point": repository.find_restore_point_id(restic_summary, values.cluster, values.tag),
        "when": backup_record.when,
        "node": values.name,
        "why": inconsistency,
        "doubt": doubt,
        "tags": list(tags),
        "seconds": round(time.time() - started_at, 1),
        "added": restic_summary.get("data_added_packed", restic_summary.get("data_added")),
        "size": backup_record.size,
        "files": backup_record.files,
        "rows": sum(backup_record.rows.values()),
        "staged_bytes": backup_record.file_bytes,
        # A restore holds the point beside a dump of the current state, and a drill loads the dump.
        "scratch_bytes": dump_bytes + max(backup_record.file_bytes + dump_bytes, backup_record.table_bytes),
    }


def _require_room(values: Values, size: int, *, may_prune: bool) -> None:
    """Raise NoSpaceError if the restore point would exceed the share of a repository on the volume."""
    try:
        local_repository.require_room(values.root, values.stage, size)
    except NoSpaceError:
        if not may_prune:  # a restore may be about to read the oldest point
            raise
        root = Path(values.root)
        with locks.hold_lock(locks.DRILL, root), locks.hold_lock(locks.BINLOGS, root, 150):
            local_repository.require_room(values.root, values.stage, size, values.cluster, values.tag)


def _find_parent(values: Values) -> str:
    """Return this node's last restore point. Compared with another node's, every file would seem to have changed."""
    points = repository.list_restore_points(values.cluster, values.tag)
    return next((point.id for point in reversed(points) if f"node={values.name}" in point.tags), "")


def _read_prune_error(values: Values) -> str:
    return str(record.read_backup_state(values.control_dir).get("last", {}).get("prune_error", ""))


def _remove_expired_points(values: Values) -> str:
    """Apply the retention rules, unless the target is append-only. Return why that failed, or an empty string.

    During a drill, the work is left to a later backup, and the result of the previous attempt stands.
    """
    root, previous_error = Path(values.root), _read_prune_error(values)
    try:
        if repository.APPEND_ONLY_VARIABLE in repository.read_environment():
            return ""
        with locks.hold_lock(locks.DRILL, root, 2), locks.hold_lock(locks.BINLOGS, root, 150):
            log_days = values.log_days or int("logs" in record.read_backup_state(values.control_dir))
            retention.prune_snapshots(values.cluster, values.keep, log_days, values.tag, is_retry=bool(previous_error))
    except locks.RepositoryBusyError:
        return previous_error
    except BackupError as error:
        return str(error)
    return ""


def wait_for_stable_release(staging_area: StagingArea) -> tuple[str | None, str]:
    """Wait until no release change is in progress, then return the release state.

    The code of one release with the database of another would not be a working site. Raises BackupError on timeout.
    """
    deadline = time.monotonic() + RELEASE_CHANGE_TIMEOUT_SECONDS
    while (release_state := staging_area.read_release_state())[1]:
        if time.monotonic() > deadline:
            raise BackupError(
                f"a change of the site's release was interrupted ({release_state[1]}), so no restore point is made. "
                f"Run {TaskHint('site')} or {TaskHint('rollback')} again"
            )
        time.sleep(2)
    return release_state
