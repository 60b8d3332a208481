"""Restore of all or part of a restore point to the volume and the database.

This runs on the active node, which is where the site writes. The point is chosen, extracted and checked first. Only
then is the current state saved and replaced, so a refusal changes nothing.
"""

import math
import os
import shutil
from collections.abc import Callable
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from webha_node.backup import (
    extraction,
    file_restore,
    point_in_time,
    record,
    repository,
    selection,
    table_restore,
    undo,
)
from webha_node.backup.coordinator import Values, hold_backup_lock
from webha_node.backup.empty_uploads import EmptyUploadGuard, is_verified
from webha_node.backup.repository import BEFORE_RESTORE_TAG, BackupError, BackupRefusedError, RestorePoint
from webha_node.backup.staging import BACKUP_WORK_DIR, remove_abandoned_scratch, use_scratch_dir
from webha_node.gluster import healing
from webha_node.protocol import Restore
from webha_node.site import apps, components, layout, own_settings, ownership, replacement, web_server, writable
from webha_node.site.application import Application
from webha_node.site.program import create_writable_folders
from webha_node.site.release_lock import lock_releases
from webha_node.site.transfer import importer
from webha_node.sql import database, restoring
from webha_node.system.disk_space import require_free_space
from webha_node.system.files import sync_file_system
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.trees.copying import copy_to_volume
from webha_node.web import object_cache
from webha_node.web.account import find_account

RESTORE_DIR = BACKUP_WORK_DIR / "back"
_PART_DESCRIPTIONS = {
    "all": "the site",
    "database": "the database",
    "files": "the uploads",
    "settings": "a copy of a node's configuration",
}
# Machine configuration from a restore point; for reference only, never applied
RESTORED_SETTINGS_DIR = BACKUP_WORK_DIR / "settings"
NOTHING_REPLACED = "it did not exist before this restore, so nothing was replaced"


@dataclass(frozen=True)
class ExtractedPoint:
    """A restore point whose requested part is in ``folder`` on the local disk."""

    point: RestorePoint
    folder: Path
    backup_record: record.BackupRecord
    replay_note: str = ""

    @property
    def files(self) -> Path:
        return self.folder / record.FILES_DIR_NAME

    @property
    def dump(self) -> Path:
        return self.folder / record.DUMP_FILE_NAME

    @property
    def app(self) -> apps.App:
        return apps.APPS[self.backup_record.app]


def describe_selection(request: Restore) -> str:
    """Name what a request restores, such as "the table node"."""
    if request.path:
        return request.path
    return f"the table {request.table}" if request.table else _PART_DESCRIPTIONS[request.part]


def validate_request(request: Restore) -> None:
    """Raise BackupRefusedError if the request's options do not fit together."""
    if request.part not in _PART_DESCRIPTIONS:
        raise BackupRefusedError(
            f"the option part is {request.part!r}, but must be one of {', '.join(_PART_DESCRIPTIONS)}"
        )
    _parse_until(request.until)
    if request.until and (request.path or request.part in ("files", "settings")):
        raise BackupRefusedError(
            "the option until works for the database only: files can only be restored as they are in a restore point"
        )
    if (request.table and request.path) or (request.part == "settings" and (request.table or request.path)):
        raise BackupRefusedError("give only one of the options part, table and path, and run one restore for each")


def restore_from_repository(values: Values, request: Restore) -> None:
    """Restore all or part of a restore point, and print what was done. Raises BackupError if that fails.

    Pages answer with 503 meanwhile, unless the table or path did not exist. After a full restore the volume matches
    the restore point, except for the files that belong only to this cluster.
    """
    validate_request(request)
    root, subject = values.staging_area.root, describe_selection(request)
    # After Ctrl-C, a node finishes its restore while this one waits. The state to return to is still the one before.
    earlier = replacement.read_marker(root)
    earlier_point = earlier.saved_point if earlier and earlier.part == request.part else ""
    with hold_backup_lock(values), lock_releases(root):
        _require_complete_result(values, request)
        request = _locate_path(request, root)
        remove_abandoned_scratch()
        with use_scratch_dir(RESTORE_DIR):
            extracted = extract_point(values, request)
            ownership.adopt_files(extracted.files, extracted.backup_record.owner, root, extracted.app)
            notes = _choose_method(request, earlier_point)(values, request, extracted)
    point = extracted.point
    print(f"restored {subject} from the point {point.id} of {point.utc_time}{extracted.replay_note}")
    if extracted.backup_record.why:
        print(f"that point's database and files are from different moments: {extracted.backup_record.why}")
    for note in notes:
        print(note)


