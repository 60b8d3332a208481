"""The node program that performs one action on the site's releases for a run.

It reads a JSON request from standard input and prints messages to standard output. The request's ``do`` selects the
handler, and its other keys are the handler's arguments.

It exits with status 1 and a message on standard error if it refuses the request, or fails without changing anything. A
change that was rolled back automatically exits with status 0: the other nodes must follow it first, and the run reports
the failure afterwards.
"""

import fcntl
import json
import sys
import tarfile
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from webha_node.site import (
    change,
    code_repair,
    drush_runner,
    first_release,
    journal,
    layout,
    local_releases,
    release_store,
    web_server,
    writable,
)
from webha_node.site.application import Application
from webha_node.site.journal import Journal
from webha_node.site.transfer import exporter, importer
from webha_node.system.refusal import ChangeError, ChangeRefusedError, exit_with_error
from webha_node.web import apache

LOCK_FILE = ".lock"
LOCK_TIMEOUT_SECONDS = 900.0  # for work that a killed run left running, on any node


@dataclass(frozen=True)
class Values:
    """The program's configuration.

    ``root`` is the docroot, where the volume is mounted, and ``vip`` is the virtual IP under which the site is
    requested. ``database`` and ``user`` are the site's database and its MariaDB account. ``hosts`` are the site's
    names, separated by spaces.
    """

    root: str
    vip: str
    database: str
    user: str
    hosts: str


def main(values: Values) -> None:
    """Run the action that the JSON request on standard input names."""
    request = json.load(sys.stdin)
    site = Application(Path(values.root), values.vip, values.database, values.user, values.hosts.split())
    try:
        if request["do"] in PER_NODE_ACTIONS:
            PER_NODE_ACTIONS[request.pop("do")](site, **request)
            return
        with lock_releases(site.root):
            LOCKED_ACTIONS[request.pop("do")](site, **request)
    except (*change.CHANGE_ERRORS, tarfile.TarError) as error:
        exit_with_error(error)


@contextmanager
def lock_releases(root: Path) -> Generator[None]:
    """Hold the cluster-wide lock for changing releases; raise ChangeError if waiting times out.

    The lock is released if the node that holds it dies.
    """
    releases_dir = root / layout.RELEASES_DIR
    releases_dir.mkdir(mode=0o755, exist_ok=True)
    with (releases_dir / LOCK_FILE).open("w") as file:
        deadline = time.monotonic() + LOCK_TIMEOUT_SECONDS
        while True:
            try:
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise ChangeRefusedError(
                        "another run is still changing the site's release: look for the process 'node.pyz site' on "
                        "the nodes"
                    ) from None
                time.sleep(0.5)
        yield


def add_release(site: Application, release: str, archive: str, what: dict[str, Any]) -> None:
    """Unpack a release next to the current one, and delete ``archive`` even if that fails.

    ``what`` is the release's metadata.
    """
    try:
        release_store.add_release(site.root, Path(archive), release, what)
    finally:
        Path(archive).unlink(missing_ok=True)


def activate_release(site: Application, release: str, before: str) -> None:
    """Make an unpacked release the current one.

    ``before`` is the release name to give to code that is still stored directly at the top of the volume.
    """
    recover_interrupted_change(site)
    if layout.get_current_release(site.root) != release:
        writable.create_folders(site.root, release)
        print_change_result(site, change.change_release(site, release, before, print))
    web_server.record_served_release(site.root)


def recover_interrupted_change(site: Application, requested: bool = False) -> None:
    """Revert an interrupted release change, or finish it if it was past the point of no return.

    ``requested`` means that the user asked for just this, so it is not reported as a failure.
    """
    entry = journal.read_entry(site.root)
    if entry is not None and entry.is_unfinished:
        for release in (entry.old, entry.new):  # the change may have been started on another node
            if local_releases.needs_local_copy(site.root, release):
                local_releases.ensure_local_copy(site.root, release)
        print_change_result(site, change.revert_change(site, entry), requested)
    web_server.record_served_release(site.root)


def roll_back_release(site: Application, release: str, restore: bool) -> None:
    """Return to a release that is still stored; with ``restore``, restore its database as well."""
    recover_interrupted_change(site)
    if layout.get_current_release(site.root) != release:
        writable.create_folders(site.root, release)
        entry = (
            change.roll_back_with_database(site, release)
            if restore
            else change.change_release(site, release, release, print, change.REASON_REQUESTED)
        )
        print_change_result(site, entry, requested=restore)
    web_server.record_served_release(site.root)


