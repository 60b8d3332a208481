"""The import that replaces a site's database and uploads, and that can therefore be repeated."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from urllib.parse import quote

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.formats.archive_listing import print_selection
from webha.formats.site_locator import format_names
from webha.galera.datadir import DATADIR
from webha.ground import shell
from webha.ground.cache_dir import CACHE_DIR
from webha.ground.manifest import SCRATCH_DIR, UPLOAD_DIR
from webha.ground.verdict import Action
from webha.machine.operations import Commands, build_upload_dir_command, require_free_space
from webha.run.context import call_or_abort
from webha.run.fact_cache import operation
from webha.run.node_progress import call_with_progress
from webha.run.refusal import refuse_run
from webha.run.remote import NodeRefusedError, NodeRunner, run_or_refuse
from webha.run.summary import add_final_note
from webha.run.undo import add_undo_note
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.site.facts import read_releases
from webha.site.modes import read_mode
from webha.site.operations import find_active_node, read_site_state
from webha.site.release_decisions import decide_replacement
from webha.site.transfer import differences, large_files
from webha.site.transfer.folders import describe_left_out_folders, find_writable_folders
from webha.site.transfer.inputs import ImportFile, expand_path
from webha.site.transfer.operations import TRANSFER_TIMEOUT_SECONDS
from webha.site.transfer.report import collect_table_warnings
from webha.site.transfer.uploads import UploadsArchive, describe_filename_problems
from webha_node import protocol
from webha_node.backup.consistency import list_final_messages
from webha_node.site.model import Site
from webha_node.site.transfer import mirror
from webha_node.site.unpacking import MAX_BUFFER_BYTES
from webha_node.system.disk_space import round_to_blocks
from webha_node.system.hints import OptionHint, TaskHint

_TITLES = {"files": "uploads", "private": "private files"}


@dataclass(frozen=True)
class ReplacementPlan:
    """The checked inputs of an import that replaces the site's data."""

    dump: ImportFile | None
    uploads: Mapping[str, UploadsArchive] = field(repr=False)  # by mirror.Change.what
    salts: Mapping[str, str] = field(repr=False)
    command: str  # repeats the import
    upload_bytes: int  # of the files that differ
    has_data: bool  # False if there is nothing to save
    has_tables: bool
    accepts_damage: bool = False


def plan_replacement(
    data: Settings,
    nodes: Iterable[str],
    dump: ImportFile | None,
    uploads: Mapping[str, UploadsArchive],
    salts: Mapping[str, str],
) -> ReplacementPlan:
    """Show what the import would replace, and refuse the run unless that is safe and confirmed."""
    site = data.site
    if data.repository is None:  # the nodes could not even list their uploads
        refuse_run(site.message_prefix + differences.describe_missing_consent(data, has_data=True))
    volumes = read_releases(site, nodes)
    state = read_site_state(site)
    verdict = decide_replacement(volumes, state)
    if state is None or verdict.action == Action.REFUSE:
        refuse_run(site.message_prefix + verdict.reason)
    problems, upload_bytes = [differences.describe_missing_parts(state, {*uploads, *["database"] * bool(dump)})], 0
    folders, unreached = (
        call_or_abort(find_writable_folders, expand_path(data.files), uploads["files"], site)
        if "files" in uploads and data.files
        else ({}, [])
    )
    uploads = {**uploads, **folders}
    listings = _list_uploads(
        NodeRunner(TRANSFER_TIMEOUT_SECONDS, site.root), find_active_node(volumes), [*uploads, *unreached]
    )
    problems.append(describe_left_out_folders([what for what in unreached if listings.pop(what)], site))
    limit = None if data.max_delete is None else int(data.max_delete)
    if dump:
        is_old = any(volume and dump.checksum in volume.imported for volume in volumes.values())
        remark = ". Warning: this is the same dump as in the last import" if is_old else ""
        table_count = (state.tables or 0) - state.views
        print_selection(f"database: {len(dump.tables)} tables replace the site's {table_count}{remark}")
    for what, source in uploads.items():
        difference = differences.compare_uploads(source.listing, listings[what])
        print_selection(f"{_get_title(what)}: {difference}")
        if not source.file_count and what in _TITLES:
            problems.append(f"{source.path} has no files: name the folder that has the {_TITLES[what]}")
        elif excess := differences.describe_excess_deletions(difference, site.app, limit):
            problems.append(f"{source.path}: {excess}")
        sent = difference.sent_paths
        upload_bytes += sum(round_to_blocks(item.size) for item, path in source.held.members_with_paths if path in sent)
    mode = read_mode(site)
    is_quiet = site.is_quiet or bool(mode.quiet) or not (mode.live_since or state.tables)
    has_data = bool(state.tables) or any(listings.values())
    problems.append(differences.describe_missing_consent(data, has_data=has_data, is_quiet=is_quiet))
    if problem := next(filter(None, problems), ""):
        refuse_run(site.message_prefix + problem)
    command = _format_command(data)
    return ReplacementPlan(dump, uploads, salts, command, upload_bytes, has_data, bool(state.tables), data.force)


