"""Switch the site from one release to another, with an automatic rollback on failure.

Without database updates, the code is switched and Apache is reloaded. With updates, the site is first closed (Drupal's
maintenance mode) and the database is then dumped, so that the dump has every acknowledged row. Only then is the code
switched and the updates are run. The owner's database commands count as updates.

A change that fails, or is interrupted because the run or the node dies, is rolled back: the old code is restored, and
so is the dump if the updates had begun. Once the site is being reopened to visitors, a rollback happens only on
request, so that what they write from then on is kept.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from subprocess import SubprocessError

from webha_node.site import journal, layout
from webha_node.site.application import Application, UpdateCommands
from webha_node.site.journal import REASON_REQUESTED, Journal
from webha_node.site.layout import LayoutError
from webha_node.site.page_checks import NOTE_PREFIX, PageCheck
from webha_node.site.release_store import (
    KEEP_DISCARDED_DAYS,
    UNDONE_DUMP_SUFFIX,
    UNDONE_SUFFIX,
    differs_in_static_files_only,
    keep_dump,
)
from webha_node.system.disk_space import NoSpaceError
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError

CHANGE_ERRORS = (ChangeError, LayoutError, OSError, SubprocessError)
REASON_INTERRUPTED = "the run that changed it was interrupted"
NO_COMMANDS = UpdateCommands()


def get_dump_path(root: Path, release: str) -> Path:
    """Return the path of the database dump that was taken when the site switched away from a release."""
    return root / layout.RELEASES_DIR / f"{release}.sql.gz"


def change_release(
    application: Application,
    new: str,
    before: str,
    report: Callable[[str], None],
    why: str = "",
    *,
    commands: UpdateCommands = NO_COMMANDS,
) -> Journal:
    """Switch the site to the unpacked release ``new``, and return the final journal entry.

    ``before`` is the release name to give to code that is still stored directly at the top of the volume. ``why`` is
    :data:`REASON_REQUESTED` for a manual rollback. Raises ChangeError if the change is refused before it starts.
    """
    root = application.root
    check = application.check_database(new)
    if check.wrong:
        raise ChangeRefusedError(f"the release {new} cannot run here: " + "; ".join(check.wrong))
    if layout.has_flat_layout(root):
        entry = Journal(layout.get_current_release(root) or before, new, "adopting", schema=False, closed=False)
        journal.write_entry(root, entry)
        convert_flat_layout(root, entry)
    old = layout.get_current_release(root)
    if old is None:
        raise ChangeError(f"there is no code on the volume to run the site from: run {TaskHint('site')}")
    previous, pages = journal.read_entry(root), PageCheck(application, commands.check_paths, report)
    changes_schema = bool(check.updates or commands.database_commands)
    entry = Journal(
        old,
        new,
        "begun",
        changes_schema,
        closed=changes_schema and not check.closed,
        why=why,
        commands_due=previous is not None and previous.commands_due,  # still due if this change is reverted
        schemas=_read_schemas(root, previous),
        earlier=journal.get_rollback_target(asdict(previous)) if previous else "",
    )
    journal.write_entry(root, entry)
    try:
        if entry.closed:
            _close_for_update(application, entry)
        if changes_schema or _may_change_data(root, entry, commands):
            application.dump_database(get_dump_path(root, old))
        else:
            get_dump_path(root, old).unlink(missing_ok=True)  # it is from an earlier time at which that release ran
        entry = _record_phase(root, entry, "switched")
        layout.switch_release(root, new)
        application.reload_web_server()
        if changes_schema:
            entry = _record_phase(root, entry, "updating")
        if check.updates:
            report(f"{len(check.updates)} updates of the database")
            application.run_database_updates(new)
        application.rebuild_caches(new)
        for line in commands.database_commands:
            application.run_command(new, line, commands)
        pages.require_working_pages(changes_schema or check.closed)
    except CHANGE_ERRORS as error:
        entry = replace(entry, why=str(error) or type(error).__name__)
        journal.write_entry(root, entry)  # record the cause for whichever run has to continue from here
        reverted = revert_change(application, entry)
        with suppress(OSError):  # the volume may be full
            (root / layout.RELEASES_DIR / f"{new}{UNDONE_SUFFIX}").touch()
        _refuse_if_dump_did_not_fit(root, error, entry, previous)
        return _add_aftermath(root, reverted, pages) if commands.check_paths and entry.phase != "begun" else reverted
    return finish_change(application, replace(entry, commands_due=bool(commands.after_commands)))


def switch_without_checks(root: Path, old: str, new: str) -> None:
    """Switch to a release whose code is already running, and record that for a rollback."""
    schemas = _read_schemas(root, journal.read_entry(root))
    get_dump_path(root, old).unlink(missing_ok=True)  # it is from an earlier time at which that release ran
    layout.switch_release(root, new)
    journal.write_entry(
        root, Journal(old, new, "done", schema=False, closed=False, schemas=schemas | {new: schemas[old]})
    )


def is_unfinished(root: Path) -> bool:
    entry = journal.read_entry(root)
    return entry is not None and entry.is_unfinished


def _read_schemas(root: Path, previous: Journal | None) -> dict[str, int]:
    """Return the schema numbers of the stored releases. The current one gets a number if it has none yet."""
    known = previous.schemas if previous else {}
    schemas = {name: number for name, number in known.items() if layout.get_metadata_path(root, name).exists()}
    return {layout.get_current_release(root) or "": max(known.values(), default=0) + 1} | schemas


def _close_for_update(application: Application, entry: Journal) -> None:
    if not _try_enable_maintenance_mode(application, entry.old):  # the update may be what repairs that code
        application.set_maintenance_mode(entry.new, True)
    application.wait_for_open_requests()


def _refuse_if_dump_did_not_fit(root: Path, error: Exception, entry: Journal, previous: Journal | None) -> None:
    """Raise ``error`` if it is a lack of space, and put back the ``previous`` entry, on which a rollback relies.

    If that entry is unfinished, this change has converted a flat layout, and counts as failed rather than refused.
    """
    if not isinstance(error, NoSpaceError) or entry.phase != "begun" or (previous and previous.is_unfinished):
        return
    if previous:
        journal.write_entry(root, previous)
    raise error


def _add_aftermath(root: Path, entry: Journal, pages: PageCheck) -> Journal:
    """Add to a reverted change's reason whether the pages work, and which tables the new code has left altered."""
    sentences = [entry.why, pages.describe_current_state()]
    if tables := pages.list_changed_tables():
        sentences.append(f"The database keeps all later writes, and the new code's changes to {', '.join(tables)}")
    dump, kept = get_dump_path(root, entry.old), root / layout.RELEASES_DIR / f"{entry.new}{UNDONE_DUMP_SUFFIX}"
    if not entry.schema and dump.exists():
        if not kept.exists():  # the dump of a further attempt already has the new code's changes
            kept.hardlink_to(dump)
        sentences.append(f"The dump from before the update is {kept}")
    return replace(entry, why=". ".join(sentences))


