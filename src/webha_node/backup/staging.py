"""Staging of a restore point on the local disk: the database, the volume and the node's configuration.

The volume is read from the local brick, which avoids a network round trip per file that would slow down pages. Gluster
is queried before and afterwards to confirm that the brick is up to date, and the brick is compared with the others.
A node without a brick reads the mount.
Everything is copied in advance. While page requests are paused, only the latest changes are copied.
"""

import fcntl
import re
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import Any

from webha_node.backup import checksums, consistency, record, unsynced_files
from webha_node.backup.repository import BackupError, LocalBackupError
from webha_node.bricks import site_check
from webha_node.bricks.model import EXCHANGE_DIR_NAME
from webha_node.gluster import healing
from webha_node.gluster.brick_changes import BrickChanges, watch_brick
from webha_node.gluster.verification import HEARTBEAT_PREFIX, PROBE_PREFIX, UNFILLED_MARKER_PATH
from webha_node.site import apps, journal, layout, ownership, state_folders
from webha_node.sql import database, dumping
from webha_node.system import sites
from webha_node.system.commands import run
from webha_node.system.disk_space import require_free_space
from webha_node.system.files import hold_local_lock
from webha_node.system.sql import build_client_command
from webha_node.trees.comparison import Comparison
from webha_node.trees.copying import copy_from_brick
from webha_node.trees.paths import Exclusions
from webha_node.web.account import find_account

BACKUP_WORK_DIR = Path("/var/lib/webha/backup")
STAGING_DIR = BACKUP_WORK_DIR / "point"
STAGING_LOCK_FILE = BACKUP_WORK_DIR / "point.lock"  # tells the status what the process that holds it is doing
UNSYNCED_MARKER_FILE = BACKUP_WORK_DIR / "point.unsynced"
CHECKSUM_CACHE_FILE = BACKUP_WORK_DIR / "checksums.db"  # of the staged files
# Paths on the volume that are neither backed up nor touched by a restore: Gluster's internal files, temporary state,
# and the database dumps of previous releases (which serve a rollback on this cluster only). Further sites have restore
# points of their own.
CLUSTER_LOCAL_PATHS = (
    "/.glusterfs",
    "/.glusterfs-anonymous-inode-*",
    "/.webha-backup",
    "/.webha-faults",
    f"/{EXCHANGE_DIR_NAME}",
    f"/{sites.FURTHER_SITES_DIR}",
    f"/{state_folders.STATE_DIR}",
    f"/{HEARTBEAT_PREFIX}*",
    f"/{PROBE_PREFIX}*",
    "/lost+found",
    "/.webha-releases/*.sql.gz",
    "/.webha-releases/.*.sql.gz.part",
    "/.webha-releases/.lock",
)
EXCLUDED_PATHS = (*CLUSTER_LOCAL_PATHS, ".webha-files")
# Releases change only under their lock, and a backup checks that the running one has stayed the same.
_UNWATCHED_PATHS = Exclusions(*EXCLUDED_PATHS, f"/{layout.RELEASES_DIR}")
_SCRATCH_DIR_NAMES = ("back", "drill")
_MAX_CATCH_UP_ROUNDS, _CAUGHT_UP_SECONDS = 5, 0.3
# Write the binary log position into the dump as a comment. The dump's snapshot provides it, so nothing is locked.
_BINLOG_POSITION_OPTIONS = ("--master-data=2",)
_BINLOG_POSITION_PATTERN = re.compile(
    rb"^-- CHANGE MASTER TO MASTER_LOG_FILE='([^']+)', MASTER_LOG_POS=(\d+);", re.MULTILINE
)
_FIRST_TABLE_MARKER = b"\nCREATE TABLE "
_MACHINE_INFO_COMMANDS = {
    "packages": ("dpkg-query", "-W"),
    "cib.xml": ("cibadmin", "--query"),
    "volume.txt": ("gluster", "--mode=script", "volume", "info"),
    "restic.txt": ("restic", "version"),
}
_MACHINE_CONFIG_FILES = (
    "/etc/webha/node.json",
    "/etc/corosync/corosync.conf",
    "/etc/hosts",
    f"{record.DEPLOYMENT_DIR}/{record.DEPLOYMENT_FILE_NAME}",
    f"{record.DEPLOYMENT_DIR}/{record.OWNER_FILES_FILE_NAME}",
)


