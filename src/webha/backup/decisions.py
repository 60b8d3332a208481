"""Decisions on creating a repository and restoring a site, and backup health checks (pure functions)."""

from collections.abc import Iterable, Iterator, Mapping

from webha.backup.manifest import LOGS_SERVICE
from webha.backup.state import BackupState
from webha.ground.verdict import Action, Verdict, refuse
from webha.site.state import SiteState
from webha_node.backup.repository import MAX_CLOCK_SKEW_SECONDS
from webha_node.backup.staging import BACKUP_WORK_DIR
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.progress import format_duration

DISK_FULL_PERCENT = 90
USABLE_TARGET_STATES = ("repository", "remote")
MAX_DRILL_AGE_SECONDS = 8 * 86400.0  # the drill is weekly; allow one extra day
_HOUR_SECONDS, _MINUTE_SECONDS = 3600.0, 60.0
MAX_MISSED_BINLOG_BACKUPS = 4  # binary log backups that may be missed before it is reported


def require_backup_target(target: str | None) -> None:
    """Raise ValueError if the settings name no backup target."""
    if target is None:
        raise ValueError(
            "nothing was changed, because backup_target is None: set it in group_data/all.py (docs/backup.md). "
            "If the cluster already makes backups, this folder is out of date"
        )


def decide_repository_init(states: Mapping[str, BackupState | None], target: str, site: SiteState | None) -> Verdict:
    """Decide whether to create a repository in ``target``; if so, the verdict's action is ``begin``."""
    objection = next(_find_repository_init_problems(states, target), None)
    if objection is not None:
        return refuse(objection)
    if all(state is not None and state.target == "repository" for state in states.values()):
        return Verdict(Action.NOTHING, f"a repository is in {target}")
    if any(state is not None and state.target == "remote" and state.begun == target for state in states.values()):
        return Verdict(Action.NOTHING, f"restore points are kept in {target}")
    if site is None:
        return refuse(f"cannot tell whether there is a site to back up: run {TaskHint('status')}")
    if site.code != "complete":
        return Verdict(Action.NOTHING, "there is no site to save yet")
    return Verdict(Action.BEGIN, f"no restore point in {target} is known yet")


def _find_repository_init_problems(states: Mapping[str, BackupState | None], target: str) -> Iterator[str]:
    """Yield the reasons why a repository cannot be created or used in ``target``."""
    known = {name: state for name, state in states.items() if state is not None}
    target_states = {name: state.target for name, state in known.items()}
    lacking = [name for name, target_state in target_states.items() if target_state not in USABLE_TARGET_STATES]
    if unknown := [name for name in states if name not in known]:
        yield f"cannot read {target} on {', '.join(unknown)}: check that it is mounted or reachable there"
    if absent := [name for name, target_state in target_states.items() if target_state == "absent"]:
        yield (
            f"{', '.join(absent)}: {target} (backup_target) does not exist: mount the disk or share on all nodes, "
            "with that folder in it"
        )
    if lacking and len(lacking) < len(target_states):
        yield (
            f"{target} is not the same folder on all nodes: {', '.join(lacking)} see no repository there. "
            "All nodes must mount the same disk or share"
        )
    if lacking and any(state.begun == target or (not state.begun and state.last) for state in known.values()):
        yield (
            f"restore points were made, but {target} has no backup repository: is the disk or share mounted? For a "
            "new repository name another folder"
        )
    if filled := [name for name, state in target_states.items() if state == "filled"]:
        yield f"{filled[0]}: {target} has files, but no repository: set backup_target to an empty folder"
    if read_only := [name for name, state in known.items() if not state.writable]:
        yield f"{', '.join(read_only)}: cannot write to {target}"


def decide_restore(
    site: SiteState | None, confirmed: bool, cluster: str, target: str, state: BackupState | None
) -> Verdict:
    """Decide whether a restore may proceed.

    The verdict's action is ``restore`` if there is no site, and ``replace`` if replacing the site was confirmed.
    """
    if site is None or state is None:
        return refuse(f"cannot read the volume, the database or the backup repository: run {TaskHint('status')}")
    if state.target not in USABLE_TARGET_STATES:
        return refuse(f"{target} has no backup repository: is the disk or share mounted?")
    if site.mounted and site.code == "none" and site.tables == 0:
        return Verdict(Action.RESTORE, "there is no site")
    if not confirmed:
        warning = (
            "This replaces the current site with the restore point"
            if site.mounted and site.tables is not None
            else (
                "This replaces any current site with the restore point; this node cannot tell whether there is one "
                "(its docroot is not mounted, or its MariaDB is in no reachable primary component: "
                f"{TaskHint('status')})"
            )
        )
        return refuse(request_confirmation(warning, cluster))
    return Verdict(Action.REPLACE, "asked for")


def request_confirmation(warning: str, cluster: str, *, saves_first: bool = True) -> str:
    """Return the message that refuses an unconfirmed restore."""
    safety = "is saved as a restore point first" if saves_first else "is not saved"
    return f"{warning}. To go on, repeat with {OptionHint('confirm', cluster)}; the current state {safety}"


def find_backup_problems(
    states: Mapping[str, BackupState | None],
    target: str,
    now: float,
    max_age_hours: float,
    binlog_interval_minutes: int = 0,
) -> list[str]:
    """Return one message for each backup problem, with advice on how to fix it.

    ``max_age_hours`` is the allowed age of the latest restore point. ``binlog_interval_minutes`` is the interval
    between binary log backups, or 0 if they are off.
    """
    messages = [
        f"{name}: unknown, the volume or {target} did not answer in time"
        for name, state in states.items()
        if state is None
    ]
    known = {name: state for name, state in states.items() if state is not None}
    messages += [f"{name}: {line}" for name, state in known.items() for line in _find_target_problems(state, target)]
    messages += [f"{name}: {line}" for name, state in known.items() if (line := _describe_missing_space(state))]
    if first_state := next(iter(known.values()), None):
        messages += [
            *_find_last_backup_problems(first_state, now, max_age_hours),
            *_find_drill_problems(first_state, now),
            *_find_binlog_problems(first_state, states, now, binlog_interval_minutes),
        ]
    return messages