def require_selected_data(values: Values, request: Restore) -> None:
    """Raise BackupError if the request's table or path cannot be restored from its point."""
    root = values.staging_area.root
    request = _locate_path(request, root)
    with hold_backup_lock(values), use_scratch_dir(RESTORE_DIR):
        extracted = extract_point(values, request)
        if request.path:
            path = file_restore.normalize_docroot_path(request.path)
            file_restore.require_restorable_path(extracted.files / path, root / path)
        else:
            table_restore.extract_table(extracted.dump, request.table)


def _locate_path(request: Restore, root: Path) -> Restore:
    if request.path:
        with suppress(layout.LayoutError):  # without the code, the path is taken as it is
            app = importer.detect_current_app(root)
            return replace(request, path=file_restore.locate_on_volume(request.path, root, app))
    return request


def extract_point(values: Values, request: Restore) -> ExtractedPoint:
    """Choose the request's point, and extract what it needs into RESTORE_DIR. Raises BackupError."""
    candidates = _list_candidates(values, request.point)
    return _extract_first_usable_point(request, candidates, partial(_extract_point, values.stage, request))


def require_restore_point(values: Values, until: str = "") -> None:
    """Raise BackupError unless the site has a restore point, from before ``until`` if that is given."""
    selection.select_restore_point(_list_candidates(values, selection.LATEST), selection.LATEST, _parse_until(until))


def _parse_until(until: str) -> float:
    return point_in_time.parse_timestamp(until) if until else math.inf


def _list_candidates(values: Values, point_id: str) -> list[RestorePoint]:
    return selection.list_candidates(repository.list_all_restore_points(), values.site.name, values.cluster, point_id)


def _require_complete_result(values: Values, request: Restore) -> None:
    """Refuse a partial restore that would leave the site incomplete, or that a later repair would overwrite."""
    if request.part == "settings" or not any(request.selection.values()):
        return
    unfinished = replacement.read_marker(values.staging_area.root)
    if unfinished and (request.table or request.path or request.part != unfinished.part):
        raise BackupRefusedError(
            f"{unfinished.describe()}. While a node is down, restore with {OptionHint('part', 'all')}"
        )
    _, update_phase = values.staging_area.read_release_state()
    if update_phase == "updating" and (request.table or request.part == "database"):
        raise BackupRefusedError(
            "an update of the site was interrupted, and its rollback would overwrite the restored data. Restore the "
            f"whole site, or first run {TaskHint('rollback', site=values.site.name)}"
        )


def _extract_first_usable_point(
    request: Restore, candidates: list[RestorePoint], extract: Callable[[RestorePoint], ExtractedPoint]
) -> ExtractedPoint:
    """Extract the named or the latest point. With ``until``, that is the newest one that the logs reach back to."""
    first_error: point_in_time.MissingBinlogsError | None = None
    while True:
        point = selection.select_restore_point(candidates, request.point, _parse_until(request.until))
        try:
            return extract(point)
        except point_in_time.MissingBinlogsError as error:
            first_error = first_error or error
            candidates = [older for older in candidates if older.timestamp < point.timestamp and older.is_regular]
            if request.point != selection.LATEST or not candidates:
                raise first_error from error


