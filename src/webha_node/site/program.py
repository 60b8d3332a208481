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
    console,
    distribute,
    first_release,
    htaccess,
    incoming,
    journal,
    layout,
    outgoing,
    placing,
    serving,
)
from webha_node.site.application import Application
from webha_node.site.journal import Journal
from webha_node.site.layout import ChangeError

LOCK = ".lock"
PATIENCE = 900.0  # for work that a killed run left running, on any node


@dataclass(frozen=True)
class Values:
    """The program's configuration.

    ``root`` is the docroot, where the volume is mounted, and ``vip`` is the virtual IP under which the site is
    requested. ``database`` and ``user`` are the site's database and its MariaDB account.
    """

    root: str
    vip: str
    database: str
    user: str


def main(values: Values) -> None:
    """Run the action that the JSON request on standard input names."""
    request = json.load(sys.stdin)
    site = Application(Path(values.root), values.vip, values.database, values.user)
    try:
        if request["do"] in EACH:
            EACH[request.pop("do")](site, **request)
            return
        with alone(site.root):
            DONE[request.pop("do")](site, **request)
    except (*change.FAILURES, tarfile.TarError) as error:
        sys.exit(f"refused: {error}")


@contextmanager
def alone(root: Path) -> Generator[None]:
    """Hold the cluster-wide lock for changing releases; raise ChangeError if waiting times out.

    The lock is released if the node that holds it dies.
    """
    releases_dir = root / layout.RELEASES
    releases_dir.mkdir(mode=0o755, exist_ok=True)
    with (releases_dir / LOCK).open("w") as file:
        deadline = time.monotonic() + PATIENCE
        while True:
            try:
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > deadline:
                    raise ChangeError(
                        "another run is still changing the site's release: look for the process 'node.pyz site' on the nodes"
                    ) from None
                time.sleep(0.5)
        yield


def place(site: Application, release: str, archive: str, what: dict[str, Any]) -> None:
    """Unpack a release next to the current one, and delete ``archive`` even if that fails.

    ``what`` is the release's metadata.
    """
    try:
        placing.place(site.root, Path(archive), release, what)
    finally:
        Path(archive).unlink(missing_ok=True)


def update(site: Application, release: str, before: str) -> None:
    """Make an unpacked release the current one.

    ``before`` is the release name to give to code that is still stored directly at the top of the volume.
    """
    unfinish(site)
    if layout.running(site.root) != release:
        tell(site, change.change(site, release, before, print))
    serving.note(site.root)


def unfinish(site: Application, asked: bool = False) -> None:
    """Revert an interrupted release change, or finish it if it was past the point of no return.

    ``requested`` means that the user asked for just this, so it is not reported as a failure.
    """
    entry = journal.read(site.root)
    if entry is not None and entry.unfinished:
        for release in (entry.old, entry.new):  # the change may have been started on another node
            if distribute.lacking(site.root, release):
                distribute.spread(site.root, release)
        tell(site, change.back(site, entry), asked)
    serving.note(site.root)


def rollback(site: Application, release: str, restore: bool) -> None:
    """Return to a release that is still stored; with ``restore``, restore its database as well."""
    unfinish(site)
    if layout.running(site.root) != release:
        entry = (
            change.roll_back(site, release) if restore else change.change(site, release, release, print, change.ASKED)
        )
        tell(site, entry, asked=restore)
    serving.note(site.root)


def remove(site: Application, releases: list[str]) -> None:
    for release in releases:
        placing.remove(site.root, release)


def begin(site: Application, release: str) -> None:
    """Make an unpacked release the current one on a volume that has none yet."""
    first_release.begin(site.root, release)
    serving.reload(site.root)  # after a reset, PHP may still hold the previous site's code
    serving.note(site.root)


def spread(site: Application, release: str) -> None:
    """Unpack a local-disk release from the volume onto this node's disk."""
    distribute.spread(site.root, release)


def follow(site: Application) -> None:
    """Switch this node's web server to the current release, and empty its page cache."""
    serving.follow(site.root)
    serving.empty_page_cache()


def bring(site: Application, what: str, path: str, checksum: str, files: int | None = None) -> None:
    """Import a database dump or an archive of uploads from ``path``, and then delete that file.

    ``what`` is ``database`` or ``files``. The argument ``files`` is the number of files in the archive.
    """
    try:
        if what == "database":
            incoming.take_database(site, site.database, Path(path), checksum)
            first_page(site)
            if line := htaccess.sentence(htaccess.noted(site.root)):
                print(line)
        else:
            incoming.take_files(site.root, Path(path), checksum, files)
    finally:
        Path(path).unlink(missing_ok=True)


def first_page(site: Application) -> None:
    """Raise ChangeError unless the imported site serves its front page.

    The request also fills the caches, so that visitors do not have to wait for that. Does nothing if no web server is
    running.
    """
    if not serving.PID.exists():
        return
    try:
        site.answers(closed=True)
    except ChangeError as error:
        raise ChangeError(f"the database is imported, but {error}") from error


def export(site: Application) -> None:
    print(outgoing.export(site.root, site.database))


def rebuild(site: Application) -> None:
    """Discard all of the site's caches."""
    site.rebuild(layout.running(site.root) or "")


def drush(site: Application, words: list[str]) -> None:
    """Run the site's own drush with the arguments ``words``, passing on its output and exit status."""
    sys.exit(console.drush(site.root, site.host, words))


def tell(site: Application, entry: Journal, asked: bool = False) -> None:
    """Print the result of a release change as the last line of output, in JSON.

    The result names the current release, the other release, and the reason if the change was reverted.
    """
    current_release = layout.running(site.root)
    other_release = entry.old if current_release == entry.new else entry.new
    reason = "" if asked or entry.phase == "done" else entry.why
    print(json.dumps({"running": current_release, "before": other_release, "why": reason}))


# Actions that all nodes run at the same time, each for itself, without the cluster-wide lock.
EACH: dict[str, Callable[..., None]] = {"follow": follow, "spread": spread, "drush": drush}
DONE: dict[str, Callable[..., None]] = {
    "place": place,
    "begin": begin,
    "update": update,
    "return": partial(unfinish, asked=True),
    "rollback": rollback,
    "remove": remove,
    "bring": bring,
    "export": export,
    "rebuild": rebuild,
}
