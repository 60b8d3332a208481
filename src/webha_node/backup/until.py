"""Point-in-time recovery: rolling a restore point's database forward to a given second.

The dump is loaded into a scratch mariadbd, the binary logs are replayed, and the result is dumped again. None of this
touches the site, so logs that cannot be replayed are rejected before anything changes.
"""

import time
from pathlib import Path

from webha_node.backup import binlog, record, repository, scratch, transactions
from webha_node.backup.binlog import LOGS
from webha_node.backup.record import Record
from webha_node.backup.repository import BackupError, Point
from webha_node.backup.transactions import Printed

_DUMPS, _LOGS = 4.0, 3.0  # copies on disk at once: loaded, decoded, dumped again
_FORMS = ("%Y-%m-%d %H:%M:%S", "%Y-%m-%d %H:%M")


class UnreachedError(BackupError):
    """A gap in the saved binary logs between the restore point and the requested time."""


def second(text: str) -> float:
    """Parse a local date and time into seconds since the epoch. Raises BackupError if it is invalid."""
    for time_format in _FORMS:
        try:
            return time.mktime(time.strptime(text, time_format))
        except (ValueError, OverflowError):
            continue
    raise BackupError(f"until is {text!r}, but must be a time by the nodes' clocks, such as 2026-11-25 12:00:00")


def reached(point: Point, backup_record: Record, until: float, folder: Path) -> list[Path]:
    """Extract the binary logs from the restore point up to ``until`` into ``folder`` and return them.

    Raises MissingBinlogsError if the saved logs do not cover that period.
    """
    if not backup_record.log:
        raise UnreachedError(
            f"the restore point {point.id} was made without binary logs (galera_binlog), so 'until' cannot be used with it"
        )
    snapshots = binlog.saved_logs(point.cluster, backup_record.node)
    covering = [snapshot for snapshot in snapshots if snapshot.when >= until]
    if not covering:
        coverage = f"they reach {repository.local(snapshots[-1].when)}" if snapshots else "there are none"
        raise UnreachedError(f"the saved binary logs of {backup_record.node} do not reach {repository.local(until)}: {coverage}")
    for snapshot in (covering[-1], covering[0]):  # the newest has the most data; the oldest may have logs that were purged since
        logs = sorted(repository.brought(snapshot.id, LOGS, folder, _LOGS).iterdir())
        needed_logs = [log for log in logs if log.name >= backup_record.log]
        if needed_logs and needed_logs[0].name == backup_record.log and record.same(needed_logs[0], backup_record.head):
            return needed_logs
    raise UnreachedError(
        f"{backup_record.node}'s binary logs no longer reach back to the restore point {point.id}: the node took a full copy of the database since, or galera_binlog_days have passed"
    )


def advanced(backup_record: Record, folder: Path, logs: list[Path], until: float) -> int:
    """Replay ``logs`` onto the dump in ``folder`` and return the number of transactions replayed.

    Afterwards the dump holds the database as it was at the start of the second ``until``. Raises BackupError if the
    logs cannot be replayed.
    """
    dump, replay_file = folder / record.DUMP, folder / "replay.sql"
    repository.room_for(folder, dump.stat().st_size * _DUMPS)
    command = (
        # By default mariadb-binlog stops at a GTID that is lower than an earlier one, but a session may choose its own
        # GTID (gtid_seq_no).
        *("mariadb-binlog", "--no-defaults", "--skip-annotate-row-events", "--skip-gtid-strict-mode"),
        *(f"--start-position={backup_record.position}", f"--stop-datetime={_utc(until)}"),
    )
    log_paths = [str(log) for log in logs]
    unfiltered = _printed((*command, "--base64-output=decode-rows", *log_paths), replay_file)
    filtered = _printed((*command, f"--database={backup_record.database}", *log_paths), replay_file)
    if skipped := transactions.passed_over(unfiltered, filtered, backup_record.database):
        raise BackupError(
            f"{backup_record.database} was changed by {' '.join(skipped[0].split())[:200]!r} from a session in another database, which cannot be replayed: "
            "choose a restore point made after it"
        )
    with scratch.mariadbd(folder, backup_record.database, backup_record.charset, backup_record.collation) as server:
        server.load(dump)
        server.load(replay_file)
        server.dump(dump)
    return unfiltered.transactions


def _printed(command: tuple[str, ...], path: Path) -> Printed:
    scratch.print_into(path, "cannot read the binary logs", "env", "TZ=UTC", *command)
    with path.open("rb") as lines:
        return transactions.read(lines)


def _utc(timestamp: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(timestamp))