def _extract_point(stage: Path, request: Restore, point: RestorePoint) -> ExtractedPoint:
    folder = extraction.extract_snapshot(point.id, stage, RESTORE_DIR, include=_list_paths_to_extract(request, stage))
    if not (folder / record.RECORD_FILE_NAME).is_file():
        raise BackupRefusedError(f"the restore point {point.id} was not made by pyinfra-webha")
    extracted = ExtractedPoint(point, folder, record.read_record(folder))
    if not request.until:
        return extracted
    until = _parse_until(request.until)
    logs = point_in_time.fetch_binlogs(point, extracted.backup_record, until, RESTORE_DIR / "logs")
    transaction_count = point_in_time.roll_dump_forward(extracted.backup_record, folder, logs, until)
    if importer.IMPORT_MARKER_TABLE in record.count_dump_rows(extracted.dump):
        raise BackupRefusedError(
            f"at {request.until}, a copy or an import was replacing the database: choose an earlier or a later time"
        )
    note = f", and {transaction_count} transactions after it, up to {repository.format_local_time(until)}"
    return replace(extracted, replay_note=note)


def _list_paths_to_extract(request: Restore, stage: Path) -> list[str]:
    """Return the paths in a restore point that the request needs; an empty list means all of them."""
    if request.path:
        part_path = f"{record.FILES_DIR_NAME}/{file_restore.normalize_docroot_path(request.path)}"
    elif request.table or request.part == "database":
        part_path = record.DUMP_FILE_NAME
    elif request.part == "files":
        part_path = record.FILES_DIR_NAME
    elif request.part == "settings":
        part_path = record.MACHINE_DIR_NAME
    else:
        return []
    return [str(stage / name) for name in (record.RECORD_FILE_NAME, part_path)]


def _choose_method(request: Restore, earlier_point: str) -> Callable[[Values, Restore, ExtractedPoint], list[str]]:
    """Return the function that puts the extracted data into place. It returns notes for the user."""
    if request.path:
        return _restore_path
    if request.table:
        return _restore_table
    if request.part == "settings":
        return _restore_machine_settings
    return partial(_restore_part, earlier_point=earlier_point)


def _save_if_requested(stack: ExitStack, values: Values, request: Restore, earlier_point: str = "") -> str:
    """Close the site until ``stack`` ends, and save it. Return the point that undoes this restore, or ""."""
    if not request.save_first:
        return ""
    try:
        point_id = stack.enter_context(undo.close_and_save(values, BEFORE_RESTORE_TAG))
    except BackupError as error:
        raise (BackupRefusedError if isinstance(error, BackupRefusedError) else BackupError)(
            f"nothing was restored, because the current state could not be saved first: {error}. To go on without "
            f"saving it, add {OptionHint('before', False)}"
        ) from error
    if point_id := earlier_point or point_id:
        print(f"{undo.SAVED_PREFIX}{point_id}", flush=True)
    return point_id


def _create_guard(root: Path, request: Restore, extracted: ExtractedPoint) -> EmptyUploadGuard | None:
    """Return the guard for the site's uploads, or None if the point's empty files can be trusted."""
    if request.empty_files or is_verified(extracted.backup_record):
        return None
    return EmptyUploadGuard(root, extracted.app.shared)


def _restore_path(values: Values, request: Restore, extracted: ExtractedPoint) -> list[str]:
    root, path = values.staging_area.root, file_restore.normalize_docroot_path(request.path)
    file_restore.require_restorable_path(extracted.files / path, root / path)
    notes = [] if os.path.lexists(root / path) else [NOTHING_REPLACED]
    if kept := ", ".join(file_restore.keep_managed_settings(extracted.files, root, extracted.app)):
        notes.append(
            f"{kept} was kept, because it has the current database password: {TaskHint('deploy')} writes that file"
        )
    settings = own_settings.read_shared_settings(root, extracted.app)
    is_folder = (extracted.files / path).is_dir()
    guard = _create_guard(root, request, extracted)
    with ExitStack() as stack:
        if NOTHING_REPLACED not in notes:
            _save_if_requested(stack, values, request)
        current = healing.find_readable_copy(values.staging_area.brick, root) if is_folder else root
        changes = file_restore.plan_path_restore(extracted.files, root, path, current, guard)
        copy_to_volume(changes, extracted.files, root)
    notes += guard.describe_kept() if guard else []
    return notes + _describe_changed_settings(settings, root, extracted.app)