def remove_abandoned_scratch() -> None:
    """Remove the data of a killed restore, drill or copy. A running one holds a lock on its folder."""
    for name in _SCRATCH_DIR_NAMES:
        with suppress(OSError), use_scratch_dir(BACKUP_WORK_DIR / name, fcntl.LOCK_NB):
            pass


@contextmanager
def use_scratch_dir(folder: Path, lock_options: int = 0) -> Iterator[None]:
    """Claim a folder for the block, and remove it afterwards."""
    folder.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    with hold_local_lock(folder.with_suffix(".lock"), lock_options):
        try:
            yield
        finally:
            shutil.rmtree(folder, ignore_errors=True)


def run_query(statement: str) -> str:
    """Run an SQL statement on the local MariaDB and return its output. Raises BackupError on failure."""
    result = run(*build_client_command(), "-e", statement, seconds=60)
    if result.returncode != 0:
        raise LocalBackupError(f"MariaDB on this node does not answer: {result.stderr.strip()}")
    return result.stdout


def get_binlog_dir() -> Path:
    """Return the directory of MariaDB's binary logs, which must be enabled."""
    return Path(run_query("SELECT @@log_bin_basename").strip()).parent


@dataclass(frozen=True)
class Snapshot:
    """The moment of the staged data, and the reason if its database and files are from different moments."""

    timestamp: float
    inconsistency: str
    release_state: tuple[str | None, str]  # see StagingArea.read_release_state
    totals: checksums.FileTotals
    doubt: str = ""  # why the files are unverified
    has_all_bricks: bool = True  # False if a brick was missing from the comparison


