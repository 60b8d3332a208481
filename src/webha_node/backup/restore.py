"""Restore of all or part of a restore point to the volume and the database.

This runs on the active node, which is where the site writes.
"""

import math
import mmap
import os
import re
import shutil
import time
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from webha_node.backup import point_in_time, record, repository
from webha_node.backup.coordinator import MAX_CLOCK_SKEW_SECONDS, Values, hold_backup_lock
from webha_node.backup.repository import BEFORE_RESTORE_TAG, BackupError, BackupRefusedError, RestorePoint
from webha_node.backup.staging import BACKUP_WORK_DIR, CLUSTER_LOCAL_PATHS, run_rsync
from webha_node.protocol import Restore
from webha_node.site import apps, ownership
from webha_node.site.application import block_pages_during_restore
from webha_node.site.layout import RELEASES_DIR
from webha_node.sql import database
from webha_node.system.sql import build_client_command
from webha_node.web import object_cache

RESTORE_DIR = BACKUP_WORK_DIR / "back"
RESTORABLE_PARTS = ("all", "database", "files", "settings")
# Machine configuration from a restore point; for reference only, never applied
RESTORED_SETTINGS_DIR = BACKUP_WORK_DIR / "settings"
PARALLEL_WRITERS = 8  # creating one file on the volume takes a dozen round trips
# The section headings of mariadb-dump. Sequences come before all tables and the final definitions of views after them.
# Events and routines belong to no table.
_SECTION_HEADING_PATTERN = re.compile(
    rb"^-- (?:(?:Table structure for table|Temporary table structure for view|Final view structure for view|Sequence "
    rb"structure for)"
    rb" `((?:[^`]|``)+)`|Dumping (?:events|routines) for database )",
    re.MULTILINE,
)
_rsync = partial(run_rsync, "the files could not be restored")


def select_restore_point(points: list[RestorePoint], point_id: str, before: float = math.inf) -> RestorePoint:
    """Return the restore point that ``point_id`` names: ``latest`` or a prefix of its ID.

    Restore points newer than ``before`` are ignored. Raises BackupError unless exactly one matches.
    """
    if not points:
        raise BackupRefusedError("the backup repository has no restore point of this cluster")
    points = [point for point in points if point.timestamp <= before]
    if not points:
        raise BackupRefusedError(
            f"the backup repository has no restore point from before {repository.format_local_time(before)}"
        )
    if point_id == "latest":  # skip backups of a damaged or incomplete site, and those dated in the future
        until_now = [point for point in points if point.timestamp < time.time() + MAX_CLOCK_SKEW_SECONDS]
        skipped_tags = {BEFORE_RESTORE_TAG, repository.UNVERIFIED_TAG}
        return next((point for point in reversed(until_now) if skipped_tags.isdisjoint(point.tags)), points[-1])
    matches = [point for point in points if point.id.startswith(point_id) or point_id.startswith(point.id)]
    if len(matches) != 1:
        available = ", ".join(f"{point.id} ({point.time[:16]})" for point in points[-10:])
        raise BackupRefusedError(
            f"{point_id}: {'no' if not matches else 'more than one'} restore point has that id; there are {available}"
        )
    return matches[0]


def restore_from_repository(values: Values, request: Restore) -> None:
    """Restore all or part of a restore point. Raises BackupError if that fails.

    Pages answer with 503 meanwhile, unless only one table or path is restored. After a full restore the volume matches
    the restore point, except for the files that belong only to this cluster.
    """
    if request.part not in RESTORABLE_PARTS:
        raise BackupRefusedError(
            f"the option part is {request.part!r}, but must be one of {', '.join(RESTORABLE_PARTS)}"
        )
    until_timestamp = point_in_time.parse_timestamp(request.until) if request.until else math.inf
    if request.until and (request.path or request.part in ("files", "settings")):
        raise BackupRefusedError(
            "the option until works for the database only: files can only be restored as they are in a restore point"
        )
    with hold_backup_lock(values):
        repository.remove_stale_locks()
        points = _list_site_points(values)
        point = select_restore_point(points, request.point, until_timestamp)
        summary = (
            _restore_from_point(values, request, point)
            if not request.until
            else _restore_to_point_in_time(values, request, points, until_timestamp)
        )
    print(summary)


def require_restore_point(values: Values, until: str = "") -> None:
    """Raise BackupError unless the site has a restore point, from before ``until`` if that is given."""
    select_restore_point(
        _list_site_points(values), "latest", point_in_time.parse_timestamp(until) if until else math.inf
    )


