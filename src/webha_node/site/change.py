"""Switch the site from one release to another, with an automatic rollback on failure.

Without database updates, the code is switched and Apache is reloaded. With updates, the site is first closed (Drupal's
maintenance mode) and the database is then dumped, so that the dump has every acknowledged row. Only then is the code
switched and the updates are run.

A change that fails, or is interrupted because the run or the node dies, is rolled back: the old code is restored, and
so is the dump if the updates had begun. Once the site is being reopened to visitors, a rollback happens only on
request, so that what they write from then on is kept.
"""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from subprocess import SubprocessError

from webha_node.site import journal, layout
from webha_node.site.application import Application
from webha_node.site.journal import Journal
from webha_node.site.layout import ChangeError, LayoutError

FAILURES = (ChangeError, LayoutError, OSError, SubprocessError)
CUT = "the run that changed it was interrupted"
ASKED = "asked for"


def dump_of(root: Path, release: str) -> Path:
    """Return the path of the database dump that was taken when the site switched away from a release."""
    return root / layout.RELEASES / f"{release}.sql.gz"


def change(site: Application, new: str, before: str, report: Callable[[str], None], why: str = "") -> Journal:
    """Switch the site to the unpacked release ``new``, and return the final journal entry.

    ``before`` is the release name to give to code that is still stored directly at the top of the volume. ``why`` is
    :data:`REASON_REQUESTED` for a manual rollback. Raises ChangeError if the change is refused before it starts.
    """
    root = site.root
    check = site.look(new)
    if check.wrong:
        raise ChangeError(f"the release {new} cannot run here: " + "; ".join(check.wrong))
    if layout.flat(root):
        entry = Journal(layout.running(root) or before, new, "adopting", schema=False, closed=False)
        journal.write(root, entry)
        adopt(root, entry)
    old = layout.running(root)
    if old is None:
        raise ChangeError("there is no code on the volume")
    changes_schema = bool(check.updates)
    entry = Journal(old, new, "begun", changes_schema, closed=changes_schema and not check.closed, why=why)
    journal.write(root, entry)
    try:
        if entry.closed:
            site.close(old, True)
            site.settle()
        site.dump(dump_of(root, old))
        entry = _at(root, entry, "switched")
        layout.switch(root, new)
        site.reload()
        if changes_schema:
            report(f"{len(check.updates)} updates of the database")
            entry = _at(root, entry, "updating")
            site.update(new)
        site.rebuild(new)
        site.answers(changes_schema)
    except FAILURES as error:
        entry = replace(entry, why=str(error) or type(error).__name__)
        journal.write(root, entry)  # record the cause for whichever run has to continue from here
        return back(site, entry)
    return opened(site, entry)


def opened(site: Application, entry: Journal) -> Journal:
    """Reopen the site if it was closed for the change, and record the change as done.

    From this point on, the change is never rolled back automatically.
    """
    if entry.closed:
        entry = _at(site.root, entry, "opening")
        site.close(entry.new, False)
    return _at(site.root, entry, "done")


def adopt(root: Path, entry: Journal) -> None:
    """Move the code at the top of the volume into a release; resume if this was interrupted."""
    layout.adopt(root, entry.old, layout.names(root, entry.new))


def back(site: Application, entry: Journal) -> Journal:
    """Return to the previous release, and restore its database if the updates had begun.

    This can safely be repeated. A change that only needed the site to be reopened is finished instead. An interrupted
    conversion of a flat layout is also finished, and the release that it creates keeps running.
    """
    root = site.root
    if entry.phase == "opening":
        return opened(site, entry)
    if entry.phase == "reopening":
        return _reopened(site, entry)
    if entry.phase == "adopting":
        adopt(root, entry)
        return _at(root, replace(entry, why=entry.why or CUT), "returned")
    if entry.phase != "begun":
        layout.switch(root, entry.old)
        site.reload()
    if entry.phase == "updating":
        site.restore(dump_of(root, entry.old))
    if entry.phase != "begun":
        site.rebuild(entry.old)
    return _reopened(site, replace(entry, why=entry.why or CUT))


def _reopened(site: Application, entry: Journal) -> Journal:
    """Reopen the site after a rollback, and record the change as reverted.

    The site is reopened with the current release's code, which is still the newer release if a manual rollback had only
    begun. What visitors write from then on is kept.
    """
    if entry.closed:
        entry = _at(site.root, entry, "reopening")
        site.close(layout.running(site.root) or entry.old, False)
    return _at(site.root, entry, "returned")


def roll_back(site: Application, old: str) -> Journal:
    """Return to an earlier release and to the database dump taken when the site switched away from it.

    Data written since then survives only in a new dump. Raises ChangeError if nothing was changed.
    """
    root = site.root
    new = layout.running(root)
    if new is None or not dump_of(root, old).exists():
        raise ChangeError(f"the database of the release {old} was not saved, so it cannot be restored")
    try:
        closed = not site.look(new).closed
    except ChangeError:  # broken code may be the reason for the rollback
        closed = True
    entry = Journal(old, new, "begun", schema=True, closed=closed, why=ASKED)
    journal.write(root, entry)
    try:
        if entry.closed and _closes(site, new):
            site.settle()
        site.dump(dump_of(root, new))
    except FAILURES as error:
        back(site, replace(entry, why=str(error)))
        raise ChangeError(f"nothing was changed: {error}") from error
    return back(site, _at(root, entry, "updating"))


def _closes(site: Application, release: str) -> bool:
    """Close the site to visitors; return False if the release's code fails to do so.

    Broken code may be the reason for the rollback, and it lets nobody write anyway.
    """
    try:
        site.close(release, True)
    except ChangeError:
        return False
    return True


def _at(root: Path, entry: Journal, phase: str) -> Journal:
    entry = replace(entry, phase=phase)
    journal.write(root, entry)
    return entry
