"""Wrapper around restic(1), which stores the restore points.

restic reads the repository's location and password from its environment. Commands that only read take no lock in the
repository, so they need only read access. Our restic commands run under the locks on the volume.
"""

import json
import os
import re
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from datetime import datetime
from pathlib import Path
from typing import Any

from webha_node.backup.restic_errors import (
    LOCKED_TEXT,
    NO_REPOSITORY_TEXT,
    RETRIED_ERROR_TEXTS,
    WRONG_PASSWORD_TEXT,
    explain_restic_error,
)
from webha_node.site.mode import Mode, read_local_modes
from webha_node.system.commands import run
from webha_node.system.long_output import run_by_line
from webha_node.system.progress import ProgressMeter
from webha_node.system.refusal import RefusedError
from webha_node.system.sites import FIRST_SITE

# Holds RESTIC_REPOSITORY, RESTIC_PASSWORD and the target's credentials. Only root can read it.
ENVIRONMENT_FILE = Path("/etc/webha/backup.env")
SFTP_COMMAND_VARIABLE = "WEBHA_SFTP_COMMAND"  # variable in that file: the ssh command for an SFTP target
# A REST target with its password, which restic 0.14 accepts only in the URL. Messages show RESTIC_REPOSITORY instead.
REST_URL_VARIABLE = "WEBHA_REST_URL"
APPEND_ONLY_VARIABLE = "WEBHA_APPEND_ONLY"  # set if the target refuses deletions
S3_LOOKUP_VARIABLE = "WEBHA_S3_LOOKUP"  # restic has no variable of its own for this option
CACHE_DIR = Path("/var/lib/webha/backup/cache")
RESTORE_POINT_TAG, BINLOG_TAG = "webha", "webha-log"  # a further site's restore points have the tag webha@NAME
INCONSISTENT_TAG = "torn"  # marks a restore point whose database and files are from different moments
BEFORE_RESTORE_TAG = "before-restore"  # marks the backup of a site that is presumably damaged
BEFORE_COPY_TAG = "before-copy"  # marks the backup of a working site that a copy then overwrites
BEFORE_RESET_TAG = "before-reset"  # marks the backup of a working site that a reset then erases
FIRST_TAG = "first"  # marks the point that a deploy made, which may have only a newly installed site
QUIET_TAG = "quiet"  # marks the snapshots of a site that was not live
UNVERIFIED_TAG = "unverified"  # marks a restore point that may lack files, such as the first after a recovery
DOUBTED_TAG = "bricks-in-doubt"  # accompanies that tag if a comparison of the bricks is the reason
MAX_CLOCK_SKEW_SECONDS = 300.0  # timestamps further in the future than this are ignored
# Followed by the at= of an incomplete snapshot that could not be deleted. Neither of the two is a restore point.
_REVOKES_TAG = "revokes-"
_EXIT_INCOMPLETE = 3  # restic-backup(1)
_SMALL_FILE_BYTES = 4096
_MIN_ID_LENGTH = 8  # hexadecimal digits
_LOW_PRIORITY_PREFIX = ("nice", "-n", "15", "ionice", "-c", "3")  # not for commands that a user waits for
_INTERACTIVE_COMMANDS = ("restore", "snapshots", "cat", "ls")
_DEFAULT_TIMEOUT_SECONDS = 24 * 3600.0


class BackupError(Exception):
    """A failed backup or restore, with a message for the administrator."""


class BackupRefusedError(BackupError, RefusedError):
    """The error of a check that stops a backup or a restore before it changes anything."""


class LocalBackupError(BackupError):
    """A failure that keeps only this node from creating a restore point; another node may succeed."""


class IncompleteSnapshotError(LocalBackupError):
    """restic could not read some files, but has saved the others as a snapshot."""


