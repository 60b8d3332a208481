"""Operations that set up the backup repository and create, test and restore backups."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.backup import decisions, restore_plan
from webha.backup.facts import RestorePoints
from webha.backup.service_run import BACKUP_TIMEOUT_SECONDS, start_backup_and_wait
from webha.backup.target import is_remote_target
from webha.galera.facts import Galera
from webha.ground import shell
from webha.ground.manifest import UNIT_DIR, Component
from webha.ground.verdict import Action
from webha.machine.facts import Files
from webha.machine.operations import Commands
from webha.run import context
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.node_progress import call_with_progress
from webha.run.remote import (
    CommandError,
    NodeRunner,
    build_program_call,
    get_fact_from_hosts,
    run_in_parallel,
    run_or_refuse,
)
from webha.run.summary import add_closing_note, add_final_note
from webha.run.undo import add_undo_note
from webha.site.facts import SiteInstallation, read_releases
from webha.site.state import ReleaseState, choose_active_node
from webha_node import protocol
from webha_node.backup import restore
from webha_node.backup.consistency import list_final_messages
from webha_node.backup.record import fingerprint_password
from webha_node.backup.repository import BackupRefusedError
from webha_node.backup.undo import SAVED_PREFIX
from webha_node.site.model import Site

# Retry, because a file server's clients may cache for half a minute that a file does not exist.
_WAIT_FOR_REPOSITORY_SCRIPT = (
    'for i in 1 2 3 4 5 6 7 8; do [ ! -e "$1/config" ] || exit 0; ls "$1" > /dev/null; sleep 5; done; echo no'
)
_REMOVE_REPOSITORY_SCRIPT = 'rm -rf -- "$1"/config "$1"/data "$1"/index "$1"/keys "$1"/locks "$1"/snapshots'
BACKUPS_DISABLED_MESSAGE = "backups is False: no restore points are made"
PASSWORD_NOTICE = (
    "the restore points are encrypted: they can be opened only with {where}. "
    "Keep a copy of it away from these machines and this one: you need it on the day on which they are gone"
)


@operation()
def disable_backups(parts: Iterable[Component], why: str) -> Commands:
    """Stop and remove backup timers and their files on this node.

    The repository is left untouched. Staged copies on the node are deleted, and so are the binary logs if MariaDB no
    longer writes any. Nothing happens if the parts are not installed.

    + parts: the parts of the backup manifest to remove
    + why: the message to show if there is nothing to remove
    """
    installed_parts = []
    for part in parts:
        states = read_or_refuse(Files, paths=tuple(f"{UNIT_DIR}/{unit}" for unit in part.units))
        installed_parts += [part] if any(file.exists and file.ours for file in states.values()) else []
    for part in installed_parts:
        reset_failed = f"systemctl reset-failed {' '.join((*part.units, *part.companions))} 2>/dev/null || :"
        yield shell.build_script(
            f'{part.stop_script}\nrm -rf -- "$@"; systemctl daemon-reload; {reset_failed}', *part.paths
        )
    if not installed_parts:
        host.noop(why)


@operation()
def restic_repository(target: str, nodes: Iterable[str], where: Site, password: str, second: str = "") -> Commands:
    """Ensure that a restic repository exists in ``target`` and that all nodes can see it.

    Run this on one node only. Nothing happens if the repository exists or if there is no site yet. The operation
    refuses a directory that is missing, contains other files or is not shared by all nodes. It also refuses to create a
    new repository where an earlier one has disappeared.

    + target: the location of the repository (``backup_target``)
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    + password: where the user can find the repository's password (not the password itself); shown once
    + second: an additional password that must also open the repository, or empty for none
    """
    states = get_fact_from_hosts(RestorePoints, nodes, root=where.root, target=target)
    verdict = decisions.decide_repository_init(states, target, host.get_fact(SiteInstallation, **where.storage))
    if verdict.action == Action.REFUSE:
        raise shell.RefusedError(verdict.reason)
    initialized = all(
        state is not None and (state.target == "repository" or state.begun == target) for state in states.values()
    )
    needs_second_password = (
        initialized
        and bool(second)
        and any(state is not None and state.second != fingerprint_password(second) for state in states.values())
    )
    if verdict.action == Action.NOTHING and not needs_second_password:
        host.noop(verdict.reason)
        return
    others = [name for name in states if name != host.name]
    all_nodes = NodeRunner()

    def initialize_and_verify() -> None:
        created = "made" in all_nodes.call_program(host.name, protocol.InitializeRepository(second=second)).split()
        require_shared_repository(all_nodes, host.name, others, target, is_new=created)
        add_final_note(PASSWORD_NOTICE.format(where=password))

    yield from run_or_refuse(initialize_and_verify)


def require_shared_repository(
    all_nodes: NodeRunner, creator: str, others: Iterable[str], target: str, *, is_new: bool
) -> None:
    """Raise PyinfraError unless ``others`` see the repository. A new one in a folder is then removed again."""
    if is_remote_target(target):
        outputs = all_nodes.call_program_on_all(others, protocol.CheckRepository())
    else:
        outputs = all_nodes.run_on_all(others, shell.build_script(_WAIT_FOR_REPOSITORY_SCRIPT, target))
    nodes_without_access = [name for name, output in outputs.items() if "no" in output.split()]
    if not nodes_without_access:
        return
    if is_new and not is_remote_target(target):
        all_nodes.run(creator, shell.build_script(_REMOVE_REPOSITORY_SCRIPT, target), 60)
    raise PyinfraError(
        f"{target} is not the same folder on all nodes: {', '.join(nodes_without_access)} do not see what "
        f"{creator} writes there. All nodes must mount the same disk or share"
    )


@operation()
def create_backup(
    target: str | None, nodes: Iterable[str], where: Site, further_databases: Collection[str] = ()
) -> Commands:
    """Create a restore point now, on whichever node is best suited.

    Run this on one node only.

    + target: the location of the repository (``backup_target``); the operation fails if it is None
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    + further_databases: the databases that have restore points of their own
    """
    names = list(nodes)
    if target is None:
        raise shell.RefusedError(BACKUPS_DISABLED_MESSAGE)
    all_nodes, member = NodeRunner(), host.get_fact(Galera)

    def back_up_and_report() -> None:
        backup_state = start_backup_and_wait(names, where, all_nodes)
        last = backup_state["last"]
        add_final_note(
            f"{where.message_prefix}restore point {last['point']}, made on {last['node']} in {last['seconds']:.0f} s: "
            f"{last['files']} files, {last['rows']} rows, {last['size'] / 1e6:.0f} MB, of which "
            f"{(last['added'] or 0) / 1e6:.1f} MB were new in {target}"
        )
        if last["why"]:
            add_final_note(f"its database and files are from different moments: {last['why']}")
        databases = member.databases if member and not where.further_name else ()
        if note := decisions.describe_other_databases(set(databases) - set(further_databases), where.database):
            add_final_note(note)

    yield from run_or_refuse(back_up_and_report)


@operation()
def restore_backup(
    wish: dict[str, Any],
    target: str | None,
    nodes: Iterable[str],
    where: Site,
    *,
    confirmed: bool,
    before: bool,
    cluster: str,
    binlog: bool = False,
) -> Commands:
    """Restore all or part of a restore point.

    Run this on one node only; the active node does the work. Replacing an existing site requires ``confirmed``. Without
    it, the operation lists the available restore points and fails.

    + wish: what to restore, with the optional keys ``point``, ``part``, ``table``, ``path``, ``until`` and
      ``empty_files`` (see ``webha_node.protocol.Restore``)
    + target: the location of the repository (``backup_target``); the operation fails if it is None
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    + confirmed: whether the user has confirmed that an existing site may be replaced
    + before: whether to save an existing site as a restore point first
    + cluster: the cluster's name, shown in the request for confirmation
    + binlog: whether the nodes keep binary logs, which are then saved before a restore with ``until``
    """
    if target is None:
        raise shell.RefusedError(BACKUPS_DISABLED_MESSAGE)
    settings_only = wish.get("part") == "settings"  # settings are only extracted for reference, never applied
    site = host.get_fact(SiteInstallation, **where.storage)
    state = host.get_fact(RestorePoints, root=where.root, target=target)
    verdict = decisions.decide_restore(site, confirmed or settings_only, cluster, target, state)
    if verdict.action == Action.REFUSE:
        restore_plan.report_restore_points(where, cluster, target)
        raise shell.RefusedError(verdict.reason)
    all_nodes = NodeRunner(root=where.root)
    volumes = read_releases(where, nodes)
    replaces_data = verdict.action == Action.REPLACE and not settings_only
    request = protocol.Restore(**wish)
    yield shell.build_command("true")  # keeps the choice below out of the change detection phase
    try:
        restore.validate_request(request)
        point_id = restore_plan.announce_restore(where, request, target, cluster)
    except BackupRefusedError as error:
        raise shell.RefusedError(str(error)) from error
    if point_id and not request.until:  # with until, the node may need an older point that the logs reach
        request = replace(request, point=point_id)
    request = replace(request, save_first=replaces_data and before)

    def save_and_restore() -> None:
        if request.until and binlog:
            _save_all_binlogs(volumes, all_nodes)
        try:
            output = call_with_progress(all_nodes, _find_active_node(volumes), request)
        except CommandError as error:
            _report_restore(error.stdout, where, request)
            add_final_note(f"{where.message_prefix}the restore did not finish: remove the cause, and run it again")
            raise
        _report_restore(output, where, request)
        all_nodes.call_program_on_all(volumes, protocol.ServeCurrentRelease())
        if replaces_data and SAVED_PREFIX not in output and restore.NOTHING_REPLACED not in output:
            add_closing_note(f"{where.message_prefix}The previous state was not saved, so this cannot be undone.")

    yield from run_or_refuse(save_and_restore)


def _report_restore(output: str, where: Site, request: protocol.Restore) -> None:
    """Show the node's messages at the end of the run, and the command that undoes the restore."""
    lines = list_final_messages(output)
    for line in lines:
        add_final_note(where.message_prefix + line)
        if line.startswith(SAVED_PREFIX):
            options = {"point": line.removeprefix(SAVED_PREFIX), **request.selection}
            if not context.is_restore_run() and not any(request.selection.values()):
                options["part"] = "all"  # as in this run, which does not deploy
            add_undo_note("the restore", "restore", where.name, options)


