"""Staging of a restore point on the local disk: the database, the volume and the node's configuration.

The volume is read from the local brick, which avoids a network round trip per file that would slow down pages. Gluster
is queried before and afterwards to confirm that the brick is up to date. Everything is copied once in advance. While
page requests are paused, only the later changes in the directories that the site writes to are copied.
"""

import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from webha_node.backup import healing, record
from webha_node.backup.listing import compare_listings, scan_tree
from webha_node.backup.repository import BackupError, LocalBackupError, require_free_space
from webha_node.gluster.verification import UNFILLED_MARKER_PATH
from webha_node.site import apps, journal, layout, ownership, state_folders
from webha_node.sql.database import build_dump_command
from webha_node.system import files, sites
from webha_node.system.commands import run
from webha_node.system.sql import build_client_command

BACKUP_WORK_DIR = Path("/var/lib/webha/backup")
STAGING_DIR = BACKUP_WORK_DIR / "point"
CHECKSUM_CACHE_FILE = BACKUP_WORK_DIR / "known.json"  # checksums of the files in the last restore point
# Paths on the volume that are neither backed up nor touched by a restore: Gluster's internal files, temporary state,
# and the database dumps of previous releases (which serve a rollback on this cluster only). Further sites have restore
# points of their own.
CLUSTER_LOCAL_PATHS = (
    "/.glusterfs",
    "/.glusterfs-anonymous-inode-*",
    "/.webha-backup",
    "/.webha-faults",
    f"/{sites.FURTHER_SITES_DIR}",
    f"/{state_folders.STATE_DIR}",
    "/lost+found",
    "/.webha-releases/*.sql.gz",
    "/.webha-releases/.lock",
)
EXCLUDED_PATHS = (*CLUSTER_LOCAL_PATHS, ".webha-files")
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


def _get_exclude_patterns(folder: str) -> tuple[str, ...]:
    """Return the patterns to exclude from a directory that the site writes to ("" is the docroot)."""
    return (".webha-files",) if folder else EXCLUDED_PATHS


def run_query(statement: str) -> str:
    """Run an SQL statement on the local MariaDB and return its output. Raises BackupError on failure."""
    result = run(*build_client_command(), "-e", statement, seconds=60)
    if result.returncode != 0:
        raise LocalBackupError(f"MariaDB on this node does not answer: {result.stderr.strip()}")
    return result.stdout


def get_binlog_dir() -> Path:
    """Return the directory of MariaDB's binary logs, which must be enabled."""
    return Path(run_query("SELECT @@log_bin_basename").strip()).parent


def run_rsync(error_prefix: str, *args: str, stdin: bytes = b"", live: bool = False) -> None:
    """Copy files with rsync, preserving owners, modes and times.

    ``live`` tolerates source files that vanish during the copy. On failure, raise BackupError with ``error_prefix`` and
    the end of rsync's standard error.
    """
    result = subprocess.run(("rsync", "-a", "--numeric-ids", *args), input=stdin, capture_output=True, check=False)
    if result.returncode not in ((0, 24) if live else (0,)):  # 24: source files vanished
        raise BackupError(f"{error_prefix}: {result.stderr.decode('utf-8', 'replace').strip()[-400:]}")