def _list_site_points(values: Values) -> list[RestorePoint]:
    """Return the site's restore points. If this cluster has none, those of others count: the site is being moved."""
    points = repository.list_restore_points(values.cluster, values.tag) or repository.list_restore_points(
        None, values.tag
    )
    if not points and values.site.further_name:
        raise BackupRefusedError(
            f"the backup repository has no restore point of the site {values.site.name}: to restore the other sites, "
            "take it out of further_sites for now"
        )
    return points


def _restore_to_point_in_time(
    values: Values, request: Restore, points: list[RestorePoint], until_timestamp: float
) -> str:
    """Roll forward from the named restore point, or from the newest one that the logs reach back to."""
    first_error: point_in_time.MissingBinlogsError | None = None
    candidates = points
    while True:
        point = select_restore_point(candidates, request.point, until_timestamp)
        try:
            return _restore_from_point(values, request, point, until_timestamp)
        except point_in_time.MissingBinlogsError as error:
            first_error = first_error or error
            candidates = [candidate for candidate in candidates if candidate.timestamp < point.timestamp]
            if request.point != "latest" or not any(candidate.timestamp <= until_timestamp for candidate in candidates):
                raise first_error from error


def _restore_from_point(
    values: Values, request: Restore, point: RestorePoint, until_timestamp: float = math.inf
) -> str:
    """Restore the requested part of one restore point and return a summary for the user."""
    with _extract_temporarily(point, values.stage, _list_paths_to_extract(request, values.stage)) as folder:
        backup_record, replay_note = record.read_record(folder), ""
        if request.until:
            logs = point_in_time.fetch_binlogs(point, backup_record, until_timestamp, RESTORE_DIR / "logs")
            transaction_count = point_in_time.roll_dump_forward(backup_record, folder, logs, until_timestamp)
            replay_note = (
                f", and {transaction_count} transactions after it, up to "
                f"{repository.format_local_time(until_timestamp)}"
            )
        restored_part = _apply_extracted_data(values, request, folder, backup_record)
    return (
        f"{restored_part} of the point {point.id} ({point.time[:19]}) is back: {backup_record.files} files, "
        f"{sum(backup_record.rows.values())} rows in it{replay_note}"
    ) + (f"; its database and files are from different moments: {backup_record.why}" if backup_record.why else "")


def _list_paths_to_extract(request: Restore, stage: Path) -> list[str]:
    """Return the paths in a restore point that the request needs; an empty list means all of them."""
    if request.path:
        part_path = f"{record.FILES_DIR_NAME}/{_normalize_docroot_path(request.path)}"
    elif request.table or request.part == "database":
        part_path = record.DUMP_FILE_NAME
    elif request.part == "settings":
        part_path = record.MACHINE_DIR_NAME
    else:
        return []
    return [str(stage / name) for name in (record.RECORD_FILE_NAME, part_path)]


def _apply_extracted_data(values: Values, request: Restore, folder: Path, backup_record: record.BackupRecord) -> str:
    """Put the extracted files or dump into place and return a description of what was restored."""
    root, database_name, dump = values.staging_area.root, values.staging_area.database, folder / record.DUMP_FILE_NAME
    ownership.adopt_files(folder / record.FILES_DIR_NAME, backup_record.owner, root, apps.APPS[backup_record.app])
    if request.path:
        _restore_path(
            folder / record.FILES_DIR_NAME / _normalize_docroot_path(request.path),
            root / _normalize_docroot_path(request.path),
        )
        return request.path
    if request.table:
        _restore_table(dump, request.table, database_name)
        object_cache.empty_cache(root)
        return f"table {request.table}"
    if request.part == "settings":
        shutil.rmtree(RESTORED_SETTINGS_DIR, ignore_errors=True)
        shutil.copytree(folder / record.MACHINE_DIR_NAME, RESTORED_SETTINGS_DIR)
        return f"the configuration of {backup_record.node} (into {RESTORED_SETTINGS_DIR} on {values.name})"
    with block_pages_during_restore(root):
        if request.part != "database":
            shared = apps.APPS[backup_record.app].shared if request.part == "files" else ""
            restore_directory(folder / record.FILES_DIR_NAME / shared, root / shared)
        if request.part != "files":
            database.restore_database(database_name, dump, values.site.user)
    return request.part