@operation()
def require_restore_points(sites: Iterable[Site], until: str = "") -> Commands:
    """Fail unless each site has a restore point, so that a restore of several does not stop halfway.

    Run this on one node only. It never changes anything.

    + sites: the sites to restore
    + until: the time that the restore points must precede, if any
    """
    for site in sites:
        yield build_program_call(protocol.CheckRestorePoint(until), site.root)


@operation()
def clear_site_caches(nodes: Iterable[str], where: Site) -> Commands:
    """Clear the site's caches after a restore, once the site has this cluster's settings.

    Run this on one node only; the active node does the work.

    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    """
    volumes = read_releases(where, nodes)
    active_node = _find_active_node(volumes)
    all_nodes = NodeRunner(root=where.root)
    yield from run_or_refuse(lambda: all_nodes.call_program(active_node, protocol.RebuildCaches()))


@operation()
def run_restore_drill(target: str | None, nodes: Iterable[str], where: Site) -> Commands:
    """Test the newest restore point by restoring it into a scratch database and directory.

    Run this on one node only. The drill takes place on a node other than the active one, if there is one.

    + target: the location of the repository (``backup_target``); the operation fails if it is None
    + nodes: names of all nodes in the cluster
    + where: the site's docroot, virtual IP, database and database user
    """
    if target is None:
        raise shell.RefusedError(BACKUPS_DISABLED_MESSAGE)
    volumes = read_releases(where, nodes)
    passive_nodes = [
        name for name, volume in volumes.items() if volume is not None and volume.mounted and not volume.holds
    ]
    all_nodes = NodeRunner(root=where.root)

    def run_drill_and_report() -> None:
        output = call_with_progress(all_nodes, next(iter(passive_nodes), host.name), protocol.RunDrill())
        for line in output.splitlines():
            add_final_note(where.message_prefix + line)

    yield from run_or_refuse(run_drill_and_report)


@operation()
def save_binlogs(nodes: Iterable[str]) -> Commands:
    """Make each node save its current binary logs, and only warn if one cannot. Run this on one node only.

    + nodes: names of all nodes in the cluster
    """
    yield from run_or_refuse(partial(_save_all_binlogs, nodes, NodeRunner()))


def _save_all_binlogs(nodes: Iterable[str], all_nodes: NodeRunner) -> None:
    warnings = run_in_parallel({name: partial(_try_save_binlogs, name, all_nodes) for name in nodes})
    for warning in filter(None, warnings.values()):
        add_final_note(warning)


def _try_save_binlogs(node: str, all_nodes: NodeRunner) -> str:
    """Make a node save its current binary logs; return a warning if that fails, otherwise "".

    A failure is not fatal, because the logs that were saved earlier may be enough.
    """
    try:
        return all_nodes.run(node, build_program_call(protocol.SaveBinlogs()), BACKUP_TIMEOUT_SECONDS) and ""
    except PyinfraError as error:
        return f"binary logs of the last minutes could not be saved: {error}"


def _find_active_node(volumes: Mapping[str, ReleaseState | None]) -> str:
    """Return the node that has the virtual IP, or the current host if no node has it."""
    return choose_active_node(volumes, str(host.name))