@operation()
def require_no_other_uploads(
    uploads: Mapping[str, UploadsArchive], nodes: Iterable[str], where: ConfiguredSite
) -> Commands:
    """Refuse a plain import whose uploads the site has with other content. Run this on one node only.

    + uploads: the public (``files``) and the private files to import
    + nodes: names of all nodes in the cluster
    + where: the site
    """
    volumes = read_releases(where, nodes)
    volume = volumes.get(host.name)
    kinds = [what for what in uploads if volume and volume.running and uploads[what].checksum not in volume.imported]
    if kinds and host.state.is_executing:
        try:
            listings = _list_uploads(NodeRunner(TRANSFER_TIMEOUT_SECONDS, where.root), find_active_node(volumes), kinds)
        except NodeRefusedError as error:
            raise shell.RefusedError(str(error)) from error
        for what, listing in listings.items():
            if paths := differences.list_conflicts(uploads[what].listing, listing, where.app):
                raise shell.RefusedError(
                    f"the site has other {_TITLES[what]} under the same names: {format_names(paths)}. To take the new "
                    f"ones, add {OptionHint('replace', True)}. To keep the site's, add {OptionHint('force', True)}"
                )
    host.noop("no upload is in the way")
    yield from ()


def _get_title(what: str) -> str:
    return _TITLES.get(what) or what.removeprefix(mirror.FOLDER_PREFIX)


def _format_command(data: Settings) -> str:
    """Return the command that repeats this import."""
    paths = {name: getattr(data, name) for name in ("database", "files", "private")}
    return TaskHint(
        "import_site",
        site=data.site.label,
        replace=True,
        **{name: str(expand_path(path)) for name, path in paths.items() if path},
        confirm=data.cluster_name,
        max_delete=data.max_delete or "",
        **{name: True for name in ("live", "force") if getattr(data, name)},
    ).line


def _list_uploads(all_nodes: NodeRunner, node: str, kinds: Iterable[str]) -> dict[str, mirror.Listing]:
    request = protocol.ListUploads(list(kinds))
    return json.loads(call_with_progress(all_nodes, node, request)) if request.kinds else {}


@operation()
def replace_site_data(plan: ReplacementPlan, nodes: Iterable[str], where: Site) -> Commands:
    """Close the site, save it as a restore point, and replace its database and uploads. Run this on one node only.

    Only the uploads that differ are sent. After a failure, the site answers 503 until this is repeated or undone.

    + plan: the inputs, as ``plan_replacement`` has checked them
    + nodes: names of all nodes in the cluster
    + where: location of the site
    """
    volumes = read_releases(where, nodes)
    node, all_nodes = find_active_node(volumes), NodeRunner(TRANSFER_TIMEOUT_SECONDS, where.root)
    dump, dump_path = plan.dump, f"{UPLOAD_DIR}/webha-import-database"

    def replace_on_nodes() -> None:
        scratch_bytes = plan.upload_bytes + min(plan.upload_bytes, MAX_BUFFER_BYTES)
        needs = {SCRATCH_DIR: scratch_bytes + (dump.path.stat().st_size if dump else 0), where.root: plan.upload_bytes}
        all_nodes.run(node, require_free_space(needs, "the import"), 60)
        all_nodes.run(node, build_upload_dir_command(), 60)
        if dump:
            all_nodes.run_on_all(volumes, require_free_space({DATADIR: dump.unpacked}, "database"), 60)
            large_files.send_file(all_nodes, node, dump.path, dump_path)
        _close_and_save(all_nodes, node, plan, where)
        try:
            listings = _list_uploads(all_nodes, node, plan.uploads)  # the site was open during the plan
            sent = [_send_change(all_nodes, node, what, plan.uploads[what], listings[what]) for what in listings]
            changes = [asdict(change) for change, _ in sent]
            request = protocol.ReplaceData(
                changes,
                dump_path if dump else "",
                dump.checksum if dump else "",
                plan.salts,
                plan.has_tables,
                plan.accepts_damage,
            )
            output = call_with_progress(all_nodes, node, request)
        except (PyinfraError, OSError, ValueError) as error:
            raise PyinfraError(f"{error}. If the site answers 503, finish the import with {plan.command}") from None
        all_nodes.call_program_on_all(volumes, protocol.ServeCurrentRelease())
        notes = [*(note for _, note in sent), *output.splitlines()]
        notes += [note for source in plan.uploads.values() for note in describe_filename_problems(source.held)]
        for note in filter(None, notes + (collect_table_warnings(all_nodes, node, where.database) if dump else [])):
            add_final_note(note)

    yield from run_or_refuse(replace_on_nodes)


def _close_and_save(all_nodes: NodeRunner, node: str, plan: ReplacementPlan, where: Site) -> None:
    parts = " ".join((*["database"] * bool(plan.dump), *(what for what in plan.uploads if what in _TITLES)))
    output = call_with_progress(all_nodes, node, protocol.CloseForImport(parts, plan.command, plan.has_data))
    if point := "".join(list_final_messages(output)):
        add_final_note(f"the previous state is saved as the restore point {point}")
        add_undo_note("the import", "restore", where.name, {"point": point})


def _send_change(
    all_nodes: NodeRunner, node: str, what: str, source: UploadsArchive, listing: mirror.Listing
) -> tuple[mirror.Change, str]:
    """Send the files that the site lacks, and return the change with its summary."""
    difference = differences.compare_uploads(source.listing, listing)
    remote_path = f"{UPLOAD_DIR}/webha-import-{quote(what, safe='')}"
    with source.prepare_for_transfer(CACHE_DIR, without=source.listing.keys() - difference.sent_paths) as archive:
        large_files.send_file(all_nodes, node, archive, remote_path)
    return differences.build_change(what, source, difference, remote_path), f"{_get_title(what)}: {difference}"
