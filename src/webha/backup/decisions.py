"""Decisions on creating a repository and restoring a site (pure functions)."""

from collections.abc import Iterable, Iterator, Mapping

from webha.backup.state import BackupState
from webha.ground.verdict import Action, Verdict, refuse
from webha.site.state import SiteState
from webha_node.site.state_folders import LOCAL_REPOSITORY
from webha_node.system.hints import OptionHint, TaskHint

USABLE_TARGET_STATES = ("repository", "remote")


def require_backup_target(target: str | None) -> None:
    """Raise ValueError if the owner has declined backups."""
    if target is None:
        raise ValueError(
            "nothing was changed, because backups is False: remove that from group_data/all.py (docs/backup.md). "
            "If the cluster already makes backups, this folder is out of date"
        )


def decide_repository_init(states: Mapping[str, BackupState | None], target: str, site: SiteState | None) -> Verdict:
    """Decide whether to create a repository in ``target``; if so, the verdict's action is ``begin``."""
    objection = next(_find_repository_init_problems(states, target), None)
    if objection is not None:
        return refuse(objection)
    known = [state for state in states.values() if state is not None]
    has_moved = any(state.begun not in ("", target) for state in known)
    if not has_moved and all(state.target == "repository" for state in known):
        return Verdict(Action.NOTHING, f"a repository is in {target}")
    if any(state.target == "remote" and state.begun == target for state in known):
        return Verdict(Action.NOTHING, f"restore points are kept in {target}")
    if site is None:
        return refuse(f"cannot tell whether there is a site to back up: run {TaskHint('status')}")
    if site.code != "complete":
        return Verdict(Action.NOTHING, "there is no site to save yet")
    return Verdict(Action.BEGIN, f"no restore point in {target} is known yet")


def describe_missing_folder(nodes: Iterable[str], target: str) -> str:
    return (
        f"{', '.join(nodes)}: {target} (backup_target) does not exist: mount the disk or share on all nodes, "
        "with that folder in it"
    )


def _find_repository_init_problems(states: Mapping[str, BackupState | None], target: str) -> Iterator[str]:
    """Yield the reasons why a repository cannot be created or used in ``target``."""
    known = {name: state for name, state in states.items() if state is not None}
    target_states = {name: state.target for name, state in known.items()}
    lacking = [name for name, target_state in target_states.items() if target_state not in USABLE_TARGET_STATES]
    if unknown := [name for name in states if name not in known]:
        yield f"cannot read {target} on {', '.join(unknown)}: check that it is mounted or reachable there"
    if absent := [name for name, target_state in target_states.items() if target_state == "absent"]:
        yield describe_missing_folder(absent, target)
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
        if target.endswith(LOCAL_REPOSITORY):
            return refuse("the nodes have no restore points of their own: set backup_target to where they are kept")
        return refuse(f"{target} has no backup repository: is the disk or share mounted?")
    if site.mounted and site.code == "none" and site.tables == 0:
        return Verdict(Action.RESTORE, "there is no site")
    if not confirmed:
        if site.mounted and site.tables is not None:
            warning = "This replaces the current site with the restore point"
        else:
            warning = (
                "This replaces any current site with the restore point; this node cannot tell whether there is one "
                "(its docroot is not mounted, or its MariaDB is in no reachable primary component: "
                f"{TaskHint('status')})"
            )
        return refuse(request_confirmation(warning, cluster))
    return Verdict(Action.REPLACE, "asked for")


def request_confirmation(warning: str, cluster: str, *, saves_first: bool = True) -> str:
    """Return the message that refuses an unconfirmed restore."""
    safety = "is saved as a restore point first" if saves_first else "is not saved"
    return f"{warning}. To go on, repeat with {OptionHint('confirm', cluster)}; the current state {safety}"


def describe_other_databases(databases: Iterable[str], site_database: str) -> str:
    """Name the databases that restore points leave out, or return an empty string."""
    others = ", ".join(sorted(set(databases) - {site_database}))
    if not others:
        return ""
    return (
        f"restore points hold only the database {site_database}, not {others}: "
        "dump the others yourself, with mariadb-dump --single-transaction"
    )