@dataclass
class StagingArea:
    """The local directory in which a restore point is assembled, and the sources of its data.

    + root: the site's folder on the volume
    + brick: the path of this node's brick
    + volume: the name of the Gluster volume
    + database: the name of the site's database
    + node: this node's name
    + stage: the staging directory
    + left_out: further paths to exclude, as rsync patterns
    """

    root: Path
    brick: Path
    volume: str
    database: str
    node: str
    stage: Path = STAGING_DIR
    left_out: tuple[str, ...] = ()
    _dumping: subprocess.Popen[bytes] | None = field(default=None, init=False)
    _logs: bool = field(default=False, init=False)
    _seen: dict[str, dict[bytes, bytes]] = field(default_factory=dict, init=False)

    @property
    def _source(self) -> Path:
        """The site's folder on the brick."""
        return sites.get_site_root(self.brick, sites.get_site_name(self.root))

    def precopy_volume(self) -> None:
        """Copy the volume in advance, while the site may still change it.

        Raises BackupError if this node cannot make the backup.
        """
        self.stage.mkdir(parents=True, exist_ok=True)
        BACKUP_WORK_DIR.chmod(0o700)
        self.discard_dump()
        self._require_staging_space()
        self._logs = run_query("SELECT @@log_bin").strip() == "1"
        self.wait_for_heals()
        brick_listings = {
            folder: scan_tree(self._source / folder, _get_exclude_patterns(folder))
            for folder in self._list_writable_dirs()
        }
        tree = self.stage / record.FILES_DIR_NAME
        tree.mkdir(exist_ok=True)
        exclude_options = (f"--exclude={pattern}" for pattern in (*EXCLUDED_PATHS, *self.left_out))
        self._rsync_to_stage("--delete", "--delete-excluded", *exclude_options, f"{self._source}/", f"{tree}/")
        # A file that was created and deleted during the copy may exist only in the copy.
        copy_listings = {folder: scan_tree(tree / folder) for folder in brick_listings}
        self._seen = {
            folder: dict.fromkeys(copy_listings[folder], b"") | brick_listings[folder] for folder in brick_listings
        }

    def take_snapshot(self) -> None:
        """Start the database dump and copy the files changed since the last copy.

        This runs while page requests are paused. It can be repeated after :meth:`discard_dump`.
        """
        run_query("SET SESSION wsrep_sync_wait=1; SELECT COUNT(*) FROM information_schema.schemata")
        dump = self.stage / record.DUMP_FILE_NAME
        dump.touch(mode=0o600)
        with dump.open("wb") as file:
            command = build_dump_command(self.database, *(_BINLOG_POSITION_OPTIONS if self._logs else ()))
            self._dumping = subprocess.Popen(command, stdout=file, stderr=subprocess.PIPE)
        for folder, previous_listing in list(self._seen.items()):
            self._copy_changes(folder, previous_listing)
        self._wait_for_dump_snapshot(dump)

    def wait_for_dump(self) -> None:
        """Wait until the dump is complete, and confirm that the brick was up to date. Raises BackupError."""
        if self._dumping is None:
            raise BackupError("the backup cannot finish, because no database dump was started")
        _, stderr = self._dumping.communicate()
        if self._dumping.returncode != 0:
            raise BackupError(
                f"the database {self.database} could not be dumped: {stderr.decode('utf-8', 'replace').strip()}"
            )
        self._dumping = None
        self.wait_for_heals()

    def finish_staging(self, cluster: str, timestamp: float, inconsistency: str) -> record.BackupRecord:
        """Wait for the dump, collect the node's configuration, and write and return the metadata."""
        self.wait_for_dump()
        machine = self.stage / record.MACHINE_DIR_NAME
        machine.mkdir(exist_ok=True)
        for name, command in _MACHINE_INFO_COMMANDS.items():
            (machine / name).write_text(run(*command, seconds=30).stdout)
        for path in map(Path, _MACHINE_CONFIG_FILES):
            (machine / path.name).unlink(missing_ok=True)
            with suppress(OSError):
                shutil.copy(path, machine)  # with its mode
        checksums = record.compute_checksums(self.stage / record.FILES_DIR_NAME, self._read_checksum_cache())
        files.write_atomically(sites.get_site_path(CHECKSUM_CACHE_FILE, self.root), json.dumps(checksums))
        (self.stage / record.CHECKSUMS_FILE_NAME).write_text(
            record.format_checksums(checksums), errors="surrogateescape"
        )
        dump = self.stage / record.DUMP_FILE_NAME
        charset_and_collation = run_query(
            "SELECT default_character_set_name, default_collation_name FROM information_schema.schemata WHERE "
            f"schema_name='{self.database}'"
        ).split()
        backup_record = record.BackupRecord(
            when=timestamp,
            node=self.node,
            why=inconsistency,
            cluster=cluster,
            database=self.database,
            root=str(self.root),
            app=self._detect_app_name(),
            rows=record.count_dump_rows(dump),
            files=len(checksums),
            size=dump.stat().st_size + sum(entry[0] for entry in checksums.values()),
            versions={"mariadb": run_query("SELECT VERSION()").strip()},
            **self._read_binlog_position(dump),
            charset=charset_and_collation[0],
            collation=charset_and_collation[1],
            owner=ownership.read_own_uid(self.root),
        )
        record.write_record(self.stage, backup_record)
        return backup_record

    def discard_dump(self) -> None:
        """Stop a running dump and delete its file.

        The file is deleted now because truncating a large file would take longer than the next pause may last.
        """
        if self._dumping is not None:
            self._dumping.kill()
            self._dumping.communicate()
            self._dumping = None
        (self.stage / record.DUMP_FILE_NAME).unlink(missing_ok=True)

    def wait_for_heals(self) -> None:
        """Wait until no connected brick has heals pending. Raises BackupError on timeout."""
        healing.wait_until_healed(self.volume, f"{self.node}:{self.brick}", self._describe_incomplete_brick)

    def _describe_incomplete_brick(self) -> str:
        """Return why the brick lacks files although no connected brick has heals pending, or ""."""
        if UNFILLED_MARKER_PATH.exists():
            return "this node's brick is new, and no other node has reported it as filled"
        return self._describe_missing_directory()

    def _describe_missing_directory(self) -> str:
        """Name a writable directory that is on the volume but not on the local brick, or return ""."""
        missing = [
            folder
            for folder in self._list_writable_dirs()
            if (self.root / folder).is_dir() and not (self._source / folder).is_dir()
        ]
        return f"{self._source / missing[0]} is on the volume, but not on this node's brick" if missing else ""

    def read_release_state(self) -> tuple[str | None, str]:
        """Return the running release and the phase of an unfinished release change ("" if there is none).

        If the site's code is missing, the error message takes the place of the release.
        """
        try:
            entry = journal.read_entry(self.root)
            return layout.get_current_release(
                self.root
            ), entry.phase if entry is not None and entry.is_unfinished else ""
        except layout.LayoutError as error:
            return str(error), ""

    def _list_writable_dirs(self) -> list[str]:
        """Return the directories that the site writes to, which are those shared by all releases.

        If the code is at the top of the volume, the site may write anywhere; "" stands for the whole docroot.
        """
        try:
            app = self._detect_app()
        except layout.LayoutError:  # the code is missing: back up whatever is left
            return [""]
        return ["sites"] if app is apps.DRUPAL else [app.shared] if app.tables else [app.shared, ""]

    def _detect_app(self) -> apps.App:
        return layout.detect_app(layout.get_code_dir(self.root, layout.get_current_release(self.root)))

    def _detect_app_name(self) -> str:
        try:
            return self._detect_app().name
        except layout.LayoutError:
            return apps.PHP.name

    def _copy_changes(self, folder: str, previous_listing: Mapping[bytes, bytes]) -> None:
        """Bring the staged copy of ``folder`` up to date with the changes since ``previous_listing``.

        The pause is too short to compare every file with its copy.
        """
        source, target = self._source / folder, self.stage / record.FILES_DIR_NAME / folder
        current_listing = scan_tree(source, _get_exclude_patterns(folder))
        removed, changed = compare_listings(previous_listing, current_listing)
        for path in removed:
            stale_path = target / os.fsdecode(path)
            if stale_path.is_dir() and not stale_path.is_symlink():
                shutil.rmtree(stale_path, ignore_errors=True)
            else:
                stale_path.unlink(missing_ok=True)
        self._seen[folder] = current_listing
        if changed:
            options = ("--force", "--ignore-missing-args", "--from0", "--files-from=-")  # a listed file may be gone
            self._rsync_to_stage(*options, f"{source}/", f"{target}/", stdin=b"\0".join(changed))

    def _rsync_to_stage(self, *args: str, stdin: bytes = b"") -> None:
        # By default, rsync skips a file that was rewritten with the same size in the same second.
        options = ("-H", "--modify-window=-1", *args)
        run_rsync(f"the volume could not be copied to {self.stage}", *options, stdin=stdin, live=True)

    def _wait_for_dump_snapshot(self, dump: Path) -> None:
        """Wait until the dump has taken its snapshot, which it does before it writes the first table."""
        process = self._dumping
        while process is not None and process.poll() is None:
            with dump.open("rb") as file:
                if _FIRST_TABLE_MARKER in file.read(65536):
                    return
            time.sleep(0.005)

    def _read_binlog_position(self, dump: Path) -> dict[str, Any]:
        """Return the dump's position in this node's binary logs, or an empty dict if they are off."""
        with dump.open("rb") as file:
            match = _BINLOG_POSITION_PATTERN.search(file.read(65536)) if self._logs else None
        if match is None:
            return {}
        log, position = match[1].decode(), int(match[2])
        return {"log": log, "position": position, "head": record.fingerprint_binlog(get_binlog_dir() / log, position)}

    def _require_staging_space(self) -> None:
        """Raise LocalBackupError if the disk has no space for a copy of the volume and the database."""
        du_fields = run("du", "-sxk", str(self.stage), seconds=300).stdout.split()
        database_bytes = run_query(
            f"SELECT COALESCE(SUM(data_length), 0) FROM information_schema.tables WHERE table_schema='{self.database}'"
        )
        needed_kib = self._measure_brick_kib() + int(float(database_bytes)) // 1024 - int((du_fields or ["0"])[0])
        try:
            require_free_space(self.stage, needed_kib * 1.1 * 1024, "a copy of volume and database")
        except BackupError as error:
            raise LocalBackupError(str(error)) from error

    def _measure_brick_kib(self) -> int:
        excluded = ("--exclude=.glusterfs", f"--exclude={self._source}/{sites.FURTHER_SITES_DIR}")
        du_fields = run("du", "-sxk", *excluded, str(self._source), seconds=600).stdout.split()
        return int(du_fields[0]) if du_fields else 0

    def _read_checksum_cache(self) -> dict[str, tuple[int, int, str]]:
        try:
            cache = json.loads(sites.get_site_path(CHECKSUM_CACHE_FILE, self.root).read_text())
            return {name: (int(entry[0]), int(entry[1]), str(entry[2])) for name, entry in cache.items()}
        except (OSError, ValueError, LookupError, TypeError):
            return {}
