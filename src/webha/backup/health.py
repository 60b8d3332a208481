"""The health of the restore points, as the status reports it (pure functions)."""

from collections.abc import Iterator, Mapping
from shlex import quote

from webha.backup.decisions import USABLE_TARGET_STATES
from webha.backup.manifest import LOGS_SERVICE
from webha.backup.state import BackupState
from webha.ground.problem import DEPLOY_HINT, Problem, assign_node, build_problem, build_unknown
from webha_node.backup.repository import MAX_CLOCK_SKEW_SECONDS
from webha_node.backup.staging import BACKUP_WORK_DIR
from webha_node.monitor import backup_problems, conditions
from webha_node.system.hints import TaskHint
from webha_node.system.progress import format_duration

MAX_MISSED_BINLOG_BACKUPS = 4  # binary log backups that may be missed before it is reported
_FIRST_DRILL_SECONDS = 3600  # a cluster that has just been deployed needs no reminder
_HOUR_SECONDS, _MINUTE_SECONDS = 3600.0, 60.0
_BACKUP, _DRILL = TaskHint("backup"), TaskHint("drill")


def find_backup_problems(
    states: Mapping[str, BackupState | None],
    target: str,
    now: float,
    max_age_hours: float,
    binlog_interval_minutes: int = 0,
) -> list[Problem]:
    """Return each backup problem, with advice on how to fix it.

    ``max_age_hours`` is the allowed age of the latest restore point. ``binlog_interval_minutes`` is the interval
    between binary log backups, or 0 if they are off.
    """
    problems = []
    for name, state in states.items():
        if state is None:
            problems.append(build_unknown(f"the volume or {target} did not answer in time").found_on(name))
        else:
            problems += assign_node(name, [*_find_target_problems(state, target), *_find_missing_space(state)])
    known = [state for state in states.values() if state is not None]
    if known:
        schedule_age = now - min((state.scheduled_at for state in known if state.installed), default=0)
        problems += _find_record_problems(known[0], now, max_age_hours * _HOUR_SECONDS, schedule_age)
        problems += _find_future_dates(known[0], now)
        for name, state in states.items():
            first_due = state.logs_scheduled_at + 2 * binlog_interval_minutes * _MINUTE_SECONDS if state else 0
            if name not in known[0].logs and now < first_due:
                continue
            problems += assign_node(name, _find_binlog_problems(known[0], name, now, binlog_interval_minutes))
    return problems


def _find_target_problems(state: BackupState, target: str) -> Iterator[Problem]:
    show_disk = f"df -h {quote(target)}"
    if state.target not in USABLE_TARGET_STATES:
        advice = f"is the disk or the share mounted? A new one: {_BACKUP}"
        yield build_problem("backup-target", f"{target} has no backup repository", show_disk, advice)
    elif not state.writable:
        yield build_problem("backup-target", f"{target} cannot be written", f"findmnt -T {quote(target)}", "")
    if state.full is not None and state.full >= conditions.TARGET_FULL_PERCENT:
        advice = "make room, or keep fewer points (backup_keep)"
        yield build_problem("backup-target", f"{target} is {state.full} % full", show_disk, advice)
    if not state.installed or state.is_timer_stopped:
        yield build_problem("backup-timer", "no timer makes restore points", DEPLOY_HINT)


def _find_missing_space(state: BackupState) -> Iterator[Problem]:
    if state.last is None or state.usable_bytes is None:
        return
    needed = conditions.compute_restore_bytes(vars(state.last), is_staged=state.is_staged)
    if needed and needed > state.usable_bytes:
        text = f"a restore would not fit, because it needs {needed / 1e6:.0f} MB in {BACKUP_WORK_DIR}, plus a reserve"
        advice = f"free {(needed - state.usable_bytes) / 1e6:.0f} MB more, or enlarge the disk (docs/large-sites.md)"
        yield build_problem("restore-space", text, f"df -h {BACKUP_WORK_DIR}", advice)