def _find_target_problems(state: BackupState, target: str) -> Iterator[str]:
    if state.target not in USABLE_TARGET_STATES:
        yield f"{target} has no backup repository: is the disk or the share mounted? A new one: {TaskHint('backup')}"
    elif not state.writable:
        yield f"{target} cannot be written"
    if state.full is not None and state.full >= DISK_FULL_PERCENT:
        yield f"{target} is {state.full} % full: make room, or keep fewer points (backup_keep)"
    if not state.installed:
        yield f"no timer makes restore points: run {TaskHint('deploy')}"


def _describe_missing_space(state: BackupState) -> str:
    """Describe the disk space that the node lacks for a restore of the last point, or return an empty string."""
    if state.last is None or state.usable_bytes is None or not state.last.scratch_bytes:
        return ""
    needed = state.last.scratch_bytes + (0 if state.is_staged else state.last.staged_bytes)
    if needed <= state.usable_bytes:
        return ""
    return (
        f"a restore would not fit, because it needs {needed / 1e6:.0f} MB in {BACKUP_WORK_DIR}: "
        f"free {(needed - state.usable_bytes) / 1e6:.0f} MB more, or enlarge the disk (docs/large-sites.md)"
    )


def _find_last_backup_problems(state: BackupState, now: float, max_age_hours: float) -> Iterator[str]:
    if state.failed is not None:
        yield f"{state.failed.node}: the last backup failed: {state.failed.why}"
    if state.last is None:
        yield f"no restore point was made yet: run {TaskHint('backup')}, then {TaskHint('drill')}"
        return
    if now - state.last.when > max_age_hours * _HOUR_SECONDS:
        yield (
            f"the last restore point is {format_duration(now - state.last.when)} old (backup_max_age is "
            f"{max_age_hours:g} hours): run {TaskHint('backup')}"
        )
    if state.last.when > now + MAX_CLOCK_SKEW_SECONDS:
        yield (
            f"{state.last.node}: the last restore point is dated {format_duration(state.last.when - now)} in the "
            "future: is that node's clock right?"
        )
    if state.last.why:
        yield f"the last restore point's database and files are from different moments: {state.last.why}"


def _find_drill_problems(state: BackupState, now: float) -> Iterator[str]:
    if state.drill is None:
        yield from () if state.last is None else (f"no restore point was ever tested: run {TaskHint('drill')}",)
    elif state.drill.why:
        yield f"{state.drill.node}: the last drill failed: {state.drill.why}"
    elif state.drill.at > now + MAX_CLOCK_SKEW_SECONDS:
        yield (
            f"{state.drill.node}: the last drill is dated {format_duration(state.drill.at - now)} in the future: is "
            f"that node's clock right? Run {TaskHint('drill')}"
        )
    elif now - state.drill.at > MAX_DRILL_AGE_SECONDS:
        yield f"the last drill was {format_duration(now - state.drill.at)} ago: run {TaskHint('drill')}"


def _find_binlog_problems(
    state: BackupState, names: Iterable[str], now: float, binlog_interval_minutes: int
) -> Iterator[str]:
    if not binlog_interval_minutes or state.last is None:
        return
    for name in names:
        binlog_backup = state.logs.get(name)
        if binlog_backup is None or not binlog_backup.at:
            yield (
                (
                    f"{name}: its binary logs were never saved, but should be every {binlog_interval_minutes} minutes "
                    "(galera_binlog)"
                )
                + (f": {binlog_backup.why}" if binlog_backup else "")
            )
        elif binlog_backup.why:
            yield f"{name}: its binary logs could not be saved: {binlog_backup.why}"
        elif now - binlog_backup.at > MAX_MISSED_BINLOG_BACKUPS * binlog_interval_minutes * _MINUTE_SECONDS:
            yield (
                f"{name}: its binary logs were last saved {format_duration(now - binlog_backup.at)} ago, "
                f"but should be every {binlog_interval_minutes} minutes: journalctl -u {LOGS_SERVICE} there"
            )


def list_activities(states: Mapping[str, BackupState | None]) -> list[str]:
    return [f"{name} is {state.activity}" for name, state in states.items() if state and state.activity]


def describe_last_backup(states: Mapping[str, BackupState | None], now: float) -> str:
    """Summarise the latest restore point and drill in one line, or return "" if there is no backup."""
    state = next((candidate for candidate in states.values() if candidate is not None), None)
    if state is None or state.last is None:
        return ""
    drill_note = (
        f", drill {format_duration(now - state.drill.at)} ago"
        if state.drill is not None and not state.drill.why
        else ""
    )
    last = state.last
    return (
        f"last point {last.point}, {format_duration(now - last.when)} ago ({last.files} files, {last.rows} rows, "
        f"{last.size / 1e6:.0f} MB, {last.seconds:.0f} s){drill_note}"
    )


def describe_other_databases(databases: Iterable[str], site_database: str) -> str:
    """Name the databases that restore points leave out, or return an empty string."""
    others = ", ".join(sorted(set(databases) - {site_database}))
    return others and (
        f"restore points hold only the database {site_database}, not {others}: "
        "dump the others yourself, with mariadb-dump --single-transaction"
    )