@dataclass(frozen=True)
class RestorePoint:
    """A snapshot in the restic repository.

    + id: the shortened snapshot ID
    + time: when the snapshot was taken (ISO 8601)
    + cluster: the name of the cluster that it belongs to
    + tags: the snapshot's restic tags
    + is_foreign: another cluster of the same name has made it, and this one has not adopted it
    """

    id: str
    time: str
    cluster: str
    tags: tuple[str, ...] = ()
    is_foreign: bool = False

    @property
    def timestamp(self) -> float:
        """The snapshot's time in seconds since the epoch, with fractions if it has our ``at=`` tag."""
        for tag in self.tags:
            with suppress(ValueError):
                if tag.startswith("at="):
                    return float(tag.removeprefix("at="))
        return datetime.fromisoformat(self.time).timestamp()

    @property
    def utc_time(self) -> str:
        return format_utc_time(self.timestamp)

    @property
    def site(self) -> str:
        """The name of the site, or an empty string if the snapshot is not a restore point."""
        for tag in self.tags:
            kind, _, name = tag.partition("@")
            if kind == RESTORE_POINT_TAG:
                return name or FIRST_SITE
        return ""

    @property
    def instance(self) -> str:
        """The cluster that has made it, among those of the same name. Empty for a snapshot from before 0.8.0."""
        return next((tag.removeprefix("instance=") for tag in self.tags if tag.startswith("instance=")), "")

    @property
    def is_regular(self) -> bool:
        """False for a point that was saved before a restore, and may hold the very damage that was repaired."""
        return BEFORE_RESTORE_TAG not in self.tags


def read_environment() -> dict[str, str]:
    """Return the variables in restic's environment file. Raises BackupError if it is unreadable."""
    path = ENVIRONMENT_FILE
    try:
        lines = path.read_text(encoding="utf-8").splitlines()
    except OSError as error:
        raise BackupError(f"cannot read {path} ({error}): deploy again") from error
    pairs = (line.partition("=") for line in lines if line and not line.startswith("#"))
    return {name: "".join(shlex.split(value)) for name, _, value in pairs}


def _build_command(environment: Mapping[str, str], upload_limit: int) -> list[str]:
    command = ["restic", "--cache-dir", str(CACHE_DIR), "--json"]
    for option, variable in (("sftp.command", SFTP_COMMAND_VARIABLE), ("s3.bucket-lookup", S3_LOOKUP_VARIABLE)):
        if variable in environment:
            command += ["-o", f"{option}={environment[variable]}"]
    return [*command, "--limit-upload", str(upload_limit)] if upload_limit else command


def run_restic(
    *args: str,
    timeout: float = _DEFAULT_TIMEOUT_SECONDS,
    upload_limit: int = 0,
    password: str = "",
    on_line: Callable[[str], None] | None = None,
) -> str:
    """Run restic and return its standard output, unless ``on_line`` receives that line by line.

    ``upload_limit`` is in KiB per second (0 for none), and ``password`` overrides the configured one. Raises
    BackupError with restic's error message, or with an explanation if the error is a known one.
    """
    environment = read_environment() | ({"RESTIC_PASSWORD": password} if password else {})
    CACHE_DIR.mkdir(parents=True, exist_ok=True)
    command = _build_command(environment, upload_limit)
    variables = {
        **os.environ,
        # With --json, restic reports progress up to 60 times a second even without a terminal.
        "RESTIC_PROGRESS_FPS": "0.5" if on_line else "0.01",
        "GOGC": "30",  # by default, its heap grows to twice the size of the data in it
        **environment,
        "LC_ALL": "C.UTF-8",
        "TZ": "UTC",
    }
    if args[0] not in _INTERACTIVE_COMMANDS:
        command = [*_LOW_PRIORITY_PREFIX, *command]
        variables["GOMAXPROCS"] = "1"
    if REST_URL_VARIABLE in environment:
        variables["RESTIC_REPOSITORY"] = environment[REST_URL_VARIABLE]
    try:
        result = run_by_line((*command, *args), variables, timeout, on_line)
        if result.returncode != 0 and LOCKED_TEXT in result.stderr:
            # This removes old locks and those of dead processes on this machine. Others may protect data in use.
            run_by_line((*command, "unlock"), variables, timeout, None)
            result = run_by_line((*command, *args), variables, timeout, on_line)
    except subprocess.TimeoutExpired as error:
        output = os.fsdecode(error.stderr or b"")
        if any(text in output for text in RETRIED_ERROR_TEXTS):
            raise BackupError(explain_restic_error(output, environment["RESTIC_REPOSITORY"])) from error
        raise BackupError(
            f"{environment.get('RESTIC_REPOSITORY')} did not answer 'restic {args[0]}' within {timeout:.0f} s: "
            "can it be reached?"
        ) from error
    except OSError as error:
        raise BackupError(f"cannot run restic ({error}): deploy again to install it") from error
    if result.returncode != 0:
        output = result.stderr + result.stdout
        # restic exits before it has read ssh's error message
        if SFTP_COMMAND_VARIABLE in environment and "sftp session" in output:
            output = run(*shlex.split(environment[SFTP_COMMAND_VARIABLE]), seconds=30).stderr + output
        kind = IncompleteSnapshotError if result.returncode == _EXIT_INCOMPLETE else BackupError
        raise kind(
            explain_restic_error(output, environment.get("RESTIC_REPOSITORY", ""), variables.get("RESTIC_PASSWORD", ""))
        )
    return result.stdout


