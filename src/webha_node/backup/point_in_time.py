"""Point-in-time recovery: rolling a restore point's database forward to a given second.

The dump is loaded into a scratch mariadbd, the binary logs are replayed, and the result is dumped again. None of this
touches the site, so logs that cannot be replayed are rejected before anything changes.
"""

import time
from pathlib import Path

from webha_node.backup import binlog, extraction, record, repository, scratch_database, transactions

_BINLOG_SPACE_FACTOR = 3.0  # copies on disk at once: extracted, decoded, replayed
_TIME_FORMATS = ("%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M")


class MissingBinlogsError(repository.BackupRefusedError):
    """A gap in the saved binary logs between the restore point and the requested time."""


def parse_timestamp(text: str) -> float:
    """Parse a local date and time into seconds since the epoch. Raises BackupError if it is invalid."""
    for time_format in _TIME_FORMATS:
        try:
            return time.mktime(time.strptime(text, time_format))
        except (ValueError, OverflowError):
            continue
    raise repository.BackupRefusedError(
        f"the option until is {text!r}, but must be a time by the nodes' clocks, such as 2026-11-25 12:00:00"
    )


def fetch_binlogs(
    point: repository.RestorePoint, backup_record: record.BackupRecord, until: float, folder: Path
) -> list[Path]:
    """Extract the binary logs from the restore point up to ``until`` into ``folder`` and return them.

    Raises MissingBinlogsError if the saved logs do not cover that period.
    """
    if not backup_record.log:
        raise MissingBinlogsError(
            f"the restore point {point.id} was made without binary logs (galera_binlog), "
            "so 'until' cannot be used with it"
        )
    snapshots = binlog.list_binlog_snapshots(point.cluster, backup_record.node, point.instance)
    covering = [snapshot for snapshot in snapshots if snapshot.timestamp >= until]
    if not covering:
        coverage = (
            f"they reach {repository.format_local_time(snapshots[-1].timestamp)}" if snapshots else "there are none"
        )
        raise MissingBinlogsError(
            f"the saved binary logs of {backup_record.node} do not reach {repository.format_local_time(until)}: "
            f"{coverage}"
        )
    # The newest has the most data; the oldest may have logs that were purged since
    for snapshot in (covering[-1], covering[0]):
        log_dir = extraction.extract_snapshot(snapshot.id, binlog.BINLOG_STAGING_DIR, folder, _BINLOG_SPACE_FACTOR)
        if record.is_same_binlog(log_dir / backup_record.log, backup_record.head):
            return sorted(log for log in log_dir.iterdir() if log.name >= backup_record.log)
    raise MissingBinlogsError(
        f"{backup_record.node}'s binary logs no longer reach back to the restore point {point.id}: "
        "the node took a full copy of the database since, or galera_binlog_days have passed"
    )


def roll_dump_forward(backup_record: record.BackupRecord, folder: Path, logs: list[Path], until: float) -> int:
    """Replay ``logs`` onto the dump in ``folder`` and return the number of transactions replayed.

    Afterwards the dump holds the database as it was at the start of the second ``until``. Raises BackupError if the
    logs cannot be replayed.
    """
    dump, replay_file = folder / record.DUMP_FILE_NAME, folder / "replay.sql"
    scratch_database.require_space(folder, backup_record.table_bytes or dump.stat().st_size)
    stop_time = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(until))
    command = (
        # By default mariadb-binlog stops at a GTID that is lower than an earlier one, but a session may choose its own
        # GTID (gtid_seq_no).
        *("mariadb-binlog", "--no-defaults", "--skip-annotate-row-events", "--skip-gtid-strict-mode"),
        *(f"--start-position={backup_record.position}", f"--stop-datetime={stop_time}"),
    )
    log_paths = [str(log) for log in logs]
    unfiltered = _decode_binlogs((*command, "--base64-output=decode-rows", *log_paths), replay_file)
    filtered = _decode_binlogs((*command, f"--database={backup_record.database}", *log_paths), replay_file)
    if skipped := transactions.find_skipped_schema_changes(unfiltered, filtered, backup_record.database):
        raise repository.BackupError(
            f"{backup_record.database} was changed by {' '.join(skipped[0].split())[:200]!r} from a session in "
            "another database, which cannot be replayed: choose a restore point made after it"
        )
    with scratch_database.run_scratch_server(
        folder, backup_record.database, backup_record.charset, backup_record.collation
    ) as server:
        server.load_dump(dump)
        server.load_dump(replay_file, as_site=False)  # BINLOG statements need privileges
        server.write_dump(dump)
    replay_file.unlink()
    return unfiltered.transactions


def _decode_binlogs(command: tuple[str, ...], path: Path) -> transactions.BinlogSummary:
    scratch_database.write_command_output(
        path, "cannot read the binary logs (choose another restore point, or omit 'until')", "env", "TZ=UTC", *command
    )
    with path.open("rb") as lines:
        return transactions.summarize_binlog(lines)