def remove_releases(site: Application, releases: list[str]) -> None:
    for release in releases:
        release_store.remove_release(site.root, release)


def activate_first_release(site: Application, release: str) -> None:
    """Make an unpacked release the current one on a volume that has none yet."""
    first_release.activate_first_release(site.root, release)
    web_server.reload_with_current_release(site.root)  # after a reset, PHP may still hold the previous site's code
    web_server.record_served_release(site.root)


def create_writable_folders(site: Application) -> None:
    """Create the current release's writable folders on the volume. Does nothing for code that is not a release."""
    if release := layout.get_current_release(site.root):
        if local_releases.needs_local_copy(site.root, release):
            local_releases.ensure_local_copy(site.root, release)
        writable.create_folders(site.root, release)
        if not release.endswith(layout.LOCAL_SUFFIX):
            layout.switch_release(site.root, release)  # links the folders at the top of the docroot


def fetch_local_release(site: Application, release: str) -> None:
    """Unpack a local-disk release from the volume onto this node's disk."""
    local_releases.ensure_local_copy(site.root, release)


def serve_current_release(site: Application) -> None:
    """Switch this node's web server to the current release, and empty its page cache."""
    web_server.follow_current_release(site.root)
    apache.empty_page_cache()


def repair_code(site: Application) -> None:
    """Undo changes to this node's copy of the release, and print where the changed files were moved, if anywhere."""
    print(code_repair.repair_current_release(site.root) or "")


def import_database_or_uploads(
    site: Application, what: str, path: str, checksum: str, files: int | None = None
) -> None:
    """Import a database dump or an archive of uploads from ``path``, and then delete that file.

    ``what`` is ``database``, ``files`` or ``private``. The argument ``files`` is the number of files in the archive.
    """
    try:
        if what == "database":
            importer.import_database(site, site.database, Path(path), checksum)
            verify_imported_front_page(site)
        else:
            importer.import_uploads(site.root, Path(path), checksum, files, private=what == "private")
    finally:
        Path(path).unlink(missing_ok=True)


def verify_imported_front_page(site: Application) -> None:
    """Raise ChangeError unless the imported site serves its front page.

    The request also fills the caches, so that visitors do not have to wait for that. Does nothing if no web server is
    running.
    """
    if not apache.APACHE_PID_FILE.exists():
        return
    try:
        site.wait_for_front_page(closed=True)
    except ChangeError as error:
        raise ChangeError(f"the database is imported, but {error}") from error


def export_site(site: Application) -> None:
    print(exporter.create_export_archives(site.root, site.database))


def rebuild_caches(site: Application) -> None:
    """Discard all of the site's caches after a restore, which may also have removed writable folders."""
    create_writable_folders(site)
    site.rebuild_caches(layout.get_current_release(site.root) or "")


def run_drush(site: Application, words: list[str]) -> None:
    """Run the site's own drush with the arguments ``words``, passing on its output and exit status."""
    if status := drush_runner.run_drush(site.root, site.host, words):
        print(f"drush exited with status {status}", file=sys.stderr)
    sys.exit(status)


def print_change_result(site: Application, entry: Journal, requested: bool = False) -> None:
    """Print the result of a release change as the last line of output, in JSON.

    The result names the current release, the other release, and the reason if the change was reverted.
    """
    current_release = layout.get_current_release(site.root)
    other_release = entry.old if current_release == entry.new else entry.new
    reason = "" if requested or entry.phase == "done" else entry.why
    print(json.dumps({"running": current_release, "before": other_release, "why": reason}))


# Actions that all nodes run at the same time, each for itself, without the cluster-wide lock.
PER_NODE_ACTIONS: dict[str, Callable[..., None]] = {
    "follow": serve_current_release,
    "spread": fetch_local_release,
    "drush": run_drush,
    "repair": repair_code,
}
LOCKED_ACTIONS: dict[str, Callable[..., None]] = {
    "place": add_release,
    "begin": activate_first_release,
    "update": activate_release,
    "return": partial(recover_interrupted_change, requested=True),
    "rollback": roll_back_release,
    "remove": remove_releases,
    "bring": import_database_or_uploads,
    "export": export_site,
    "rebuild": rebuild_caches,
    "writable": create_writable_folders,
}
