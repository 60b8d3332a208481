"""The node program that performs one action on the site's releases for a run.

It reads a request (:mod:`webha_node.protocol`) from standard input and prints messages to standard output. The
request's fields are its handler's arguments.

It exits with status 1 and a message on standard error if it refuses the request, or fails without changing anything. A
change that was rolled back automatically exits with status 0: the other nodes must follow it first, and the run reports
the failure afterwards.
"""

import json
import os
import sys
import tarfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from webha_node import protocol
from webha_node.gluster import healing
from webha_node.site import (
    change,
    closure,
    code_repair,
    drush_runner,
    first_release,
    journal,
    layout,
    local_releases,
    migrations,
    mode,
    own_settings,
    release_store,
    replacement,
    shared_changes,
    versions,
    web_server,
    writable,
)
from webha_node.site.application import RESTORE_PID_FILE, Application, UpdateCommands
from webha_node.site.cleaning import processes, sessions
from webha_node.site.editing import promotion, record
from webha_node.site.journal import REASON_REQUESTED, Journal
from webha_node.site.model import Site, select_site
from webha_node.site.release_lock import lock_releases
from webha_node.site.transfer import exporter, importer
from webha_node.site.updates import checks, downloads
from webha_node.sql import database
from webha_node.system.disk_space import refuse_if_disk_fills
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError, exit_with_error
from webha_node.system.sites import MOUNT_CACHE_SECONDS, get_site_path, get_site_root, get_volume_mount
from webha_node.values import load_values
from webha_node.web import apache, object_cache

Values = Site


def main(first_site: Site) -> None:
    """Run the action that the JSON request on standard input names."""
    try:
        request = protocol.decode_request(sys.stdin.read(), PER_NODE_ACTIONS | LOCKED_ACTIONS)
        application = Application(select_site(first_site, request.site))
        if type(request) in PER_NODE_ACTIONS:
            PER_NODE_ACTIONS[type(request)](application, **request.arguments)
            return
        with lock_releases(application.root):
            LOCKED_ACTIONS[type(request)](application, **request.arguments)
    except (*change.CHANGE_ERRORS, tarfile.TarError) as error:
        exit_with_error(error)


@refuse_if_disk_fills()
def add_release(application: Application, release: str, archive: str, what: dict[str, Any], base: str = "") -> None:
    """Unpack a release next to the current one, and delete ``archive`` even if that fails.

    ``what`` is the release's metadata.
    """
    try:
        release_store.add_release(application.root, Path(archive), release, what, base)
    finally:
        Path(archive).unlink(missing_ok=True)


def activate_release(application: Application, release: str, before: str, **commands: Any) -> None:
    """Make an unpacked release the current one. ``commands`` are the fields of ``UpdateCommands``.

    ``before`` is the release name to give to code that is still stored directly at the top of the volume.
    """
    recover_interrupted_change(application)
    current, update = layout.get_current_release(application.root), UpdateCommands(**commands)
    if current != release:
        if not update.discards_edits:
            record.require_no_edits(application.root)
        if current and not update.allows_downgrade:
            _require_no_downgrade(application.root, current, release)
        if current and not update.keeps_shared_files:
            shared_changes.require_effective_changes(application.root, current, release)
        writable.create_folders(application.root, release)
        entry = change.change_release(application, release, before, print, commands=update)
        print_change_result(application, entry)
    web_server.record_served_release(application.root)


def _require_no_downgrade(root: Path, current: str, release: str) -> None:
    if downgrades := versions.find_downgrades(root, current, release):
        raise ChangeRefusedError(
            f"this would undo updates, which may be security fixes: {', '.join(downgrades[:10])}. Deploy code that has "
            f"them, such as the newest commit. If you want the older versions, add {OptionHint('downgrade', True)}"
        )


def set_mode(application: Application, quiet: str) -> None:
    mode.write_mode(application.root, quiet)
    time.sleep(MOUNT_CACHE_SECONDS)


def run_after_commands(application: Application, **commands: Any) -> None:
    change.run_due_commands(application, UpdateCommands(**commands))


def recover_interrupted_change(application: Application, requested: bool = False) -> None:
    """Revert an interrupted release change, or finish it if it was past the point of no return.

    ``requested`` means that the user asked for just this, so it is not reported as a failure.
    """
    entry = journal.read_entry(application.root)
    if entry is not None and entry.is_unfinished:
        for release in (entry.old, entry.new):  # the change may have been started on another node
            local_releases.fetch_if_missing(application.root, release)
        print_change_result(application, change.revert_change(application, entry), requested)
    web_server.record_served_release(application.root)