def _normalize_docroot_path(path: str) -> str:
    normalized = os.path.normpath(path.lstrip("/"))
    if normalized in (".", "") or normalized.startswith(".."):
        raise BackupRefusedError(
            f"the option path is {path!r}, which cannot be restored: name a file or folder below the docroot, such as "
            "sites/default/files/x.jpg"
        )
    return normalized


@contextmanager
def _extract_temporarily(point: RestorePoint, stage: Path, include: Collection[str]) -> Iterator[Path]:
    try:
        folder = repository.extract_snapshot(point.id, stage, RESTORE_DIR, 1.1, include)
        if not (folder / record.RECORD_FILE_NAME).is_file():
            raise BackupRefusedError(f"the restore point {point.id} was not made by pyinfra-webha")
        yield folder
    finally:
        shutil.rmtree(RESTORE_DIR, ignore_errors=True)


def restore_directory(source: Path, target: Path, kept: Collection[str] = ()) -> None:
    """Make ``target`` on the volume match ``source``: copy in parallel, then sync once more in full.

    ``kept`` are rsync patterns for further paths of ``target`` that stay as they are.
    """
    exclude_options = [f"--exclude={pattern}" for pattern in (*CLUSTER_LOCAL_PATHS, *kept)]
    _rsync(*exclude_options, "-f", "+ */", "-f", "- *", f"{source}/", f"{target}/")
    names = sorted(
        str(path.relative_to(source)) for path in source.rglob("*") if path.is_file() and not path.is_symlink()
    )

    # Releases share archives through hard links, so writing one in place could change another.
    names = [name for name in names if not (name.startswith(f"{RELEASES_DIR}/") and name.endswith(".tar.gz"))]

    def copy_batch(batch_index: int) -> None:
        if batch := os.fsencode("\0".join(names[batch_index::PARALLEL_WRITERS])):
            options = ("--force", "--inplace", "--whole-file", "--from0", "--files-from=-", *exclude_options)
            _rsync(*options, f"{source}/", f"{target}/", stdin=batch)

    with ThreadPoolExecutor(PARALLEL_WRITERS) as pool:
        list(pool.map(copy_batch, range(PARALLEL_WRITERS)))
    _rsync("-H", "--delete", *exclude_options, f"{source}/", f"{target}/")


def _restore_path(source: Path, target: Path) -> None:
    if not os.path.lexists(source):
        raise BackupRefusedError(f"{target} is not in that restore point")
    if os.path.realpath(target.parent) != str(target.parent) or target.is_symlink():
        raise BackupRefusedError(
            f"{target}: its path has a symbolic link, which a restore does not follow: remove the link first"
        )
    target.parent.mkdir(parents=True, exist_ok=True)
    trailing_slash = "/" if source.is_dir() and not source.is_symlink() else ""
    # A damaged or tampered file may have kept its size and time, which are all that rsync compares by default.
    _rsync("--checksum", f"{source}{trailing_slash}", f"{target}{trailing_slash}")


def _restore_table(dump: Path, table: str, database_name: str) -> None:
    table_dump = dump.with_name("table.sql")
    with (
        dump.open("rb") as file,
        mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as text,
        table_dump.open("wb") as out,
    ):
        for byte_range in find_table_sections(text, table):
            with memoryview(text) as view, view[byte_range] as chunk:
                out.write(chunk)
    with table_dump.open("rb") as lines:
        failure = database.load_dump(lines, (*build_client_command(), "--binary-mode", database_name))
    if failure:
        raise BackupError(f"the table {table} could not be restored: {failure}")


def find_table_sections(dump: bytes | mmap.mmap, table: str) -> tuple[slice, ...]:
    """Return the byte ranges of a dump that recreate one table or view.

    These are the dump's header, the table's own sections and the dump's footer. Raises BackupError if the dump has no
    such table.
    """
    headings = [(match.start(), match[1]) for match in _SECTION_HEADING_PATTERN.finditer(dump)]
    names = [name.replace(b"``", b"`").decode("utf-8", "replace") if name else None for _, name in headings]
    if table not in names:
        available = list(dict.fromkeys(filter(None, names)))
        raise BackupRefusedError(f"the restore point has no table {table}; it has {', '.join(available[:40])}")
    tail = dump.rfind(b"\n/*!40103 SET TIME_ZONE=")
    end = tail if tail > headings[-1][0] else len(dump)
    ends = [*(start for start, _ in headings[1:]), end]
    table_sections = [
        slice(start, stop) for (start, _), name, stop in zip(headings, names, ends, strict=True) if name == table
    ]
    return slice(0, headings[0][0]), *table_sections, slice(tail if tail > 0 else len(dump), len(dump))