def _read_progress(status: Mapping[str, Any]) -> tuple[float, str, float]:
    """Return the total, the unit and the part done. That is in files once only many small ones are left."""
    total_bytes, total_files = status.get("total_bytes", 0), status.get("total_files", 0)
    done_bytes = status.get("bytes_done", status.get("bytes_restored", 0))
    done_files = status.get("files_done", status.get("files_restored", 0))
    if total_bytes - done_bytes < (total_files - done_files) * _SMALL_FILE_BYTES:
        return total_files, "files", done_files
    return total_bytes / 1e6, "MB", done_bytes / 1e6


def run_with_progress(action: str, *args: str, upload_limit: int = 0) -> dict[str, Any]:
    """Run ``restic backup`` or ``restore``, and return its summary. A restore reports nothing before restic 0.16."""
    summary: dict[str, Any] = {}

    def read_message(line: str) -> None:
        message = json.loads(line) if line.startswith("{") else {}
        if message.get("message_type") == "summary":
            summary.update(message)
        elif message.get("message_type") == "status":
            meter.total, meter.unit, done = _read_progress(message)
            meter.update(done)

    with ProgressMeter(action, 0, "MB") as meter:
        run_restic(*args, upload_limit=upload_limit, on_line=read_message)
    return summary


def _can_open(expected_error: str, password: str = "") -> bool:
    """Return False if opening the repository fails with ``expected_error``. Raises BackupError for any other."""
    try:
        run_restic("cat", "config", "--no-lock", timeout=120, password=password)
    except BackupError as error:
        if expected_error in str(error):
            return False
        raise
    return True


def is_initialized() -> bool:
    """Return True if the repository exists. Raises BackupError if that cannot be determined."""
    return _can_open(NO_REPOSITORY_TEXT)


def add_password(password: str) -> None:
    """Add a further password to the repository, unless it is accepted already.

    The password stays valid until someone removes it with ``restic key remove``.
    """
    if _can_open(WRONG_PASSWORD_TEXT, password):
        return
    with tempfile.NamedTemporaryFile("w", dir="/run") as file:  # mode 0600 from the start, and never on disk
        file.write(password)
        file.flush()
        run_restic("key", "add", "--new-password-file", file.name, timeout=300)


def save_snapshot(
    folder: Path, cluster: str, tags: Iterable[str], timestamp: float, upload_limit: int, *, parent: str = ""
) -> dict[str, Any]:
    """Back up ``folder`` as a new snapshot and return restic's summary. Files as in ``parent`` are not read."""
    tags, time_tag = tuple(tags), f"at={timestamp:.3f}"
    options = _build_snapshot_options(cluster, (*tags, time_tag), timestamp)
    if parent:
        options += ("--parent", parent)
    try:
        summary = run_with_progress("saving", "backup", *options, str(folder), upload_limit=upload_limit)
    except IncompleteSnapshotError:
        _withdraw_snapshot(cluster, tags[0], time_tag, timestamp)
        raise
    if not summary:
        raise BackupError("restic did not report a snapshot ID after the backup: see journalctl -u webha-backup")
    return summary


def _build_snapshot_options(cluster: str, tags: Iterable[str], timestamp: float) -> tuple[str, ...]:
    utc_time = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(timestamp))  # restic's format; it runs with TZ=UTC
    return "--host", cluster, "--time", utc_time, *(word for tag in tags for word in ("--tag", tag))


def _withdraw_snapshot(cluster: str, tag: str, time_tag: str, timestamp: float) -> None:
    """Delete the snapshot that has both tags. If the target refuses that, save one that revokes it."""
    ids = [snapshot.id for snapshot in list_restore_points(cluster, f"{tag},{time_tag}")]
    if ids and APPEND_ONLY_VARIABLE not in read_environment():
        with suppress(BackupError):
            run_restic("forget", *ids)
    if list_restore_points(cluster, f"{tag},{time_tag}"):
        with tempfile.NamedTemporaryFile(prefix="webha-revoked-") as file:
            run_restic(
                "backup", *_build_snapshot_options(cluster, (tag, _REVOKES_TAG + time_tag), timestamp), file.name
            )


