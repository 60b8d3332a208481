"""Operations that unpack, activate, roll back and prune the site's releases."""

import json
from collections.abc import Container, Iterable, Mapping
from functools import partial
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.manifest import SCRATCH_DIR, UPLOAD_DIR
from webha.ground.ownership import RELEASE_MARKER
from webha.ground.problem import list_messages
from webha.ground.verdict import Action, Verdict
from webha.machine.operations import Commands, build_upload_command, build_upload_dir_command, require_free_space
from webha.run.context import get_debian_release
from webha.run.fact_cache import operation
from webha.run.node_progress import call_with_progress
from webha.run.remote import (
    NodeRunner,
    build_background_program_call,
    build_program_call,
    needs_action,
    run_in_parallel,
    run_or_refuse,
)
from webha.run.summary import add_final_note
from webha.run.undo import add_undo_note, add_update_undo_note
from webha.site import staging_notes
from webha.site.decisions import decide_unpack
from webha.site.differences import fetch_file_list
from webha.site.facts import SiteInstallation, SiteReleases, read_releases
from webha.site.release_decisions import (
    NO_ACTIVE_NODE_MESSAGE,
    build_release_name,
    decide_activation,
    decide_rollback,
    decide_unpack_first_release,
    decide_unpack_update,
    select_releases_to_prune,
    select_stale_local_releases,
)
from webha.site.served_files import SiteFiles, describe_code_files, describe_denied_files
from webha.site.source import debian_package
from webha.site.source.archive import (
    Release,
    ReleaseError,
)
from webha.site.source.requested import RequestedRelease
from webha.site.source.upload import prepare_upload
from webha.site.state import ReleaseState, SiteState
from webha_node import protocol
from webha_node.site.application import UpdateCommands
from webha_node.site.apps import APPS
from webha_node.site.layout import LOCAL_SUFFIX
from webha_node.site.model import Site
from webha_node.site.page_checks import NOTE_PREFIX
from webha_node.system.hints import OptionHint, TaskHint


