"""Import and export a site, and run its drush.

Each operation runs once, on the active node, where the site's writes happen.
"""

import shlex
import time
from collections.abc import Iterable, Mapping
from contextlib import ExitStack
from pathlib import Path

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.galera.datadir import DATADIR
from webha.ground import shell
from webha.ground.cache_dir import CACHE_DIR
from webha.ground.manifest import SCRATCH_DIR, UPLOAD_DIR
from webha.ground.verdict import Action
from webha.machine.operations import Commands, build_upload_dir_command, require_free_space
from webha.run.fact_cache import operation
from webha.run.node_progress import call_with_progress
from webha.run.remote import CommandError, NodeRunner, needs_action, run_or_refuse
from webha.run.summary import add_final_note, add_program_output
from webha.site.facts import read_releases
from webha.site.operations import find_active_node, read_site_state
from webha.site.release_decisions import decide_import
from webha.site.transfer import large_files
from webha.site.transfer.empty_files import is_import_intact
from webha.site.transfer.inputs import ImportFile
from webha.site.transfer.report import collect_table_warnings
from webha.site.transfer.uploads import UploadsArchive, describe_filename_problems
from webha_node import protocol
from webha_node.site.apps import APPS
from webha_node.site.model import Site
from webha_node.site.transfer.exporter import CODE_ARCHIVE, DATABASE_ARCHIVE, EXPORT_DIR_PREFIX, UPLOADS_ARCHIVE
from webha_node.site.unpacking import MAX_BUFFER_BYTES
from webha_node.system.disk_space import refuse_if_disk_fills
from webha_node.system.hints import OptionHint, TaskHint

# Long enough to transfer a whole site over a slow link, or to write half a million uploads to the volume. A node that
# dies is detected earlier.
TRANSFER_TIMEOUT_SECONDS = 24 * 3600


@operation()
def import_data(
    what: str,
    path: ImportFile | None,
    nodes: Iterable[str],
    where: Site,
    salts: Mapping[str, str] | None = None,
    *,
    accepts_damage: bool = False,
) -> Commands:
    """Import a database dump or an archive of uploads into the site. Run this on one node only.

    If the same file was imported before, this only repairs uploads that are empty on the volume. An interrupted import
    of uploads continues, while that of a database starts again from the beginning.
    Refuses if the site has no code yet, and refuses a dump if the database already has tables.

    + what: ``database`` for a dump, ``files`` for uploads, or ``private`` for Drupal's private files
    + path: the validated file to import, or None to do nothing
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + salts: with a dump of WordPress, the constants of its old server on which cookies and encrypted values depend
    + accepts_damage: import a dump although values change, or views and triggers fail
    """
    if path is None:
        host.noop(f"no {what} given")
        return
    volumes = read_releases(where, nodes)
    site, uploads = read_site_state(where), path if isinstance(path, UploadsArchive) else None
    verdict = decide_import(volumes.get(host.name), site, what, path.checksum)
    needs_repair = False
    if uploads and site and verdict.action == Action.NOTHING:
        needs_repair = not is_import_intact(uploads, where.root, APPS[site.app or "drupal"], private=what == "private")
    if not needs_repair and not needs_action(verdict):
        return
    active_node = find_active_node(volumes)
    all_nodes, remote_path = NodeRunner(TRANSFER_TIMEOUT_SECONDS, where.root), f"{UPLOAD_DIR}/webha-import-{what}"

    request = protocol.ImportFile(
        what=what,
        path=remote_path,
        checksum=path.checksum,
        files=uploads.file_count if uploads else None,
        unpacked_bytes=uploads.unpacked_bytes if uploads else 0,
        salts=salts or None,
        accepts_damage=accepts_damage,
    )

    def send_and_import() -> None:
        with ExitStack() as stack:
            with refuse_if_disk_fills():
                file_to_send = stack.enter_context(uploads.prepare_for_transfer(CACHE_DIR)) if uploads else path.path
            all_nodes.run(active_node, build_upload_dir_command(), 60)
            is_sent = large_files.is_already_sent(all_nodes, active_node, file_to_send, remote_path)
            needs = {SCRATCH_DIR: 0 if is_sent else file_to_send.stat().st_size}
            if uploads:  # the node checks the volume, which may already have some of them
                needs[SCRATCH_DIR] += min(uploads.unpacked_bytes, MAX_BUFFER_BYTES)
            all_nodes.run(active_node, require_free_space(needs, what), 60)
            if path.unpacked:  # a node whose disk is full leaves the cluster
                all_nodes.run_on_all(volumes, require_free_space({DATADIR: path.unpacked}, what), 60)
            if not is_sent:
                large_files.send_file(all_nodes, active_node, file_to_send, remote_path)
            output = call_with_progress(all_nodes, active_node, request)
        warnings = (
            describe_filename_problems(uploads.held)
            if uploads
            else collect_table_warnings(all_nodes, active_node, where.database)
        )
        for line in [*output.splitlines(), *warnings]:
            add_final_note(line)

    yield from run_or_refuse(send_and_import)


