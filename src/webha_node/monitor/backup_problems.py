"""The problems that a site's record of its restore points shows (pure functions)."""

from collections.abc import Iterator, Mapping
from typing import Any

from webha_node.monitor.state import Measurements, Problem, create_problem
from webha_node.system.hints import TaskHint

DAY_SECONDS = 86400.0
MAX_DRILL_AGE_SECONDS = 8 * DAY_SECONDS  # Drills run weekly; one more day is allowed.
CODES = (
    "backup-failed",
    "backup-none",
    "backup-old",
    "backup-inconsistent",
    "backup-unverified",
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


def find_problems(record: Mapping[str, Any], ages: Measurements, max_age: float) -> Iterator[Problem]:
    """Yield the problems of a record, as :func:`webha_node.monitor.watch.checks.read_backup_record` returns it."""
    for code, message, task in (*_check_backups(record, ages, max_age), *_check_restores(record, ages)):
        yield create_problem(code, message, TaskHint(task).line)


def _check_backups(record: Mapping[str, Any], ages: Measurements, max_age: float) -> Iterator[tuple[str, str, str]]:
    failed, last = record.get("failed"), record.get("last")
    if isinstance(failed, Mapping):
        yield "backup-failed", f"the last backup failed: {failed.get('why')}", "backup"
    is_overdue = record.get("schedule_age", max_age) >= max_age
    if "begun" in record and not record.keys() & {"last", "failed"} and is_overdue:
        yield "backup-none", "no restore point was made yet", "backup"
    if ages.restore_point_age is not None and ages.restore_point_age > max_age:
        yield "backup-old", f"the last restore point is {ages.restore_point_age / 3600:.0f} hours old", "backup"
    if isinstance(last, Mapping) and last.get("why"):
        yield "backup-inconsistent", "the last restore point's database and files are from different moments", "backup"
    if isinstance(last, Mapping) and last.get("doubt"):
        yield "backup-unverified", f"the last restore point is unverified ({last['doubt']})", "status"


def _check_restores(record: Mapping[str, Any], ages: Measurements) -> Iterator[tuple[str, str, str]]:
    drill = record.get("drill")
    if isinstance(drill, Mapping) and drill.get("why"):
        yield "drill-failed", f"the last restore point could not be restored on trial: {drill['why']}", "drill"
    elif ages.drill_age is not None and ages.drill_age > MAX_DRILL_AGE_SECONDS:
        yield "drill-old", f"no restore point was tried for {ages.drill_age / DAY_SECONDS:.0f} days", "drill"
    elif drill is None and "last" in record and record.get("schedule_age", 0) > MAX_DRILL_AGE_SECONDS:
        yield "drill-old", "no restore point was ever tested", "drill"
    if record.get("missing_bytes"):
        yield "restore-space", f"a restore would not fit: {record['missing_bytes'] / 1e6:.0f} MB are missing", "status"
