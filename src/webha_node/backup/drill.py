"""The restore drill, which proves that the newest restore point can be restored.

The restore point is restored into a scratch database and directory and compared with its own metadata.
"""

import os
import time
from collections.abc import Iterable
from pathlib import Path

from webha_node.backup import coordinator, extraction, locks, record, repository, scratch_database, selection
from webha_node.backup.empty_uploads import EmptyUploadGuard, describe_uploads, is_verified
from webha_node.backup.staging import BACKUP_WORK_DIR, remove_abandoned_scratch, use_scratch_dir
from webha_node.site.apps import APPS
from webha_node.site.transfer.table_prefix import find_prefixes
from webha_node.system import sql
from webha_node.system.commands import run
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.hints import TaskHint
from webha_node.trees.paths import read_status, walk_files

DRILL_DIR = BACKUP_WORK_DIR / "drill"
MAX_FULL_CHECK_BYTES = 4 << 30  # a smaller repository is verified in full
DEFAULT_MAX_WRITE_SET_BYTES = (1 << 31) - 1  # Galera's own limit, used if the local MariaDB does not report one
CHECK_SUBSET_COUNT = 4  # a larger repository is verified one subset per week, so all of it within a month
# For each application: a pattern for table names, and a query for the files that such a table's rows refer to, as
# paths below the docroot.
REFERENCED_FILES_QUERIES = {
    "drupal": (
        "file_managed",
        (
            "SELECT CONCAT(IF(uri LIKE 'public://%', 'sites/default/files/', 'sites/default/private/'), "
            "SUBSTRING_INDEX(uri, '://', -1)) FROM file_managed WHERE uri LIKE 'public://%' OR uri LIKE 'private://%'"
        ),
    ),
    "wordpress": (
        "{prefix}postmeta",
        "SELECT CONCAT('.webha-site/uploads/', meta_value) FROM `{table}` WHERE meta_key='_wp_attached_file'",
    ),
}
_MAX_ITEMS_SHOWN = 5


def run_scheduled_drill(values: coordinator.Values) -> None:
    """Run the drill on one node of the cluster, unless another node has just run it.

    Raises BackupError if the drill fails.
    """
    coordinator.run_on_one_node(values, ("drill",), lambda: run_restore_drill(values), lock=locks.DRILL)


def run_restore_drill(values: coordinator.Values) -> None:
    """Test the newest restore point on this node and record the outcome on the volume.

    The caller must hold the drill's lock. Raises BackupError if the drill fails.
    """
    started_at, details = time.time(), {"node": values.name}
    try:
        point = selection.select_restore_point(repository.list_restore_points(values.cluster, values.tag), "latest")
        details |= {"point": point.id, "when": point.time}
        quarter = f"{int(time.time() // 604800) % CHECK_SUBSET_COUNT + 1}/{CHECK_SUBSET_COUNT}"
        if not values.site.further_name:  # all sites share the repository
            repository.check_integrity("100%" if repository.get_stored_bytes() < MAX_FULL_CHECK_BYTES else quarter)
        remove_abandoned_scratch()
        with use_scratch_dir(DRILL_DIR):
            folder = extraction.extract_snapshot(point.id, values.stage, DRILL_DIR)
            backup_record = record.read_record(folder)
            problems = list(_find_file_problems(folder, backup_record))
            problems += _check_empty_uploads(folder / record.FILES_DIR_NAME, backup_record, values.staging_area.root)
            for path, _ in walk_files(files := folder / record.FILES_DIR_NAME):  # from here on, only the names matter
                os.truncate(f"{files}/{path}", 0)
            problems += _find_database_problems(folder, backup_record, values.staging_area.root)
        failure, is_refusal = "; ".join(problems), False
    except (repository.BackupError, NoSpaceError, OSError, ValueError) as error:
        failure, is_refusal = str(error), isinstance(error, NoSpaceError)
    outcome = {**details, "at": time.time(), "seconds": round(time.time() - started_at, 1), "why": failure}
    locks.update_backup_state(Path(values.root), drill=outcome)
    if failure:
        raise (repository.BackupRefusedError if is_refusal else repository.BackupError)(failure)
    print(
        f"the restore point {details['point']} works: {backup_record.files} files, "
        f"{sum(backup_record.rows.values())} rows in {len(backup_record.rows)} tables, {outcome['seconds']} s"
    )