@dataclass
class StagingArea:
    """The local directory in which a restore point is assembled, and the sources of its data.

    + root: the site's folder on the volume
    + brick: this node's brick
    + database: the name of the site's database
    """

    root: Path
    brick: healing.LocalBrick
    database: str
    _dump: dumping.RunningDump | None = field(default=None, init=False)
    _dump_cleanup: ExitStack = field(default_factory=ExitStack, init=False)
    _logs: bool = field(default=False, init=False)
    _snapshot_time: float = field(default=0.0, init=False)

    @property
    def stage(self) -> Path:
        return sites.get_site_path(STAGING_DIR, self.root)

    @property
    def files(self) -> Path:
        return self.stage / record.FILES_DIR_NAME

    @property
    def dump_file(self) -> Path:
        return self.stage / record.DUMP_FILE_NAME

    @property
    def _source(self) -> Path:
        return self.brick.locate_site(self.root) if self.brick.is_present() else self.root

    @contextmanager
    def reserve(self, activity: str, lock_options: int = 0) -> Iterator[None]:
        """Keep this node's other backups and copies out of the directory. Afterwards, only the staged files stay."""
        self.files.mkdir(parents=True, exist_ok=True)
        BACKUP_WORK_DIR.chmod(0o710)  # a scratch database may be running in it
        self.stage.chmod(0o700)
        with sites.get_site_path(STAGING_LOCK_FILE, self.root).open("a") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | lock_options)
            Path(lock.name).write_text(activity, encoding="utf-8")
            self._remove_leftovers()
            try:
                with unsynced_files.track_writes(self.files, sites.get_site_path(UNSYNCED_MARKER_FILE, self.root)):
                    yield
            finally:
                self._discard_dump()

    def clean_up_if_idle(self) -> None:
        with suppress(OSError), self.reserve("cleaning up", fcntl.LOCK_NB):
            pass

    def _remove_leftovers(self) -> None:
        """Remove what a killed process has left."""
        self._discard_dump()
        for pattern in CLUSTER_LOCAL_PATHS:
            for path in filter(Path.is_file, self.files.glob(pattern.lstrip("/"))):
                path.unlink()
        remove_abandoned_scratch()

    def take_snapshot(self, is_active_node: Callable[[], bool], *, with_checksums: bool = True) -> Snapshot:
        """Stage the files and a dump from one moment. Raises BackupError, ChangeError or OSError."""
        self._discard_dump()
        self._logs = run_query("SELECT @@log_bin").strip() == "1"
        dump_bytes = database.measure_tables(self.database).rows

        def stage_one_moment(changes: BrickChanges, is_retry: bool) -> Snapshot:
            inconsistency = consistency.take_consistent_snapshot(
                self.root / consistency.CONTROL_DIR_NAME,
                is_active_node,
                partial(self._capture_moment, changes, is_retry),
                partial(self._prepare_pause, changes),
                find_account(self.root).label,
                can_retry=self.brick.is_present(),  # every attempt would list all files through the mount
            )
            if self._dump is None:
                raise BackupError("the backup cannot finish, because no database dump was started")
            release_state = self.read_release_state()
            check.fetch_good_copies(self.files)
            with ThreadPoolExecutor(1) as pool:
                totals = pool.submit(self._write_checksums if with_checksums else checksums.FileTotals)
                try:
                    self._dump.wait(self.stage, dump_bytes)
                finally:
                    self._dump_cleanup.close()
            return Snapshot(self._snapshot_time, inconsistency, release_state, totals.result())

        heal_problem = self._wait_for_heals()
        check = site_check.check_site(self.brick, self.root, Exclusions(*EXCLUDED_PATHS))
        with watch_brick(Path(self.brick.brick), self._source, self.root, _UNWATCHED_PATHS) as changes:
            self._copy_all_files(dump_bytes)
            snapshot = dumping.repeat_after_schema_change(partial(stage_one_moment, changes))
        heal_problem = heal_problem or self._wait_for_heals()
        return replace(snapshot, doubt=check.describe_doubt() or heal_problem, has_all_bricks=check.has_all_bricks)

    def _copy_all_files(self, dump_bytes: int) -> None:
        comparison = Comparison(self._source, self.files, Exclusions(*EXCLUDED_PATHS), is_source_live=True)
        differences = comparison.find_differences()
        require_free_space({self.stage: differences.growth + dump_bytes}, "a copy of the files and the database")
        copy_from_brick(differences, self._source, self.files)

    def _copy_changes(self, changes: BrickChanges) -> None:
        comparison = Comparison(self._source, self.files, _UNWATCHED_PATHS, is_source_live=True)
        copy_from_brick(comparison.find_differences(changes.take_paths()), self._source, self.files)

    def _prepare_pause(self, changes: BrickChanges) -> None:
        """Leave as little work as possible for the pause. Even deleting a large dump would take too long there."""
        self._discard_dump()
        for _ in range(_MAX_CATCH_UP_ROUNDS if changes.is_tracking else 1):
            started_at = time.monotonic()
            self._copy_changes(changes)
            if time.monotonic() < started_at + _CAUGHT_UP_SECONDS:
                return

    def _capture_moment(self, changes: BrickChanges, is_retry: bool) -> None:
        """Start the dump and copy the latest changes. This runs while page requests are paused."""
        run_query("SET SESSION wsrep_sync_wait=1; SELECT COUNT(*) FROM information_schema.schemata")
        self.dump_file.touch(mode=0o600)
        options = _BINLOG_POSITION_OPTIONS if self._logs else ()
        with self.dump_file.open("wb") as file:
            dump = dumping.start_dump(self.database, file, *options, is_retry=is_retry)
            self._dump = self._dump_cleanup.enter_context(dump)
        self._copy_changes(changes)
        # The dump takes its snapshot before it writes the first table.
        while self._dump.process.poll() is None and _FIRST_TABLE_MARKER not in self._read_dump_head():
            time.sleep(0.005)
        self._snapshot_time = time.time()

    def _write_checksums(self) -> checksums.FileTotals:
        return checksums.write_checksums(
            self.files, self.stage / record.CHECKSUMS_FILE_NAME, sites.get_site_path(CHECKSUM_CACHE_FILE, self.root)
        )

    def _read_dump_head(self) -> bytes:
        with self.dump_file.open("rb") as file:
            return file.read(65536)

    def _discard_dump(self) -> None:
        self._dump_cleanup.close()
        self._dump = None
        self.dump_file.unlink(missing_ok=True)

    def write_metadata(self, cluster: str, snapshot: Snapshot) -> record.BackupRecord:
        """Collect the node's configuration, and write and return the restore point's record."""
        machine = self.stage / record.MACHINE_DIR_NAME
        machine.mkdir(exist_ok=True)
        for name, command in _MACHINE_INFO_COMMANDS.items():
            (machine / name).write_text(run(*command, seconds=30).stdout)
        for path in map(Path, _MACHINE_CONFIG_FILES):
            (machine / path.name).unlink(missing_ok=True)
            with suppress(OSError):
                shutil.copy(path, machine)  # with its mode
        dump, totals = self.dump_file, snapshot.totals
        charset_and_collation = run_query(
            "SELECT default_character_set_name, default_collation_name FROM information_schema.schemata WHERE "
            f"schema_name='{self.database}'"
        ).split()
        backup_record = record.BackupRecord(
            when=snapshot.timestamp,
            node=self.brick.name,
            why=snapshot.inconsistency,
            cluster=cluster,
            database=self.database,
            root=str(self.root),
            app=(self._detect_app() or apps.PHP).name,
            rows=record.count_dump_rows(dump),
            files=totals.files,
            size=dump.stat().st_size + totals.size,
            versions={"mariadb": run_query("SELECT VERSION()").strip()},
            **self._read_binlog_position(),
            charset=charset_and_collation[0],
            collation=charset_and_collation[1],
            owner=ownership.read_own_uid(self.root),
            table_bytes=database.measure_tables(self.database).with_indexes,
            file_bytes=totals.disk_bytes,
            bricks=record.VERIFIED if snapshot.has_all_bricks and not snapshot.doubt else record.UNVERIFIED,
        )
        record.write_record(self.stage, backup_record)
        return backup_record

    def _wait_for_heals(self) -> str:
        """Return why the heals did not finish, or "". Raises LocalBrickError if another node is better suited."""
        if not self.brick.is_present():  # the mount reads each file from a brick that is up to date
            return ""
        try:
            healing.wait_until_healed(self.brick, self._describe_incomplete_brick)
        except healing.LocalBrickError:
            raise
        except healing.HealError as error:
            return str(error)
        return ""

    def _describe_incomplete_brick(self) -> str:
        """Return why the brick lacks files although no connected brick has heals pending, or ""."""
        if UNFILLED_MARKER_PATH.exists():
            return "this node's brick is new, and no other node has reported it as filled"
        for folder in self._list_writable_dirs():
            if (self.root / folder).is_dir() and not (self._source / folder).is_dir():
                return f"{self._source / folder} is on the volume, but not on this node's brick"
        return ""

    def read_release_state(self) -> tuple[str | None, str]:
        """Return the running release and the phase of an unfinished release change ("" if there is none).

        If the site's code is missing, the error message takes the place of the release.
        """
        try:
            entry = journal.read_entry(self.root)
            phase = entry.phase if entry is not None and entry.is_unfinished else ""
            return layout.get_current_release(self.root), phase
        except layout.LayoutError as error:
            return str(error), ""

    def _list_writable_dirs(self) -> list[str]:
        """Return the directories that the site writes to, which are those shared by all releases.

        If the code is at the top of the volume, the site may write anywhere; "" stands for the whole docroot.
        """
        app = self._detect_app()
        if app is None:  # back up whatever is left
            return [""]
        return [app.shared] if app.tables else [app.shared, ""]

    def _detect_app(self) -> apps.App | None:
        """Return the site's application, or None if its code is missing."""
        try:
            return layout.detect_app(layout.get_code_dir(self.root, layout.get_current_release(self.root)))
        except layout.LayoutError:
            return None

    def _read_binlog_position(self) -> dict[str, Any]:
        """Return the dump's position in this node's binary logs, or an empty dict if they are off."""
        match = _BINLOG_POSITION_PATTERN.search(self._read_dump_head()) if self._logs else None
        if match is None:
            return {}
        log, position = match[1].decode(), int(match[2])
        return {"log": log, "position": position, "head": record.fingerprint_binlog(get_binlog_dir() / log, position)}