def shorten_snapshot_id(full_id: str) -> str:
    """Return the prefix of a snapshot ID that is shown to users as the restore point's ID.

    The prefix is at least as long as restic's own short ID, and long enough that ``--data point=`` does not parse it as
    a number.
    """
    prefixes = (full_id[:length] for length in range(_MIN_ID_LENGTH, len(full_id)))
    return next((prefix for prefix in prefixes if not re.fullmatch(r"\d+(e\d*)?", prefix)), full_id)


def format_local_time(timestamp: float) -> str:
    """Format seconds since the epoch as a date and time in this machine's time zone."""
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(timestamp))


def format_utc_time(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(timestamp))


def find_restore_point_id(summary: Mapping[str, Any], cluster: str, tag: str = RESTORE_POINT_TAG) -> str:
    """Return the ID of the restore point that :func:`save_snapshot` returned ``summary`` for.

    The ID is looked up in the repository because restic 0.14 reports only its first 8 digits.
    """
    reported_id = str(summary["snapshot_id"])
    with suppress(BackupError):
        for point in list_restore_points(cluster, tag):
            if point.id.startswith(reported_id[:_MIN_ID_LENGTH]):
                return point.id
        return reported_id
    return shorten_snapshot_id(reported_id)


def _list_snapshots(*options: str) -> list[RestorePoint]:
    return parse_snapshots(run_restic("snapshots", *options, "--no-lock", timeout=600), read_local_modes())


def list_restore_points(cluster: str | None = None, tag: str = RESTORE_POINT_TAG) -> list[RestorePoint]:
    """Return the snapshots that have ``tag``, oldest first, optionally only those of one cluster."""
    host_options = ("--host", cluster) if cluster else ()
    return _list_snapshots("--tag", tag, *host_options)


def list_all_restore_points() -> list[RestorePoint]:
    """Return the restore points of all sites and clusters, oldest first."""
    return [point for point in _list_snapshots() if point.site]


def list_owner_tags(site: str) -> tuple[str, ...]:
    """Return the tags that tell which cluster makes a snapshot, and whether the site is live there."""
    mode = read_local_modes().get(site, Mode())
    return (f"instance={mode.instance}",) * bool(mode.instance) + (QUIET_TAG,) * bool(mode.quiet)


def _is_foreign(point: RestorePoint, mode: Mode | None) -> bool:
    """A cluster owns what it has made. It adopts the points that the site had when it went live there."""
    if mode is None:
        return QUIET_TAG in point.tags
    return point.instance != mode.instance and (QUIET_TAG in point.tags or point.timestamp > mode.live_since)


def parse_snapshots(output: str, modes: Mapping[str, Mode] | None = None) -> list[RestorePoint]:
    """Parse the output of ``restic snapshots --json``, and return the snapshots, oldest first."""
    points = [
        RestorePoint(
            shorten_snapshot_id(snapshot["id"]),
            snapshot["time"],
            snapshot.get("hostname", ""),
            tuple(snapshot.get("tags") or ()),
        )
        for snapshot in json.loads(output or "[]") or []
    ]
    revoked = {tag.removeprefix(_REVOKES_TAG) for point in points for tag in point.tags if tag.startswith(_REVOKES_TAG)}
    points = [point for point in points if revoked.isdisjoint(tag.removeprefix(_REVOKES_TAG) for tag in point.tags)]
    points = [
        replace(point, is_foreign=_is_foreign(point, (modes or {}).get(point.site or FIRST_SITE))) for point in points
    ]
    return sorted(points, key=lambda point: point.timestamp)


def get_stored_bytes(*snapshot_ids: str) -> int:
    """Return the size of the data of these snapshots, or of the whole repository."""
    output = run_restic("stats", "--mode", "raw-data", "--no-lock", *snapshot_ids, timeout=3600)
    return int(json.loads(output.splitlines()[-1])["total_size"])


def check_integrity(subset: str) -> None:
    """Verify the repository's structure and a ``subset`` of its data, such as ``10%`` or ``2/7``.

    Raises BackupError if the repository is damaged.
    """
    run_restic("check", "--no-lock", f"--read-data-subset={subset}")