def _find_file_problems(folder: Path, backup_record: record.BackupRecord) -> Iterable[str]:
    """Yield messages about restored files that do not match the recorded checksums or file count."""
    result = run(
        "sh",
        "-c",
        f"cd {folder / record.FILES_DIR_NAME} && sha256sum --quiet -c ../{record.CHECKSUMS_FILE_NAME}",
        seconds=None,
    )
    if result.returncode != 0:
        output_lines = (result.stdout + result.stderr).strip().splitlines()
        yield f"{len(output_lines)} files differ from the original: {'; '.join(output_lines[:_MAX_ITEMS_SHOWN])}"
    listed_count = sum(1 for _ in (folder / record.CHECKSUMS_FILE_NAME).open("rb"))
    if listed_count != backup_record.files:
        yield f"the restore point lists {listed_count} files, but should have {backup_record.files}"


def _check_empty_uploads(files: Path, backup_record: record.BackupRecord, root: Path) -> Iterable[str]:
    """Yield a message if an unverified point lacks the content that uploads had when it was made.

    A file that the site has written since then may really have been empty, so only a note is printed for it.
    """
    app = APPS.get(backup_record.app)
    if app is None or is_verified(backup_record):
        return
    guard, damaged = EmptyUploadGuard(root, app.shared), set()
    for path, saved in walk_files(files, folder=app.shared):
        live = read_status(root, path) if not saved.st_size and guard.keep_if_filled(path) else None
        if live and live.st_mtime < backup_record.when:
            damaged.add(path)
    if written_later := guard.kept - damaged:
        print(f"note: {describe_uploads(written_later)}. The site has written to them since the point was made")
    if damaged:
        yield f"{describe_uploads(damaged)}. Run {TaskHint('status')} to check the bricks, then {TaskHint('backup')}"


def _find_database_problems(folder: Path, backup_record: record.BackupRecord, root: Path) -> Iterable[str]:
    limit = sql.run_query("SELECT @@wsrep_max_ws_size").stdout.strip()
    max_write_set_bytes = int(limit) if limit.isdigit() else DEFAULT_MAX_WRITE_SET_BYTES
    scratch_database.require_space(folder, backup_record.table_bytes or (folder / record.DUMP_FILE_NAME).stat().st_size)
    with scratch_database.run_scratch_server(
        DRILL_DIR, backup_record.database, backup_record.charset, backup_record.collation, max_write_set_bytes
    ) as server:
        server.load_dump(folder / record.DUMP_FILE_NAME)
        listing = server.run_query(
            "SELECT HEX(table_name) FROM information_schema.tables WHERE table_schema=DATABASE() "
            "AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')"
        )
        tables = [name for (name,) in sql.decode_hex_rows(listing)]
        rows = {table: int(server.run_query(f"SELECT COUNT(*) FROM {sql.quote_identifier(table)}")) for table in tables}
        mismatches = [
            f"{table}: {rows.get(table)} of {backup_record.rows.get(table)} rows"
            for table in sorted({*rows, *backup_record.rows})
            if rows.get(table) != backup_record.rows.get(table)
        ]
        if mismatches:
            yield f"tables differ from the original: {'; '.join(mismatches[:_MAX_ITEMS_SHOWN])}"
        for table in tables:
            check_lines = server.run_query(f"CHECK TABLE {sql.quote_identifier(table)}").strip().splitlines()
            if not check_lines or not check_lines[-1].endswith("\tOK"):
                yield f"CHECK TABLE {table}: {check_lines[-1] if check_lines else 'no output'}"
        yield from _find_missing_file_problems(server, folder / record.FILES_DIR_NAME, tables, backup_record, root)


def _find_missing_file_problems(
    server: scratch_database.ScratchDatabase,
    files: Path,
    tables: list[str],
    backup_record: record.BackupRecord,
    root: Path,
) -> Iterable[str]:
    """Yield a message if the restore point lacks files that its database refers to and the site has."""
    app = APPS.get(backup_record.app)
    pattern, statement = REFERENCED_FILES_QUERIES.get(app.family if app else "", ("", ""))
    candidates = {pattern.format(prefix=prefix) for prefix in ("", *find_prefixes(tables))}
    outputs = [server.run_query(statement.format(table=table)) for table in tables if table in candidates]
    names = [name for output in outputs for name in output.splitlines() if name and ".." not in name]
    missing = [name for name in names if not os.path.lexists(files / name)]
    lost = [name for name in missing if os.path.lexists(root / name)]
    if lost:
        yield (
            f"{len(lost)} files that the database refers to are on the site, but not in the restore point: "
            f"{', '.join(lost[:_MAX_ITEMS_SHOWN])}"
        )
