"""Operations that copy one site of the cluster to another, and that erase a site."""

from collections.abc import Iterable, Mapping

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.galera.facts import SQL_COMMAND
from webha.ground import shell
from webha.ground.verdict import Action
from webha.machine.operations import Commands
from webha.run import context
from webha.run.fact_cache import operation
from webha.run.node_progress import call_with_progress
from webha.run.refusal import refuse_run
from webha.run.remote import CommandError, NodeRefusedError, NodeRunner, needs_action, run_or_refuse
from webha.run.summary import add_closing_note, add_final_note
from webha.run.undo import add_undo_note
from webha.settings.configured_site import ConfiguredSite
from webha.site import copy_decisions, differences, staging_notes
from webha.site.facts import SiteReleases, read_releases
from webha.site.operations import apply_release_change, read_site_state
from webha.site.release_decisions import decide_activation
from webha.site.state import ReleaseState
from webha_node import protocol
from webha_node.backup.consistency import list_final_messages
from webha_node.backup.undo import SAVED_PREFIX
from webha_node.site.application import UpdateCommands
from webha_node.site.layout import LOCAL_SUFFIX
from webha_node.site.model import Site
from webha_node.site.replacement import parse_marker
from webha_node.site.state_folders import REPLACEMENT_MARKER
from webha_node.system.hints import TaskHint


def _plan_copy(
    origin: Site, target: Site, nodes: Iterable[str], *, is_from_point: bool = False
) -> tuple[dict[str, ReleaseState], protocol.CopyRelease]:
    """Return the target's releases on each node, and the request that copies the origin's. Raises RefusedError."""
    volumes = read_releases(target, nodes)
    origin_volume = host.get_fact(SiteReleases, root=origin.root, vip=origin.vip)
    state = read_site_state(origin)
    needs_action(copy_decisions.decide_copy(origin.name, origin_volume, state, volumes, is_from_point=is_from_point))
    return volumes, protocol.CopyRelease(origin.name, origin_volume.running)


def _find_node(volumes: Mapping[str, ReleaseState], *, is_active: bool) -> str:
    return next((name for name, volume in volumes.items() if volume.holds == is_active), str(host.name))


@operation()
def copy_site(
    origin: Site,
    target: Site,
    nodes: Iterable[str],
    commands: UpdateCommands,
    *,
    save_first: bool,
    point: str = "",
    until: str = "",
) -> Commands:
    """Replace a site's code, database and uploads by a consistent copy of another's. Run this on one node only.

    The target keeps its settings files, and answers 503 while its data is replaced.

    + origin: the site to copy
    + target: the site to overwrite
    + nodes: names of all nodes in the cluster
    + commands: the target's URL, and the path of wp-cli
    + save_first: whether to create a restore point of the target first; a staging site is copied even if that fails
    + point: copy this restore point of ``origin``, or ``latest``, instead of the running site
    + until: roll that point's database forward to this time
    """
    volumes, request = _plan_copy(origin, target, nodes, is_from_point=bool(point))
    active_node, all_nodes = _find_node(volumes, is_active=True), NodeRunner(root=target.root)
    state, is_staging = read_site_state(target), staging_notes.get_original(target) is not None
    is_empty = is_staging and state is not None and state.has_lost_tables
    confirm = "" if is_staging else context.get_settings().cluster_name
    command = TaskHint("copy_site", origin=origin.name, to=target.name, point=point, until=until, confirm=confirm).line

    def copy_on_nodes() -> None:
        earlier = _read_saved_point(all_nodes, active_node, target) if state and state.replacement else ""
        release = "" if point else _copy_release(all_nodes, volumes, request)
        if release.endswith(LOCAL_SUFFIX):
            all_nodes.call_program_on_all(volumes, protocol.FetchRelease(release))
        data_request = protocol.CopyData(
            *(request.source, request.release, release, commands.url, commands.wp_cli, command, earlier),
            save_first=save_first and not is_empty,
            must_save=not is_staging,
            discards_edits=commands.discards_edits,
            point=point,
            until=until,
        )
        try:
            output = call_with_progress(all_nodes, active_node, data_request)
        except NodeRefusedError:
            raise
        except PyinfraError as error:
            _report_copy(error.stdout if isinstance(error, CommandError) else "", target)
            add_final_note(f"If the copy is incomplete, {target.name} answers 503 until you run {command}")
            raise
        all_nodes.call_program_on_all(volumes, protocol.ServeCurrentRelease())
        _report_copy(output, target)
        # A staging site asks for a password, so even a self-signed certificate is better than plain HTTP.
        url = commands.url if context.get_settings().https == "off" else commands.url.replace("http:", "https:", 1)
        detail = "as it was then" if point else f"with the release {release}"
        add_final_note(f"{target.name} is a copy of {origin.name}, {detail}: {url}")
        add_final_note(f"Keys that are stored in the database, such as payment keys, are now those of {origin.name}.")
        staging_notes.report_identical_settings(target, origin.name, all_nodes)
        if SAVED_PREFIX not in output and not is_empty:
            add_closing_note(f"The previous state of {target.name} was not saved, so this cannot be undone.")

    yield from run_or_refuse(copy_on_nodes)


