"""Replace a site's database and uploads by a consistent copy of another site's. This runs on the active node."""

import os
import re
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

from webha_node import protocol
from webha_node.backup import undo
from webha_node.backup.coordinator import Values
from webha_node.backup.file_restore import plan_replacement
from webha_node.backup.opened_point import OpenedPoint
from webha_node.backup.repository import BEFORE_COPY_TAG, BackupError
from webha_node.backup.staging import StagingArea
from webha_node.gluster.healing import LocalBrick
from webha_node.site import (
    apps,
    journal,
    layout,
    local_releases,
    ownership,
    release_store,
    replacement,
    web_server,
    writable,
)
from webha_node.site.application import Application, UpdateCommands
from webha_node.site.editing import record
from webha_node.site.model import Site
from webha_node.site.transfer import importer, local_settings
from webha_node.site_copy import release
from webha_node.sql import database
from webha_node.sql.database import DatabaseError
from webha_node.system.hints import TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError


@dataclass(frozen=True)
class _CopiedData:
    """The files and the dump of a site, on this node's disk."""

    files: Path
    dump: Path
    owner: int  # see ownership.read_own_uid
    table_bytes: int
    brick: LocalBrick


def copy_data(source: Site, target: Site, brick: LocalBrick, request: protocol.CopyData, backup: Values | None) -> None:
    """Stage the source as for a restore point, and replace the target's data by that.

    The staged files get the target's owner and host name. The next backup or copy finds and undoes those differences.
    With ``backup``, the target is saved first.
    """
    _require_no_edits(target, request)
    area = StagingArea(Path(source.root), brick, source.database)
    with area.reserve(f"copying to {target.name}"):
        snapshot = area.take_snapshot(lambda: True, with_checksums=False)
        if snapshot.doubt:
            raise ChangeRefusedError(f"{snapshot.doubt}: first run {TaskHint('repair')}")
        if why := snapshot.inconsistency:
            print(f"note: the copy's database and files are from slightly different moments: {why}")
        owner, table_bytes = ownership.read_own_uid(area.root), database.measure_tables(source.database).with_indexes
        _replace_data(
            source, target, _CopiedData(area.files, area.dump_file, owner, table_bytes, brick), request, backup
        )


def copy_point(
    source: Site,
    point: OpenedPoint,
    target: Site,
    brick: LocalBrick,
    request: protocol.CopyData,
    *,
    backup: Values | None,
) -> None:
    """Replace the target's code and data by those of one of the source's restore points."""
    _require_no_edits(target, request)
    extracted, app = point.extracted, importer.detect_current_app(Path(target.root))
    if extracted.app.family != app.family:
        raise ChangeRefusedError(f"that restore point is of a {extracted.app.title} site, not of a {app.title} site")
    request = replace(request, new_release=release.copy_release(point.root, point.release, target, source.name))
    local_releases.fetch_if_missing(Path(target.root), request.new_release)
    table_bytes = extracted.backup_record.table_bytes or extracted.dump.stat().st_size
    copied = _CopiedData(point.root, extracted.dump, extracted.backup_record.owner, table_bytes, brick)
    _replace_data(source, target, copied, request, backup)


def _require_no_edits(target: Site, request: protocol.CopyData) -> None:
    if not request.discards_edits:
        record.require_no_edits(Path(target.root))


def _save_target(stack: ExitStack, backup: Values, request: protocol.CopyData) -> str:
    """Close the target until ``stack`` ends, and save it. Return the point that undoes the copy, or ""."""
    try:
        point = stack.enter_context(undo.close_and_save(backup, BEFORE_COPY_TAG))
    except BackupError as error:
        if request.must_save:
            raise ChangeRefusedError(f"nothing was copied, because the site could not be saved: {error}") from error
        print(f"{backup.site.name} could not be saved first: {error}")
        return ""
    if point := request.saved_point or point:
        print(f"{undo.SAVED_PREFIX}{point}", flush=True)
    return point


