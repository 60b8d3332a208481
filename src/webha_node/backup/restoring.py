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
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from webha_node.backup import record, repository, until
from webha_node.backup.gather import APART, PLACE, STAGE, rsync
from webha_node.backup.repository import BackupError, Point
from webha_node.backup.watch import AHEAD, Values, alone
from webha_node.site import apps, database
from webha_node.site.application import away
from webha_node.sql import client

BACK = PLACE / "back"
BEFORE = "before-restore"  # marks the backup that is made before a restore
PARTS = ("all", "database", "files", "settings")
SETTINGS = PLACE / "settings"  # machine configuration from a restore point; for reference only, never applied
WRITERS = 8  # creating one file on the volume takes a dozen round trips
# The section headings of mariadb-dump. Sequences come before all tables and the final definitions of views after them.
# Events and routines belong to no table.
_SECTION = re.compile(
    rb"^-- (?:(?:Table structure for table|Temporary table structure for view|Final view structure for view|Sequence structure for)"
    rb" `((?:[^`]|``)+)`|Dumping (?:events|routines) for database )",
    re.MULTILINE,
)
_rsync = partial(rsync, "the files could not be restored")


def chosen(points: list[Point], point_id: str, before: float = math.inf) -> Point:
    """Return the restore point that ``point_id`` names: ``latest`` or a prefix of its ID.

    Restore points newer than ``before`` are ignored. Raises BackupError unless exactly one matches.
    """
    if not points:
        raise BackupError("the repository has no restore point of this cluster")
    points = [point for point in points if point.when <= before]
    if not points:
        raise BackupError(f"the repository has no restore point from before {repository.local(before)}")
    if point_id == "latest":  # skip backups of the damaged state before a restore, and those dated in the future
        until_now = [point for point in points if point.when < time.time() + AHEAD]
        return next((point for point in reversed(until_now) if BEFORE not in point.tags), points[-1])
    matches = [point for point in points if point.id.startswith(point_id) or point_id.startswith(point.id)]
    if len(matches) != 1:
        available = ", ".join(f"{point.id} ({point.time[:16]})" for point in points[-10:])
        raise BackupError(
            f"{point_id}: {'no' if not matches else 'more than one'} restore point has that id; there are {available}"
        )
    return matches[0]


@dataclass(frozen=True)
class Wish:
    """The restore point and the part of it that the user wants restored."""

    point: str = "latest"  # or a prefix of a restore point's ID
    part: str = "all"  # or database, files, settings
    table: str = ""  # restore only this table
    path: str = ""  # restore only this path below the docroot
    until: str = ""  # roll the database forward to the start of this second, using the binary logs


def restore(values: Values, request: Wish) -> None:
    """Restore all or part of a restore point. Raises BackupError if that fails.

    Pages answer with 503 meanwhile, unless only one table or path is restored. After a full restore the volume matches
    the restore point, except for the files that belong only to this cluster.
    """
    if request.part not in PARTS:
        raise BackupError(f"part is {request.part!r}, but must be one of {', '.join(PARTS)}")
    until_timestamp = until.second(request.until) if request.until else math.inf
    if request.until and (request.path or request.part in ("files", "settings")):
        raise BackupError(
            "until works for the database only: files have no logs, and come back as they are in a restore point"
        )
    with alone(values):
        repository.unlocked()
        # If this cluster has no restore points, use those of other clusters: the site is being moved.
        points = repository.points(values.cluster) or repository.points()
        point = chosen(points, request.point, until_timestamp)
        summary = _of(values, request, point) if not request.until else _until(values, request, points, until_timestamp)
    print(summary)


def _until(values: Values, request: Wish, points: list[Point], until_timestamp: float) -> str:
    """Roll forward from the named restore point, or from the newest one that the logs reach back to."""
    first_error: until.UnreachedError | None = None
    candidates = points
    while True:
        point = chosen(candidates, request.point, until_timestamp)
        try:
            return _of(values, request, point, until_timestamp)
        except until.UnreachedError as error:
            first_error = first_error or error
            candidates = [candidate for candidate in candidates if candidate.when < point.when]
            if request.point != "latest" or not any(candidate.when <= until_timestamp for candidate in candidates):
                raise first_error from error


def _of(values: Values, request: Wish, point: Point, until_timestamp: float = math.inf) -> str:
    """Restore the requested part of one restore point and return a summary for the user."""
    with _brought(point, _wanted(request)) as folder:
        backup_record, replay_note = record.read(folder), ""
        if request.until:
            logs = until.reached(point, backup_record, until_timestamp, BACK / "logs")
            transaction_count = until.advanced(backup_record, folder, logs, until_timestamp)
            replay_note = f", and {transaction_count} transactions after it, up to {repository.local(until_timestamp)}"
        restored_part = _put(values, request, folder, backup_record)
    return (
        f"{restored_part} of the point {point.id} ({point.time[:19]}) is back: {backup_record.files} files, {sum(backup_record.rows.values())} rows in it{replay_note}"
        + (f"; its database and files are from different moments: {backup_record.why}" if backup_record.why else "")
    )