def _may_change_data(root: Path, entry: Journal, commands: UpdateCommands) -> bool:
    """Return True if a change without database updates needs a dump: plugins migrate their tables when they load."""
    if not commands.dumps_database:
        return False
    return bool(commands.after_commands) or not differs_in_static_files_only(root, entry.old, entry.new)


def finish_change(application: Application, entry: Journal) -> Journal:
    """Reopen the site if it was closed for the change, and record the change as done.

    From this point on, the change is never rolled back automatically.
    """
    if entry.closed:
        entry = _record_phase(application.root, entry, "opening")
        application.set_maintenance_mode(entry.new, False)
    (application.root / layout.RELEASES_DIR / f"{entry.new}{UNDONE_SUFFIX}").unlink(missing_ok=True)
    is_same_schema = not entry.schema and entry.old in entry.schemas
    number = entry.schemas[entry.old] if is_same_schema else max(entry.schemas.values(), default=0) + 1
    return _record_phase(application.root, replace(entry, schemas={**entry.schemas, entry.new: number}), "done")


def run_due_commands(application: Application, commands: UpdateCommands) -> None:
    """Run the commands that follow the latest change, unless they have all succeeded before. Raises ChangeError."""
    entry = journal.read_entry(application.root)
    if entry is not None and entry.commands_due and not entry.is_unfinished:
        for line in commands.after_commands:
            application.run_command(layout.get_current_release(application.root) or entry.new, line, commands)
        journal.write_entry(application.root, replace(entry, commands_due=False))