@operation()
def export_site(
    into: str | None, name_of: str, nodes: Iterable[str], where: Site, *, point: str = "", until: str = ""
) -> Commands:
    """Export the site's code, database and uploads to a new directory on the control machine.

    Run this on one node only. Refuses if the directory already exists.

    + into: the directory to create, or None to name it after the cluster and the current time
    + name_of: name of the cluster, used in the default directory name
    + nodes: names of all nodes in the cluster
    + where: location of the site
    + point: export this restore point, or ``latest``, instead of the running site
    + until: roll that point's database forward to this time
    """
    volumes = read_releases(where, nodes)
    active_node = find_active_node(volumes)
    site = read_site_state(where)
    folder = Path(into or f"export-{name_of}-{time.strftime('%Y%m%d-%H%M%S')}").expanduser()
    if not point and (site is None or site.code != "complete" or not site.is_installed):
        raise shell.RefusedError(f"there is no site to export: run {TaskHint('status')}")
    if folder.exists():
        raise shell.RefusedError(
            f"{folder} already exists on the control machine: name another one, {OptionHint('to', 'FOLDER')}"
        )
    all_nodes = NodeRunner(TRANSFER_TIMEOUT_SECONDS, where.root)

    def export_and_download() -> None:
        request = protocol.ExportPoint(point, until) if point else protocol.ExportSite()
        *notes, remote_path = call_with_progress(all_nodes, active_node, request).strip().splitlines()
        for note in notes if point else ():
            add_final_note(note)
        if not remote_path.startswith(f"{SCRATCH_DIR}/{EXPORT_DIR_PREFIX}"):
            raise PyinfraError(
                f"the export on {active_node} returned {remote_path!r} instead of the path of its archives: run this "
                "again"
            )
        try:
            archives = [f"{remote_path}/{filename}" for filename in (CODE_ARCHIVE, DATABASE_ARCHIVE, UPLOADS_ARCHIVE)]
            large_files.download_files(all_nodes, active_node, archives, folder)
            (folder / ".gitignore").write_text("*\n", encoding="utf-8")  # wherever the folder is
        finally:
            all_nodes.run(active_node, shell.build_command("rm", "-rf", "--", remote_path), 60)
        add_final_note(f"the site is in {folder}/: {CODE_ARCHIVE}, {DATABASE_ARCHIVE}, {UPLOADS_ARCHIVE}")

    yield from run_or_refuse(export_and_download)


@operation()
def drush(line: str | None, nodes: Iterable[str], where: Site) -> Commands:
    """Run the site's own drush on the active node, as the web server's user, and print its output.

    Run this on one node only.

    + line: the arguments for drush, as one shell-quoted string; None is refused
    + nodes: names of all nodes in the cluster
    + where: location of the site
    """
    if line is None:
        raise shell.RefusedError('no drush command was given; say what to run: --data run="status"')
    active_node = find_active_node(read_releases(where, nodes))
    all_nodes = NodeRunner(TRANSFER_TIMEOUT_SECONDS, where.root)

    def run_drush() -> None:
        try:
            output = all_nodes.call_program(active_node, protocol.RunDrush(words=shlex.split(line)))
            add_program_output(output.rstrip())
        except CommandError as error:
            add_program_output(error.stdout.rstrip())
            raise
        except ValueError as error:
            raise PyinfraError(f"run={line!r} is not a valid command line: {error}") from error

    yield from run_or_refuse(run_drush)