def _restore_table(values: Values, request: Restore, extracted: ExtractedPoint) -> list[str]:
    table_dump = table_restore.extract_table(extracted.dump, request.table)
    extracted.dump.unlink()  # makes room for the backup of the current state
    existed = request.table in database.run_sql(f"SHOW TABLES FROM `{values.database}`").splitlines()
    if not existed:
        require_free_space({database.get_data_dir(): table_dump.stat().st_size}, f"the table {request.table}")
    with ExitStack() as stack:
        if existed:
            _save_if_requested(stack, values, request)
        stack.callback(object_cache.empty_cache, values.root)
        _load_dump(values, table_dump, is_partial=True)
    return [] if existed else [NOTHING_REPLACED]


def _load_dump(values: Values, dump: Path, *, is_partial: bool = False) -> None:
    """Load a dump and flush MariaDB's files. A commit does that only for InnoDB, but a table keeps its engine."""
    restoring.restore_database(values.database, dump, values.user, find_account(values.root), is_partial=is_partial)
    sync_file_system(database.get_data_dir())


def _restore_machine_settings(values: Values, _request: Restore, extracted: ExtractedPoint) -> list[str]:
    shutil.rmtree(RESTORED_SETTINGS_DIR, ignore_errors=True)
    shutil.copytree(extracted.folder / record.MACHINE_DIR_NAME, RESTORED_SETTINGS_DIR)
    sync_file_system(RESTORED_SETTINGS_DIR)
    return [f"the configuration of {extracted.backup_record.node} is in {RESTORED_SETTINGS_DIR} on {values.name}"]


def _restore_part(values: Values, request: Restore, extracted: ExtractedPoint, earlier_point: str) -> list[str]:
    """Replace the database, the uploads or the whole site, which is closed until that has succeeded."""
    root, app = values.staging_area.root, extracted.app
    options = {"point": extracted.point.id, **request.selection, "until": request.until, "confirm": values.cluster}
    flags = {"empty_files": True} if request.empty_files else {}
    command = TaskHint("restore", site=values.site.name, **options, **flags).line
    guard = _create_guard(root, request, extracted)
    had_site, settings = (root / app.shared).exists(), own_settings.read_shared_settings(root, app)
    with ExitStack() as stack:
        plan, brick = None, values.staging_area.brick
        if request.part == "all":
            file_restore.keep_managed_settings(extracted.files, root, app)
        if request.part != "database":
            uploads_of, count = app if request.part == "files" else None, extracted.backup_record.files
            plan = stack.enter_context(
                file_restore.plan_replacement(extracted.files, root, brick, uploads_of, count, guard=guard)
            )
        if request.part != "files":
            table_bytes = extracted.backup_record.table_bytes or extracted.dump.stat().st_size
            database.require_table_space(values.database, table_bytes, {Path(brick.brick): plan.growth if plan else 0})
        stack.callback(writable.delete_discarded_folders, root)
        saved_point = _save_if_requested(stack, values, request, earlier_point)
        if plan:
            plan.catch_up()
        marker = replacement.Replacement("restore", request.part, command, saved_point)
        stack.enter_context(replacement.close_site(root, marker))
        if plan:
            plan.apply()
        if request.part == "files":
            if lost := ", ".join(file_restore.restore_lost_settings(extracted.files, root, app)):
                print(
                    f"{lost} had been deleted, and came back too: run {TaskHint('deploy')} if the password has "
                    "changed since"
                )
            importer.forget_imports(root, "files", "private")
        else:
            _load_dump(values, extracted.dump)
        writable.remove_cache_folders(root, app)
        web_server.follow_current_release(root)  # or the former code could migrate the restored database
        with suppress(layout.LayoutError):  # the run reports this later, and the site must still open
            create_writable_folders(Application(values.site))
    notes = _describe_changed_settings(settings, root, app) if had_site else []
    return notes + (guard.describe_kept() if guard else [])


def _describe_changed_settings(former: dict[str, bytes], root: Path, app: apps.App) -> list[str]:
    names = components.list_differences(former, own_settings.read_shared_settings(root, app))
    return [f"your settings in {', '.join(names)} are as they were at that point: check their keys"] if names else []