def _find_record_problems(state: BackupState, now: float, max_age: float, schedule_age: float) -> Iterator[Problem]:
    """Yield the problems on which the nodes alert, or else a note about a first backup or drill that is not due yet."""
    alerts = list(backup_problems.find_problems(state.to_json() | {"schedule_age": schedule_age}, max_age, now))
    advice = dict.fromkeys(("backup-failed", "backup-inconsistent", "drill-failed"), "")
    advice["backup-none"] = f"run {_BACKUP}, then {_DRILL}"
    advice["backup-unverified"] = f"when the volume is healthy, run {_BACKUP}"
    advice["prune-failed"] = f"fix the cause, or set backup_append_only if it is intended, then run {_BACKUP}"
    for alert in alerts:
        command = _DRILL if alert.code.startswith("drill") else _BACKUP
        problem = build_problem(alert.code, alert.text, command, advice.get(alert.code))
        failure = {"backup-failed": state.failed, "drill-failed": state.drill}.get(alert.code)
        yield problem.found_on(failure.node) if failure else problem
    codes = {alert.code for alert in alerts}
    if state.last is None and not codes & {"backup-none", "backup-failed"}:
        yield build_problem("backup-pending", "no restore point was made since the restore", _BACKUP)
    if state.last and state.drill is None and "drill-old" not in codes and schedule_age > _FIRST_DRILL_SECONDS:
        yield build_problem("backup-pending", "no restore point was ever tested", _DRILL)


def _find_future_dates(state: BackupState, now: float) -> Iterator[Problem]:
    last, drill, question = state.last, state.drill, "is that node's clock right?"
    if last and last.when > now + MAX_CLOCK_SKEW_SECONDS:
        text = f"the last restore point is dated {format_duration(last.when - now)} in the future"
        yield build_problem("clock-skew", text, "timedatectl", question).found_on(last.node)
    if drill and not drill.why and drill.at > now + MAX_CLOCK_SKEW_SECONDS:
        text = f"the last drill is dated {format_duration(drill.at - now)} in the future"
        yield build_problem("clock-skew", text, _DRILL, f"{question} Run {_DRILL}").found_on(drill.node)


def _find_binlog_problems(state: BackupState, node: str, now: float, interval_minutes: int) -> Iterator[Problem]:
    if not interval_minutes or state.last is None:
        return
    saved, command = state.logs.get(node), f"journalctl -u {LOGS_SERVICE}"
    schedule = f"but should be every {interval_minutes} minutes"
    if saved is None or not saved.at:
        reason = f": {saved.why}" if saved else ""
        text = f"its binary logs were never saved, {schedule} (galera_binlog){reason}"
        yield build_problem("binlog-old", text, command, "")
    elif saved.why:
        yield build_problem("binlog-old", f"its binary logs could not be saved: {saved.why}", command, "")
    elif now - saved.at > MAX_MISSED_BINLOG_BACKUPS * interval_minutes * _MINUTE_SECONDS:
        text = f"its binary logs were last saved {format_duration(now - saved.at)} ago, {schedule}"
        yield build_problem("binlog-old", text, command, f"{command} there")


def list_activities(states: Mapping[str, BackupState | None]) -> list[str]:
    return [f"{name} is {state.activity}" for name, state in states.items() if state and state.activity]


def describe_last_backup(states: Mapping[str, BackupState | None], now: float) -> str:
    """Summarise the latest restore point and drill in one line, or return "" if there is no backup."""
    state = next((candidate for candidate in states.values() if candidate is not None), None)
    if state is None or state.last is None:
        return ""
    last, drill = state.last, state.drill
    drill_note = f", drill {format_duration(now - drill.at)} ago" if drill and not drill.why else ""
    return (
        f"last point {last.point}, {format_duration(now - last.when)} ago ({last.files} files, {last.rows} rows, "
        f"{last.size / 1e6:.0f} MB, {last.seconds:.0f} s){drill_note}"
    )