def convert_flat_layout(root: Path, entry: Journal) -> None:
    """Move the code at the top of the volume into a release; resume if this was interrupted."""
    layout.move_flat_code_to_release(root, entry.old, layout.list_served_names(root, entry.new))


def revert_change(application: Application, entry: Journal) -> Journal:
    """Return to the previous release, and restore its database if the updates had begun.

    This can safely be repeated. A change that only needed the site to be reopened is finished instead. An interrupted
    conversion of a flat layout is also finished, and the release that it creates keeps running.
    """
    root = application.root
    if entry.phase == "opening":
        return finish_change(application, entry)
    if entry.phase == "reopening":
        return _finish_revert(application, entry)
    if entry.phase == "adopting":
        convert_flat_layout(root, entry)
        return _record_phase(root, replace(entry, why=entry.why or REASON_INTERRUPTED), "returned")
    if entry.phase != "begun":
        layout.switch_release(root, entry.old)
        application.reload_web_server()
    if entry.phase == "updating":
        application.restore_database(get_dump_path(root, entry.old))
    if entry.phase != "begun":
        application.rebuild_caches(entry.old)
    return _finish_revert(application, replace(entry, why=entry.why or REASON_INTERRUPTED))


def _finish_revert(application: Application, entry: Journal) -> Journal:
    """Reopen the site after a rollback, and record the change as reverted.

    The site is reopened with the current release's code, which is still the newer release if a manual rollback had only
    begun. What visitors write from then on is kept.
    """
    if entry.closed:
        entry = _record_phase(application.root, entry, "reopening")
        application.set_maintenance_mode(layout.get_current_release(application.root) or entry.old, False)
    return _record_phase(application.root, entry, "returned")


def roll_back_with_database(application: Application, old: str) -> Journal:
    """Return to an earlier release and to the database dump taken when the site switched away from it.

    Data written since then survives only in a new dump. Raises ChangeError if nothing was changed.
    """
    root = application.root
    new = layout.get_current_release(root)
    if new is None or not get_dump_path(root, old).exists():
        raise ChangeRefusedError(f"the database of the site's release {old} was not saved, so it cannot be restored")
    try:
        closed = not application.check_database(new).closed
    except ChangeError:  # broken code may be the reason for the rollback
        closed = True
    previous = journal.read_entry(root)
    entry = Journal(
        old, new, "begun", schema=True, closed=closed, why=REASON_REQUESTED, schemas=_read_schemas(root, previous)
    )
    journal.write_entry(root, entry)
    try:
        if entry.closed and _try_enable_maintenance_mode(application, new):
            application.wait_for_open_requests()
        application.dump_database(get_dump_path(root, new))
        print(f"{NOTE_PREFIX}the discarded data is kept for {KEEP_DISCARDED_DAYS} days in {keep_dump(root, new)}")
    except CHANGE_ERRORS as error:
        revert_change(application, replace(entry, why=str(error)))
        _refuse_if_dump_did_not_fit(root, error, entry, previous)
        raise ChangeError(f"nothing was changed: {error}") from error
    return revert_change(application, _record_phase(root, entry, "updating"))


def _try_enable_maintenance_mode(application: Application, release: str) -> bool:
    """Close the site to visitors; return False if the release's code fails to do so. Such code lets nobody write."""
    try:
        application.set_maintenance_mode(release, True)
    except ChangeError:
        return False
    return True


def _record_phase(root: Path, entry: Journal, phase: str) -> Journal:
    entry = replace(entry, phase=phase)
    journal.write_entry(root, entry)
    return entry