def _replace_data(
    source: Site, target: Site, copied: _CopiedData, request: protocol.CopyData, backup: Values | None
) -> None:
    """Give the target the staged data and the copied release. Its pages answer 503 until that has succeeded."""
    application, root, files = Application(target), Path(target.root), copied.files
    app = layout.detect_app(layout.get_release_dir(root, request.new_release))
    ownership.adopt_files(files, copied.owner, root, app)
    if app.family == apps.WORDPRESS.name:
        rewrite_style_sheets(files / app.shared, source.hosts.split(), target.hosts.split()[0])
    with ExitStack() as stack:
        plan = stack.enter_context(plan_replacement(files, root, copied.brick, uploads_of=app, trusts_times=True))
        database.require_table_space(target.database, copied.table_bytes, {Path(copied.brick.brick): plan.growth})
        stack.callback(writable.delete_discarded_folders, root)
        saved_point = _save_target(stack, backup, request) if backup else request.saved_point
        plan.catch_up()
        marker = replacement.Replacement("copy", "all", request.command, saved_point)
        stack.enter_context(replacement.close_site(root, marker))
        with suppress(DatabaseError):  # the data of a request that takes this long is replaced anyway
            application.wait_for_open_requests()
        importer.begin_import(target.database)
        plan.apply()
        forget_rollbacks(root)
        importer.forget_imports(root, "files", "private")
        writable.remove_cache_folders(root, app)
        writable.create_folders(root, request.new_release)
        layout.switch_release(root, request.new_release)
        web_server.follow_current_release(root)
        rewrite_urls = partial(_rewrite_wordpress_urls, application, source, request)
        local_settings.copy_charset(files, root, app)
        importer.import_database(
            application,
            copied.dump,
            f"copy of {source.name}",
            rewrite_urls if app.family == apps.WORDPRESS.name else None,
            accepts_damage=True,  # the original has it too
        )
    application.reload_web_server()
    try:
        application.wait_for_front_page(closed=True)
    except ChangeError as error:
        raise ChangeError(f"the copy is complete, but {error}") from error


def forget_rollbacks(root: Path) -> None:
    """Remove the means of a rollback, which belong to the database that is being replaced."""
    dumps = (path for path in (root / layout.RELEASES_DIR).glob("*.sql.gz") if not release_store.is_kept_dump(path))
    for path in (*dumps, root / layout.RELEASES_DIR / journal.FILE_NAME):
        path.unlink(missing_ok=True)


def rewrite_style_sheets(folder: Path, hosts: list[str], new_host: str) -> None:
    """Replace ``hosts`` in the URLs of all CSS files. Page builders such as Elementor generate them in the uploads."""
    pattern = re.compile(f"(?<=//){_build_host_pattern(hosts)}".encode(), re.IGNORECASE)
    for directory, _, names in os.walk(folder):
        for path in (Path(directory, name) for name in names if name.endswith(".css")):
            if path.is_file() and not path.is_symlink():
                content, count = pattern.subn(new_host.encode(), path.read_bytes())
                if count:
                    path.write_bytes(content)


def _build_host_pattern(hosts: list[str]) -> str:
    return rf"(?:{'|'.join(map(re.escape, hosts))})(?!\.?[\w-])"


def build_url_pattern(hosts: list[str]) -> str:
    """Return a regular expression for these host names in a URL, which may be escaped for JSON or in another URL."""
    return rf"(?<=//|\\/\\/|\\\\\\/\\\\\\/|%2F%2F){_build_host_pattern(hosts)}"


def _rewrite_wordpress_urls(application: Application, source: Site, request: protocol.CopyData) -> None:
    """Replace the source's names by the target's. wp-cli corrects the lengths in serialized values."""
    line = (
        f"wp search-replace '{build_url_pattern(source.hosts.split())}' {application.site.hosts.split()[0]} "
        "--regex --regex-flags=i --regex-delimiter='#' --all-tables --skip-columns=guid --skip-plugins --skip-themes"
    )
    commands = UpdateCommands(url=request.url, wp_cli=request.wp_cli)
    if skipped := list_skipped_data(application.run_command(request.new_release, line, commands)):
        print(f"note: wp-cli could not rewrite the URLs in {', '.join(skipped)}, which may still lead to {source.name}")


def list_skipped_data(output: str) -> list[str]:
    """Return what ``wp search-replace`` left unchanged: tables without a primary key, and objects of plugins."""
    tables = re.findall(r"^(\S+)\t+skipped\b", output, re.MULTILINE)
    classes = re.findall(r'^Warning: Skipping .*class "([^"]+)"', output, re.MULTILINE)
    # Every WooCommerce shop has these, and they hold only times (action-scheduler, classes/schedules).
    classes = [name for name in classes if not re.fullmatch(r"ActionScheduler_\w+Schedule", name)]
    return [*(f"the table {name}" for name in tables), *(f"stored {name} objects" for name in dict.fromkeys(classes))]