def _copy_release(all_nodes: NodeRunner, volumes: Mapping[str, ReleaseState], request: protocol.CopyRelease) -> str:
    """Copy a release on a passive node, and return the copy's name."""
    *notes, release = all_nodes.call_program(_find_node(volumes, is_active=False), request).splitlines()
    for note in notes:
        add_final_note(note)
    return release


def _read_saved_point(all_nodes: NodeRunner, node: str, target: Site) -> str:
    """Return the point that undoes an unfinished copy. After Ctrl-C, its node may finish it while this run waits."""
    marker = parse_marker(
        all_nodes.run(node, shell.build_command("cat", f"{target.root}/{REPLACEMENT_MARKER}")).strip()
    )
    return marker.saved_point if marker else ""


def _report_copy(output: str, target: Site) -> None:
    """Show the node's messages at the end of the run, and the command that undoes the copy."""
    for line in list_final_messages(output):
        if line.startswith(SAVED_PREFIX):
            point = line.removeprefix(SAVED_PREFIX)
            add_final_note(f"the previous state of {target.name} is saved as the restore point {point}")
            add_undo_note("the copy", "restore", target.name, {"point": point})
        else:
            add_final_note(line)


def require_code(site: ConfiguredSite) -> None:
    """Stop the run if it reads from a staging site that was never filled."""
    volume = site.staging_of and host.get_fact(SiteReleases, root=site.root, vip=site.vip)
    if volume and not volume.running:
        hint = TaskHint("copy_site", origin=str(site.staging_of), to=site.name)
        refuse_run(f"the staging site {site.name} is empty: fill it with {hint}")


def announce_release(origin: Site, target: ConfiguredSite) -> None:
    """Show how the origin's release differs from the target's."""
    volumes = [host.get_fact(SiteReleases, root=site.root, vip=site.vip) for site in (origin, target)]
    new, old = (volume and volume.running for volume in volumes)
    if new and old and new != old:
        differences.announce_update(target, old, differences.read_stored_code(origin.root, new))


@operation()
def promote_release(origin: Site, target: Site, nodes: Iterable[str], commands: UpdateCommands) -> Commands:
    """Update a site to the release that another one runs. Run this on one node only.

    No data is copied. A failed update is rolled back.

    + origin: the site whose release is tested
    + target: the site to update
    + nodes: names of all nodes in the cluster
    + commands: the target's own commands; only those that change the database run here
    """
    volumes, request = _plan_copy(origin, target, nodes)
    site = read_site_state(target)
    needs_action(decide_activation(volumes, site, ""))  # refuses before anything is copied
    all_nodes, output = NodeRunner(root=target.root), list[str]()

    def copy_release() -> None:
        output.append(_copy_release(all_nodes, volumes, request))

    if (yield from run_or_refuse(copy_release)):
        release = output[0]
        verdict = decide_activation(volumes, site, release)
        if verdict.action == Action.NOTHING:
            add_final_note(f"{target.name} already runs the release {release}")
        else:
            activation = protocol.ActivateRelease(release, "", **vars(commands))
            yield from apply_release_change(verdict, volumes, activation, release, target)


@operation()
def erase_further_site(where: Site) -> Commands:
    """Erase a further site's database, its database account and its folder. Run this on one node only.

    + where: location of the site
    """
    site = read_site_state(where)
    if needs_action(copy_decisions.decide_erasure(where, site)):
        yield shell.build_script(
            'rm -rf --one-file-system -- "$3"\n'
            f"{SQL_COMMAND} \"DROP USER IF EXISTS '$2'@localhost; DROP DATABASE IF EXISTS $1\"",
            *(where.database, where.user, where.root),
        )
        add_final_note(f"the site {where.name} is erased. Its restore points and its files in secrets/ are kept.")
        if context.get_settings().repository is not None:
            action = "this, put the site back into further_sites, and run"
            add_undo_note(action, "restore", where.name, {})


def has_data(site: Site) -> bool:
    state = read_site_state(site)
    return state is None or bool(state.tables)
