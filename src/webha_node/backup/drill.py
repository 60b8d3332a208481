"""The restore drill, which proves that the newest restore point can be restored.

The restore point is restored into a scratch database and directory and compared with its own metadata.
"""

import os
import shutil
import time
from collections.abc import Iterable
from pathlib import Path

from webha_node import sql
from webha_node.backup import record, repository, restoring, scratch, watch
from webha_node.backup.gather import PLACE, STAGE
from webha_node.backup.record import Record
from webha_node.backup.repository import BackupError
from webha_node.backup.scratch import Scratch
from webha_node.backup.watch import Values
from webha_node.commands import run

DRILL = PLACE / "drill"
SMALL = 4 << 30  # a smaller repository is verified in full
WRITE_SET = (1 << 31) - 1  # Galera's own limit, used if the local MariaDB does not report one
QUARTERS = 4  # a larger repository is verified one subset per week, so all of it within a month
# For each application: a table, and a query for the files that its rows refer to, as paths below the docroot. The query
# runs only if the table exists.
NAMED = {
    "drupal": (
        "file_managed",
        "SELECT CONCAT(IF(uri LIKE 'public://%', 'sites/default/files/', 'sites/default/private/'), SUBSTRING_INDEX(uri, '://', -1)) "
        "FROM file_managed WHERE uri LIKE 'public://%' OR uri LIKE 'private://%'",
    ),
    "wordpress": (
        "wp_postmeta",
        "SELECT CONCAT('.webha-site/uploads/', meta_value) FROM wp_postmeta WHERE meta_key='_wp_attached_file'",
    ),
}
_SHOWN = 5


def attend(values: Values) -> None:
    """Run the drill on one node of the cluster, unless another node has just run it.

    Raises BackupError if the drill fails.
    """
    watch.run_on_one_node(values, ("drill",), lambda: drill(values), serves=False)


def drill(values: Values) -> None:
    """Test the newest restore point on this node and record the outcome on the volume.

    The caller must hold the backup lock. Raises BackupError if the drill fails.
    """
    started_at, details = time.time(), {"node": values.name}
    try:
        repository.unlocked()
        point = restoring.chosen(repository.points(values.cluster), "latest")
        details |= {"point": point.id, "when": point.time}
        quarter = f"{int(time.time() // 604800) % QUARTERS + 1}/{QUARTERS}"
        repository.checked("100%" if repository.stored() < SMALL else quarter)
        folder = repository.brought(point.id, STAGE, DRILL, 2.0)  # twice the size: the dump is loaded on the same disk
        backup_record = record.read(folder)
        problems = [*_of_files(folder, backup_record), *_of_the_database(folder, backup_record, values.gathering.root)]
        failure = "; ".join(problems)
    except (BackupError, OSError, ValueError) as error:
        failure = str(error)
    finally:
        shutil.rmtree(DRILL, ignore_errors=True)
    outcome = {**details, "at": time.time(), "seconds": round(time.time() - started_at, 1), "why": failure}
    record.remember(values.folder, drill=outcome)
    if failure:
        raise BackupError(failure)
    print(
        f"the restore point {details['point']} works: {backup_record.files} files, {sum(backup_record.rows.values())} rows in {len(backup_record.rows)} tables, {outcome['seconds']} s"
    )


def _of_files(folder: Path, backup_record: Record) -> Iterable[str]:
    """Yield messages about restored files that do not match the recorded checksums or file count."""
    result = run("sh", "-c", f"cd {folder / record.FILES} && sha256sum --quiet -c ../{record.SUMS}", seconds=7200)
    if result.returncode != 0:
        output_lines = (result.stdout + result.stderr).strip().splitlines()
        yield f"{len(output_lines)} files differ from the original: {'; '.join(output_lines[:_SHOWN])}"
    listed_count = sum(1 for _ in (folder / record.SUMS).open("rb"))
    if listed_count != backup_record.files:
        yield f"the restore point lists {listed_count} files, but should have {backup_record.files}"


def _of_the_database(folder: Path, backup_record: Record, root: Path) -> Iterable[str]:
    limit = sql.ask("SELECT @@wsrep_max_ws_size").stdout.strip()
    max_write_set_bytes = int(limit) if limit.isdigit() else WRITE_SET
    with scratch.mariadbd(DRILL, backup_record.database, backup_record.charset, backup_record.collation, max_write_set_bytes) as server:
        server.load(folder / record.DUMP)
        tables = server.ask(
            "SELECT table_name FROM information_schema.tables WHERE table_schema=DATABASE() AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')"
        ).splitlines()
        rows = {table: int(server.ask(f"SELECT COUNT(*) FROM {sql.quoted(table)}")) for table in tables}
        mismatches = [
            f"{table}: {rows.get(table)} of {backup_record.rows.get(table)} rows"
            for table in sorted({*rows, *backup_record.rows})
            if rows.get(table) != backup_record.rows.get(table)
        ]
        if mismatches:
            yield f"tables differ from the original: {'; '.join(mismatches[:_SHOWN])}"
        for table in tables:
            check_lines = server.ask(f"CHECK TABLE {sql.quoted(table)}").strip().splitlines()
            if not check_lines or not check_lines[-1].endswith("\tOK"):
                yield f"CHECK TABLE {table}: {check_lines[-1] if check_lines else 'nothing was said'}"
        yield from _unnamed(server, folder / record.FILES, tables, backup_record, root)


def _unnamed(server: Scratch, files: Path, tables: list[str], backup_record: Record, root: Path) -> Iterable[str]:
    """Yield a message if the restore point lacks files that its database refers to and the site has."""
    table, statement = NAMED.get(backup_record.app, ("", ""))
    if table not in tables:
        return
    names = [name for name in server.ask(statement).splitlines() if name and ".." not in name]
    missing = [name for name in names if not os.path.lexists(files / name)]
    lost = [name for name in missing if os.path.lexists(root / name)]
    if lost:
        yield f"{len(lost)} files that the database refers to are on the site, but not in the restore point: {', '.join(lost[:_SHOWN])}"