@operation()
def unpack_release(
    wanted: RequestedRelease | None,
    where: Site,
    first: bool = False,
    php_version: str | None = None,
    php_settings: Container[str] = (),
) -> Commands:
    """Unpack a release onto the volume, beside the active one. Run this on one node only.

    The release is unpacked on this node's disk and stored on the volume for the other nodes.
    Only its difference from the active release is sent. The archive's content and checksum are verified on the control
    machine before anything reaches a node.

    A release that contains only core gets a copy of the active release's modules, themes and libraries.

    Does nothing if the release is already unpacked or active. Unless ``first`` is set, refuses a volume without a
    managed site.

    + wanted: the release to unpack, or None if the volume already had one when the run began
    + where: location of the site
    + first: whether this is the volume's first release; if so, does nothing when a site already exists
    + php_version: the site's PHP version, which the release must support; None for Debian's
    + php_settings: the names in the site's ``php_settings``; a download that relies on another one is refused

    Example::

        unpack_release(
            wanted=resolve_release(Release("~/drupal-11.4.14.tar.gz", None)),
            where=Site("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    if wanted is None:
        host.noop("a release was there when this run began")
        return
    volume = host.get_fact(SiteReleases, root=where.root, vip=where.vip)
    site = read_site_state(where)
    verdict = (
        decide_unpack_first_release(volume, site, wanted.name)
        if first
        else decide_unpack_update(volume, site, wanted.name)
    )
    if not needs_action(verdict):
        return
    remote_path = f"{UPLOAD_DIR}/webha-{wanted.name}.tar"
    if wanted.release.package_version is not None:
        yield require_free_space(
            {
                SCRATCH_DIR: 3 * debian_package.MAX_PACKAGE_RELEASE_BYTES,
                where.root: debian_package.MAX_PACKAGE_RELEASE_BYTES,
            },
            "the release",
        )
        yield build_upload_dir_command()
        yield debian_package.build_pack_command(wanted.release, remote_path)
        yield _build_unpack_command(
            wanted.name, remote_path, debian_package.build_package_metadata(wanted.release), where.root
        )
        return
    base = volume.running if volume.running in volume.placed else ""
    all_nodes = NodeRunner() if base else None
    debian = get_debian_release()
    yield shell.build_command("true")  # keeps the download below out of the change detection phase
    try:
        base_files = fetch_file_list(where.root, base, all_nodes) if all_nodes else {}
        upload = prepare_upload(wanted, base, base_files, debian, php_version=php_version, php_settings=php_settings)
    except ReleaseError as error:
        raise shell.RefusedError(str(error)) from error
    yield require_free_space(
        {SCRATCH_DIR: upload.size + upload.disk_bytes, "/var/lib": upload.disk_bytes, where.root: upload.volume_bytes},
        "the release",
    )
    yield build_upload_dir_command()
    yield build_upload_command(upload.path, remote_path)
    if upload.is_temporary:
        upload.path.unlink(missing_ok=True)
    yield _build_unpack_command(wanted.name, remote_path, upload.metadata, where.root, upload.base)


@operation()
def activate_release(
    wanted: RequestedRelease, nodes: Iterable[str], where: Site, commands: UpdateCommands | None = None
) -> Commands:
    """Make an unpacked release the active one on all nodes. Run this on one node only.

    The work is done on the active node, see :mod:`webha_node.site.change`. A failed change is rolled back
    automatically, and this operation reports it. An interrupted change from an earlier run is rolled back first. Does
    nothing if the release is already active on all nodes.

    + wanted: the release to activate
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + commands: the owner's commands; only those that change the database run here
    """
    volumes = read_releases(where, nodes)
    site = read_site_state(where)
    verdict = decide_activation(volumes, site, wanted.name)
    previous_name = build_release_name(site.version, site.release or "") if site is not None else ""
    request = protocol.ActivateRelease(wanted.name, previous_name, **(vars(commands) if commands else {}))
    yield from apply_release_change(verdict, volumes, request, wanted.name, where)


@operation()
def rollback(
    release: str | None, nodes: Iterable[str], where: Site, confirmed: bool, dumps_database: bool = True
) -> Commands:
    """Roll all nodes back to an earlier release. Run this on one node only.

    If the update changed the database, the database is restored too, which needs confirmation. Data written since the
    update is then discarded; a dump of it is kept beside the replaced release.

    + release: name of the release to return to, or None for the previous one
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + confirmed: whether the user confirmed the database restore by giving the cluster's name
    + dumps_database: whether to dump the database before a rollback of only the code
    """
    volumes = read_releases(where, nodes)
    verdict = decide_rollback(volumes, read_site_state(where), release, confirmed)
    volume = next((state for state in volumes.values() if state is not None), None)
    target = release or (volume.before if volume else None)
    if volume is not None and verdict.action == Action.FOLLOW:
        target = volume.running
    request: protocol.SiteRequest = protocol.RollBackRelease(
        release=target or "", restore=verdict.action == Action.RESTORE, dumps_database=dumps_database
    )
    if volume is not None and volume.unfinished:
        request = protocol.RecoverChange()
    if volume is not None and release is None and verdict.action == Action.NOTHING:
        others = ", ".join(name for name in volume.placed if name != volume.running) or "none"
        add_final_note(
            f"A rollback goes back only once. For another release, add {OptionHint('release', 'NAME')}: {others}"
        )
    yield from apply_release_change(verdict, volumes, request, target or "", where)


@operation()
def activate_first_release(
    wanted: RequestedRelease | None,
    nodes: Iterable[str],
    where: Site,
    *,
    named: Release | None = None,
    version: str | None = None,
    wait: bool = True,
) -> Commands:
    """Activate the first release of a volume on all nodes. Run this on one node only.

    The release must already be unpacked. Does nothing if a release is active, but reports it if the settings name a
    different one. Refuses a volume with foreign files. Restores the release marker of a managed site that has lost it.

    + wanted: the release to activate, or None if the volume already had one when the run began
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + named: the release that the settings name, to compare with the active one
    + version: the version that the settings name, to compare with the active one
    + wait: whether to wait for the other nodes; if false, they only start unpacking and ``sync_release`` must follow

    Example::

        activate_first_release(
            wanted=resolve_release(Release("~/drupal-11.4.14.tar.gz", None)),
            nodes=["web1", "web2", "web3"],
            where=Site("/var/www/html/drupal", "192.0.2.10", "drupal", "drupal"),
        )
    """
    verdict = decide_unpack(read_site_state(where), named.checksum if named else None, version)
    if verdict.action == Action.OTHER:
        add_final_note(verdict.reason)
        host.noop(verdict.reason)
        return
    if not needs_action(verdict):
        return
    if verdict.action == Action.MARK:  # the release's identity can no longer be determined
        marker = json.dumps({"archive": "unknown", "checksum": "unknown"})
        yield shell.build_script(
            f'cd "$1"; printf %s "$2" > .webha-new; sync .webha-new; mv .webha-new {RELEASE_MARKER}', where.root, marker
        )
        return
    if wanted is None:
        raise shell.RefusedError("the release on the volume has disappeared: run this again")
    volumes = read_releases(where, nodes)
    if volumes.get(host.name) is None:
        raise shell.RefusedError(f"cannot read the volume: run {TaskHint('status')}")
    all_nodes = NodeRunner(root=where.root)

    def activate_on_nodes() -> None:
        _distribute_release(volumes if wait else [host.name], wanted.name, all_nodes)
        request = protocol.ActivateFirstRelease(wanted.name, staging_notes.has_source_of_original(where))
        staging_notes.report_omitted_settings(where, all_nodes.call_program(host.name, request).strip().splitlines())
        staging_notes.report_identical_settings(where, staging_notes.get_original(where), all_nodes)
        if wait:
            all_nodes.call_program_on_all(volumes, protocol.ServeCurrentRelease())
        else:
            others = [name for name in volumes if name != host.name]
            all_nodes.run_on_all(
                others, build_background_program_call(protocol.FetchRelease(wanted.name, site=where.further_name))
            )

    yield from run_or_refuse(activate_on_nodes)


@operation()
def sync_release(wanted: RequestedRelease | None, nodes: Iterable[str], root: str = "") -> Commands:
    """Make all nodes unpack and serve the first release, which this run activated.

    Run this on one node only. If the run ends before this operation, each node's docroot service does the same.

    + wanted: the release that this run activated, or None to do nothing
    + nodes: names of all nodes in the cluster
    + root: the folder of a further site; by default the first site is meant
    """
    if wanted is None:
        host.noop("a release was there when this run began")
        return
    names, all_nodes = to_tuple(nodes), NodeRunner(root=root)
    yield from run_or_refuse(lambda: all_nodes.call_program_on_all(names, protocol.ServeCurrentRelease()))


@operation()
def prune_releases(keep: int, nodes: Iterable[str], where: Site) -> Commands:
    """Remove old releases from the volume and the nodes' local disks. Run this on one node only.

    The active release and the previous one are always kept. Each node removes its own local copies.

    + keep: number of inactive releases to keep, newest first
    + nodes: names of all nodes in the cluster
    + where: location of the site
    """
    volumes = read_releases(where, nodes)
    own_volume = volumes.get(host.name)
    obsolete = select_releases_to_prune(own_volume, keep)
    stale_by_node = {
        name: select_stale_local_releases(volume, own_volume, obsolete) for name, volume in volumes.items()
    }
    if not obsolete and not any(stale_by_node.values()):
        host.noop("no old release to remove")
        return
    to_remove_here = [*obsolete, *(release for release in stale_by_node.pop(host.name, ()) if release not in obsolete)]
    all_nodes = NodeRunner(root=where.root)
    if to_remove_here:
        yield build_program_call(protocol.RemoveReleases(releases=to_remove_here), where.root)
    removals = {
        name: partial(all_nodes.call_program, name, protocol.RemoveLocalCopies(stale_releases))
        for name, stale_releases in stale_by_node.items()
        if stale_releases
    }
    if removals:
        yield from run_or_refuse(partial(run_in_parallel, removals))


@operation()
def report_code_files(app: str, root: str, brick: str, downloads: Iterable[str] = ()) -> Commands:
    """Name the site's stray top-level scripts, its ignored settings and its denied files at the end of the run.

    This operation never changes anything.

    + app: name of the application
    + root: mount point of the volume
    + brick: path of the node's Gluster brick
    + downloads: the archives in the code that Apache serves
    """
    files = host.get_fact(SiteFiles, root=root, brick=brick)
    if files:
        for note in (*list_messages(describe_code_files(files, APPS[app])), *describe_denied_files(files, downloads)):
            add_final_note(note)
    host.noop("the files were checked")
    yield from ()


def read_site_state(where: Site) -> SiteState | None:
    site: SiteState | None = host.get_fact(SiteInstallation, **where.storage)
    return site


def find_active_node(volumes: Mapping[str, ReleaseState | None]) -> str:
    """Return the name of the node that has the virtual IP. Refuses unless exactly one node has it."""
    active_nodes = [name for name, volume in volumes.items() if volume is not None and volume.holds]
    if len(active_nodes) != 1:
        raise shell.RefusedError(NO_ACTIVE_NODE_MESSAGE)
    return active_nodes[0]


def _build_unpack_command(name: str, archive: str, metadata: dict[str, Any], root: str, base: str = "") -> Any:
    return build_program_call(
        protocol.AddRelease(release=name, archive=archive, what={**metadata, "id": name}, base=base), root
    )


def apply_release_change(
    verdict: Verdict, volumes: dict[str, Any], request: protocol.SiteRequest, release: str, where: Site
) -> Commands:
    """Yield the commands that send ``request`` to the active node, and make all nodes follow it."""
    if not needs_action(verdict):
        return
    active_node = find_active_node(volumes)
    others = [name for name in volumes if name != active_node]
    all_nodes = NodeRunner(root=where.root)

    def change_on_nodes() -> None:
        _distribute_release(volumes, release, all_nodes)
        output_lines = (
            [] if verdict.action == Action.FOLLOW else call_with_progress(all_nodes, active_node, request).splitlines()
        )
        result = json.loads(output_lines[-1]) if output_lines else {}
        all_nodes.call_program_on_all([*others, active_node], protocol.ServeCurrentRelease())
        for line in output_lines:
            if line.startswith(NOTE_PREFIX):
                add_final_note(where.message_prefix + line.removeprefix(NOTE_PREFIX))
        if result.get("why"):
            outcome = "the site is unchanged and runs the release"
            if getattr(request, "check_paths", ()):  # the reason then says what has changed in the database
                outcome = "the site again runs the release"
            raise PyinfraError(f"the update failed, so {outcome} {result['running']}: {result['why']}")
        if result:
            note = f"the release {result['running']} runs on {', '.join(volumes)}; before: {result['before'] or '-'}"
            add_final_note(where.message_prefix + note)
            _add_rollback_note(request, result, where)
            staging_notes.report_identical_settings(where, staging_notes.get_original(where), all_nodes)

    yield from run_or_refuse(change_on_nodes)


def _add_rollback_note(request: protocol.SiteRequest, result: dict[str, Any], where: Site) -> None:
    """Name the rollback that undoes an update, or a rollback of the database."""
    if isinstance(request, protocol.RollBackRelease) and request.restore:
        add_undo_note(
            "the rollback, and discard all later writes", "rollback", where.name, {"release": result["before"]}
        )
    elif isinstance(request, protocol.ActivateRelease):
        add_update_undo_note(where.name, result["before"], has_changed_database=bool(result.get("schema")))


def _distribute_release(node_names: Iterable[str], release: str, all_nodes: NodeRunner) -> None:
    """Copy a local-disk release to all given nodes, before any of them serves it."""
    if release.endswith(LOCAL_SUFFIX):
        all_nodes.call_program_on_all(node_names, protocol.FetchRelease(release=release))