def roll_back_release(application: Application, release: str, restore: bool, dumps_database: bool = True) -> None:
    """Return to a release that is still stored; with ``restore``, restore its database as well."""
    recover_interrupted_change(application)
    if layout.get_current_release(application.root) != release:
        writable.create_folders(application.root, release)
        if restore:
            entry = change.roll_back_with_database(application, release)
        else:
            commands = UpdateCommands(dumps_database=dumps_database)
            entry = change.change_release(application, release, release, print, REASON_REQUESTED, commands=commands)
        # Releases are pruned in the order of this time, so the rejected one goes first.
        os.utime(layout.get_metadata_path(application.root, release))
        print_change_result(application, entry, requested=restore)
    web_server.record_served_release(application.root)


def remove_releases(application: Application, releases: list[str]) -> None:
    for release in releases:
        release_store.remove_release(application.root, release)
    release_store.remove_expired_dumps(application.root)


def remove_local_copies(application: Application, releases: list[str]) -> None:
    local_releases.remove_local_copies(application.root, releases)


def activate_first_release(application: Application, release: str, without_settings: bool = False) -> None:
    """Make an unpacked release the current one on a volume that has none yet, and print the files left out."""
    print("\n".join(first_release.activate_first_release(application.root, release, without_settings)))
    # After a reset, PHP may still hold the previous site's code.
    web_server.reload_with_current_release(application.root)


def create_writable_folders(application: Application) -> None:
    """Create the current release's writable folders on the volume. Does nothing for code that is not a release."""
    if release := layout.get_current_release(application.root):
        local_releases.fetch_if_missing(application.root, release)
        writable.create_folders(application.root, release)
        if not release.endswith(layout.LOCAL_SUFFIX):
            layout.switch_release(application.root, release)  # links the folders at the top of the docroot


@refuse_if_disk_fills()
def fetch_local_release(application: Application, release: str) -> None:
    """Unpack a local-disk release from the volume onto this node's disk."""
    local_releases.ensure_local_copy(application.root, release)


def serve_current_release(application: Application) -> None:
    """Switch this node's web server to the current release, and empty its object cache and page cache."""
    web_server.follow_current_release(application.root)
    unblock_pages_after_failed_copy(application)
    object_cache.empty_cache(application.root)  # the address may have moved here while another node did the work
    apache.empty_page_cache()


def unblock_pages_after_failed_copy(application: Application) -> None:
    """Open the site on a node where a copy or a restore failed, once another node has replaced the data."""
    pid_file = get_site_path(RESTORE_PID_FILE, application.root)
    if not pid_file.exists() or pid_file.read_text() != "1":
        return
    if not replacement.read_marker(application.root) and not importer.is_importing(application.site.database):
        pid_file.unlink()


def print_identical_settings(application: Application, other: str) -> None:
    other_root = get_site_root(get_volume_mount(application.root), other)
    print("\n".join(own_settings.list_identical_files(application.root, other_root)))


def set_closing_message(application: Application, message: str | None) -> None:
    root = application.root
    if message is None and (root / closure.MARKER).exists():
        command = TaskHint("clean", site=application.site.name, confirm="CLUSTER")
        raise ChangeRefusedError(f"the site was closed because it was hacked: patch it, and open it with {command}")
    if message is not None:
        processes.require_closing_rule(root, closure.get_unavailable_page(root))
    closure.set_marker(root / closure.OWNER_MARKER, message is not None, message or "")


def follow_mode(application: Application) -> None:
    mode.follow_mode(application.root)
    closure.follow_marker(application.root)


def check_front_page(application: Application) -> None:
    print(application.describe_page_failure())


def repair_code(application: Application) -> None:
    """Undo changes to this node's copy of the release, and print where the changed files were moved, if anywhere."""
    print(code_repair.repair_current_release(application.root) or "")


def import_database_or_uploads(
    application: Application,
    what: str,
    path: str,
    checksum: str,
    files: int | None = None,
    *,
    unpacked_bytes: int = 0,
    salts: dict[str, str] | None = None,
    accepts_damage: bool = False,
) -> None:
    """Import a database dump or an archive of uploads from ``path``, and then delete that file.

    ``what`` is ``database``, ``files`` or ``private``. The argument ``files`` is the number of files in the archive.
    """
    try:
        if what == "database":
            importer.import_database(application, Path(path), checksum, salts=salts, accepts_damage=accepts_damage)
            reopen_imported_site(application)
            verify_imported_front_page(application)
        else:
            importer.import_uploads(
                application.root, Path(path), checksum, files, private=what == "private", unpacked_bytes=unpacked_bytes
            )
    finally:
        Path(path).unlink(missing_ok=True)


