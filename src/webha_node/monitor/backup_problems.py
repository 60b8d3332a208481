"""The problems that a site's record of its restore points shows, for the alerts and the status."""

from collections.abc import Iterator, Mapping
from typing import Any

from webha_node.monitor.state import Problem, create_problem
from webha_node.system.hints import TaskHint
from webha_node.system.progress import format_duration

DAY_SECONDS = 86400.0
MAX_DRILL_AGE_SECONDS = 8 * DAY_SECONDS  # Drills run weekly; one more day is allowed.
CODES = (
    "backup-failed",
    "backup-none",
    "backup-old",
    "backup-inconsistent",
    "backup-unverified",
    "prune-failed",
    "drill-failed",
    "drill-old",
    "restore-space",
)


def compute_record_age(backup_record: object, entry_name: str, time_field: str, now: float) -> float | None:
    """Return the seconds since an entry of the backup record, or None if it is missing or is a failed drill."""
    entry = backup_record.get(entry_name) if isinstance(backup_record, dict) else None
    if not isinstance(entry, dict) or (entry.get("why") and entry_name == "drill"):
        return None
    timestamp = entry.get(time_field)
    return round(max(0.0, now - timestamp), 1) if isinstance(timestamp, (int, float)) else None


def find_problems(record: Mapping[str, Any], max_age: float, now: float) -> Iterator[Problem]:
    """Yield the problems of a record, as :func:`webha_node.monitor.watch.checks.read_backup_record` returns it."""
    for code, message, task in (*_check_backups(record, max_age, now), *_check_restores(record, now)):
        yield create_problem(code, message, TaskHint(task).line)


def _compute_waiting_time(record: Mapping[str, Any], now: float) -> float:
    """Return for how long backups to the current target have been scheduled."""
    age = float(record.get("schedule_age", 0))
    return min(age, now - float(record["moved_at"])) if record.get("moved_at") else age


def _check_backups(record: Mapping[str, Any], max_age: float, now: float) -> Iterator[tuple[str, str, str]]:
    failed, last = record.get("failed"), record.get("last")
    if isinstance(failed, Mapping):
        yield "backup-failed", f"the last backup failed: {failed.get('why')}", "backup"
    if not isinstance(last, Mapping):
        has_former_point = now - float(record.get("restored_at") or 0) < max_age  # the one that it was restored from
        if ("begun" in record or record.get("schedule_age") is not None) and not failed and not has_former_point:
            yield "backup-none", "no restore point was made yet", "backup"
        return
    if (age := compute_record_age(record, "last", "when", now) or 0) > max_age:
        limit = f"backup_max_age is {max_age / 3600:g} hours"
        yield "backup-old", f"the last restore point is {format_duration(age)} old ({limit})", "backup"
    if last.get("why"):
        text = f"the last restore point's database and files are from different moments: {last['why']}"
        yield "backup-inconsistent", text, "backup"
    if last.get("doubt"):
        yield "backup-unverified", f"the last restore point is unverified ({last['doubt']})", "status"
    if last.get("prune_error"):
        yield "prune-failed", f"old restore points could not be removed: {last['prune_error']}", "status"


def _check_restores(record: Mapping[str, Any], now: float) -> Iterator[tuple[str, str, str]]:
    drill = record.get("drill")
    if isinstance(drill, Mapping) and drill.get("why"):
        yield "drill-failed", f"the last drill failed: {drill['why']}", "drill"
    elif (age := compute_record_age(record, "drill", "at", now) or 0) > MAX_DRILL_AGE_SECONDS:
        yield "drill-old", f"the last drill was {format_duration(age)} ago", "drill"
    elif drill is None and record.get("last") and _compute_waiting_time(record, now) > MAX_DRILL_AGE_SECONDS:
        yield "drill-old", "no restore point was ever tested", "drill"
    if record.get("missing_bytes"):
        yield "restore-space", f"a restore would not fit: {record['missing_bytes'] / 1e6:.0f} MB are missing", "status"