def _wanted(request: Wish) -> list[str]:
    """Return the paths in a restore point that the request needs; an empty list means all of them."""
    if request.path:
        part_path = f"{record.FILES}/{_inside(request.path)}"
    elif request.table or request.part == "database":
        part_path = record.DUMP
    elif request.part == "settings":
        part_path = record.MACHINE
    else:
        return []
    return [str(STAGE / name) for name in (record.RECORD, part_path)]


def _put(values: Values, request: Wish, folder: Path, backup_record: record.Record) -> str:
    """Put the extracted files or dump into place and return a description of what was restored."""
    root, database_name, dump = values.gathering.root, values.gathering.database, folder / record.DUMP
    if request.path:
        _one(folder / record.FILES / _inside(request.path), root / _inside(request.path))
        return request.path
    if request.table:
        _table(dump, request.table, database_name)
        return f"table {request.table}"
    if request.part == "settings":
        shutil.rmtree(SETTINGS, ignore_errors=True)
        shutil.copytree(folder / record.MACHINE, SETTINGS)
        return f"what made {backup_record.node} ours, in {SETTINGS} on {values.name}, to be read,"
    with away():
        if request.part != "database":
            shared = apps.APPS[backup_record.app].shared if request.part == "files" else ""
            _files(folder / record.FILES / shared, root / shared)
        if request.part != "files":
            database.restore(database_name, dump, values.user)
    return request.part


def _inside(path: str) -> str:
    normalized = os.path.normpath(path.lstrip("/"))
    if normalized in (".", "") or normalized.startswith(".."):
        raise BackupError(
            f"path is {path!r}: name a file or folder below the docroot, such as sites/default/files/x.jpg"
        )
    return normalized


@contextmanager
def _brought(point: Point, include: Collection[str]) -> Iterator[Path]:
    try:
        folder = repository.brought(point.id, STAGE, BACK, 1.1, include)
        if not (folder / record.RECORD).is_file():
            raise BackupError(f"the restore point {point.id} was not made by pyinfra-webha")
        yield folder
    finally:
        shutil.rmtree(BACK, ignore_errors=True)


def _files(source: Path, target: Path) -> None:
    """Make ``target`` on the volume match ``source``: copy in parallel, then sync once more in full."""
    exclude_options = [f"--exclude={pattern}" for pattern in APART]
    _rsync(*exclude_options, "-f", "+ */", "-f", "- *", f"{source}/", f"{target}/")
    names = sorted(str(path.relative_to(source)) for path in source.rglob("*") if path.is_file() and not path.is_symlink())

    def copy_batch(batch_index: int) -> None:
        if batch := os.fsencode("\0".join(names[batch_index::WRITERS])):
            options = ("--inplace", "--whole-file", "--from0", "--files-from=-", *exclude_options)
            _rsync(*options, f"{source}/", f"{target}/", stdin=batch)

    with ThreadPoolExecutor(WRITERS) as pool:
        list(pool.map(copy_batch, range(WRITERS)))
    _rsync("-H", "--delete", *exclude_options, f"{source}/", f"{target}/")


def _one(source: Path, target: Path) -> None:
    if not os.path.lexists(source):
        raise BackupError(f"{target} is not in that restore point")
    if os.path.realpath(target.parent) != str(target.parent) or target.is_symlink():
        raise BackupError(f"{target}: its path has a symbolic link, which may lead anywhere: remove it first")
    target.parent.mkdir(parents=True, exist_ok=True)
    trailing_slash = "/" if source.is_dir() and not source.is_symlink() else ""
    _rsync(f"{source}{trailing_slash}", f"{target}{trailing_slash}")


def _table(dump: Path, table: str, database_name: str) -> None:
    table_dump = dump.with_name("table.sql")
    with dump.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as text, table_dump.open("wb") as out:
        for byte_range in section(text, table):
            with memoryview(text) as view, view[byte_range] as chunk:
                out.write(chunk)
    with table_dump.open("rb") as lines:
        failure = database.load(lines, (*client(), "--binary-mode", database_name))
    if failure:
        raise BackupError(f"the table {table} could not be restored: {failure}")


def section(dump: bytes | mmap.mmap, table: str) -> tuple[slice, ...]:
    """Return the byte ranges of a dump that recreate one table or view.

    These are the dump's header, the table's own sections and the dump's footer. Raises BackupError if the dump has no
    such table.
    """
    headings = [(match.start(), match[1]) for match in _SECTION.finditer(dump)]
    names = [name.replace(b"``", b"`").decode("utf-8", "replace") if name else None for _, name in headings]
    if table not in names:
        available = list(dict.fromkeys(filter(None, names)))
        raise BackupError(f"the restore point has no table {table}; it has {', '.join(available[:40])}")
    tail = dump.rfind(b"\n/*!40103 SET TIME_ZONE=")
    end = tail if tail > headings[-1][0] else len(dump)
    ends = [*(start for start, _ in headings[1:]), end]
    table_sections = [slice(start, stop) for (start, _), name, stop in zip(headings, names, ends, strict=True) if name == table]
    return slice(0, headings[0][0]), *table_sections, slice(tail if tail > 0 else len(dump), len(dump))