def reopen_imported_site(application: Application) -> None:
    """Open a site that a failed copy or restore has left closed, because the owner has imported a database instead."""
    if unfinished := replacement.read_marker(application.root):
        print(
            f"The site is open again, but the interrupted {unfinished.kind} may have changed its uploads and its code."
        )
        replacement.clear_marker(application.root)
        unblock_pages_after_failed_copy(application)


def verify_imported_front_page(application: Application) -> None:
    """Raise ChangeError unless the imported site serves its front page.

    The request also fills the caches, so that visitors do not have to wait for that. Does nothing if no web server is
    running.
    """
    if not apache.APACHE_PID_FILE.exists():
        return
    try:
        application.wait_for_front_page(closed=True)
    except ChangeError as error:
        raise ChangeError(f"the database is imported, but {error}") from error


@refuse_if_disk_fills()
def export_site(application: Application) -> None:
    if unfinished := replacement.read_marker(application.root):
        raise ChangeRefusedError(unfinished.describe())
    brick = load_values(healing.LocalBrick, "docroot-keeper")
    print(exporter.create_export_archives(application.root, application.site.database, brick))


def rebuild_caches(application: Application) -> None:
    """Discard all of the site's caches after a restore, which may also have removed writable folders.

    A staging site has none before its first copy.
    """
    create_writable_folders(application)
    if not application.site.further_name or database.run_sql(f"SHOW TABLES FROM `{application.site.database}`"):
        application.rebuild_caches(layout.get_current_release(application.root) or "")


def run_drush(application: Application, words: list[str]) -> None:
    """Run the site's own drush with the arguments ``words``, passing on its output and exit status."""
    if status := drush_runner.run_drush(application.root, application.site.vip, words):
        print(f"drush exited with status {status}", file=sys.stderr)
    sys.exit(status)


def print_change_result(application: Application, entry: Journal, requested: bool = False) -> None:
    """Print the result of a release change as the last line of output, in JSON.

    The result names the current release, the other release, the reason if the change was reverted, and whether the
    database was changed.
    """
    current_release = layout.get_current_release(application.root)
    other_release = entry.old if current_release == entry.new else entry.new
    reason = "" if requested or entry.phase == "done" else entry.why
    print(json.dumps({"running": current_release, "before": other_release, "why": reason, "schema": entry.schema}))


# Actions that all nodes run at the same time, each for itself, without the cluster-wide lock.
PER_NODE_ACTIONS: dict[type[protocol.SiteRequest], Callable[..., None]] = {
    protocol.ServeCurrentRelease: serve_current_release,
    protocol.FetchRelease: fetch_local_release,
    protocol.RemoveLocalCopies: remove_local_copies,
    protocol.CheckFrontPage: check_front_page,
    protocol.CompareSettings: print_identical_settings,
    protocol.CheckUpdates: checks.check_for_updates,
    protocol.DownloadUpdates: downloads.download_updates,
    protocol.RunDrush: run_drush,
    protocol.RepairCode: repair_code,
    protocol.ShareFiles: lambda application, app: migrations.share_files(application.root, app),
    protocol.ShareNewSessions: lambda application: migrations.share_new_sessions(application.root),
    protocol.HandOverFiles: lambda application: migrations.hand_over_files(application.root),
    protocol.SetSiteClosed: processes.set_site_closed,
    protocol.SetClosingMessage: set_closing_message,
    protocol.SetMode: set_mode,
    protocol.FollowMode: follow_mode,
    protocol.StopSite: processes.stop_site,
}
LOCKED_ACTIONS: dict[type[protocol.SiteRequest], Callable[..., None]] = {
    protocol.AddRelease: add_release,
    protocol.ActivateFirstRelease: activate_first_release,
    protocol.ActivateRelease: activate_release,
    protocol.RunAfterCommands: run_after_commands,
    protocol.RecoverChange: partial(recover_interrupted_change, requested=True),
    protocol.RollBackRelease: roll_back_release,
    protocol.RemoveReleases: remove_releases,
    protocol.ImportFile: import_database_or_uploads,
    protocol.PackEdits: promotion.pack_edits,
    protocol.ForgetEdits: promotion.forget_promoted,
    protocol.EmptySessions: sessions.empty_sessions,
    protocol.ExportSite: export_site,
    protocol.RebuildCaches: rebuild_caches,
    protocol.CreateWritableFolders: create_writable_folders,
}
