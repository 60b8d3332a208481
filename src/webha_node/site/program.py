"""What a run asks of the site's releases, one thing at a time: JSON on standard input, sentences on standard output.

Ends with 1 and a sentence on standard error where it refuses, or where nothing came of it and nothing was changed. A change that went
back by itself ends with 0: the other nodes have to follow it, and the run says so after them.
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
PATIENCE = 900.0  # seconds for what a killed run left at work, on whatever node


@dataclass(frozen=True)
class Values:
    """The docroot, where the volume is mounted; the virtual IP, by which the site is asked; the site's database and its account there."""

    root: str
    vip: str
    database: str
    user: str


def main(values: Values) -> None:
    """Do what standard input says."""
    asked = json.load(sys.stdin)
    site = Application(Path(values.root), values.vip, values.database, values.user)
    try:
        if asked["do"] in EACH:
            EACH[asked.pop("do")](site, **asked)
            return
        with alone(site.root):
            DONE[asked.pop("do")](site, **asked)
    except (*change.FAILURES, tarfile.TarError) as error:
        sys.exit(f"refused: {error}")


@contextmanager
def alone(root: Path) -> Generator[None]:
    """Be the only one on all nodes who changes releases; a node that dies lets go. Raises ChangeError where somebody does for too long."""
    releases = root / layout.RELEASES
    releases.mkdir(mode=0o755, exist_ok=True)
    with (releases / LOCK).open("w") as file:
        end = time.monotonic() + PATIENCE
        while True:
            try:
                fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if time.monotonic() > end:
                    raise ChangeError(
                        "another run is still changing the site's release: look for the process 'node.pyz site' on the nodes"
                    ) from None
                time.sleep(0.5)
        yield


def place(site: Application, release: str, archive: str, what: dict[str, Any]) -> None:
    """Unpack a release beside the running one; the ``archive`` goes in any case."""
    try:
        placing.place(site.root, Path(archive), release, what)
    finally:
        Path(archive).unlink(missing_ok=True)


def update(site: Application, release: str, before: str) -> None:
    """Make a placed release the running one. ``before``: what the code at the volume's top is called, where it lies there."""
    unfinish(site)
    if layout.running(site.root) != release:
        tell(site, change.change(site, release, before, print))
    serving.note(site.root)


def unfinish(site: Application, asked: bool = False) -> None:
    """Go back from what was cut off; ``asked``: this and nothing else."""
    entry = journal.read(site.root)
    if entry is not None and entry.unfinished:
        for one in (entry.old, entry.new):  # on this node, which may not be the one that began it
            if distribute.lacking(site.root, one):
                distribute.spread(site.root, one)
        tell(site, change.back(site, entry), asked)
    serving.note(site.root)


def rollback(site: Application, release: str, restore: bool) -> None:
    """Return to a release that is still there. ``restore``: to its database, too."""
    unfinish(site)
    if layout.running(site.root) != release:
        ended = (
            change.roll_back(site, release) if restore else change.change(site, release, release, print, change.ASKED)
        )
        tell(site, ended, asked=restore)
    serving.note(site.root)


def remove(site: Application, releases: list[str]) -> None:
    for one in releases:
        placing.remove(site.root, one)


def begin(site: Application, release: str) -> None:
    """Make a placed release the first one of a volume that holds none."""
    first_release.begin(site.root, release)
    serving.reload(site.root)  # after a reset, PHP may still hold the previous site's code
    serving.note(site.root)


def spread(site: Application, release: str) -> None:
    """Have a release of the nodes' disks on this one's."""
    distribute.spread(site.root, release)


def follow(site: Application) -> None:
    """Have this node's web server run what the volume says, and forget the pages from before the change."""
    serving.follow(site.root)
    serving.empty_page_cache()


def bring(site: Application, what: str, path: str, checksum: str, files: int | None = None) -> None:
    """Take somebody's ``database`` or ``files``, a file on this node that goes afterwards; there are so many ``files`` in it."""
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
    """See that the imported site serves a page, where a web server runs; it fills the caches, for which visitors would wait. Raises ChangeError."""
    if not serving.PID.exists():
        return
    try:
        site.answers(closed=True)
    except ChangeError as error:
        raise ChangeError(f"the database is imported, but {error}") from error


def export(site: Application) -> None:
    print(outgoing.export(site.root, site.database))


def rebuild(site: Application) -> None:
    """Have the site forget what it cached."""
    site.rebuild(layout.running(site.root) or "")


def drush(site: Application, words: list[str]) -> None:
    """Run the site's own drush; it says what it says, and ends as it ends."""
    sys.exit(console.drush(site.root, site.host, words))


def tell(site: Application, entry: Journal, asked: bool = False) -> None:
    """Say how a change ended, in the last line, as JSON: the release that runs, the other one, and why it is not the new one."""
    running = layout.running(site.root)
    other = entry.old if running == entry.new else entry.new
    why = "" if asked or entry.phase == "done" else entry.why
    print(json.dumps({"running": running, "before": other, "why": why}))


# By each node for itself, all at once.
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
