"""The node program that moves data between sites, restore points and imports. Its request is on standard input."""

import sys
import tarfile
from contextlib import nullcontext
from pathlib import Path

from webha_node import protocol
from webha_node.backup import coordinator
from webha_node.backup.opened_point import open_point
from webha_node.backup.repository import BackupError
from webha_node.gluster.healing import LocalBrick
from webha_node.site import change, layout, writable
from webha_node.site.model import Site, select_site
from webha_node.site.release_lock import lock_releases
from webha_node.site.transfer import exporter
from webha_node.site_copy import data, posts, release, replacing_import
from webha_node.system.refusal import ChangeRefusedError, exit_with_error
from webha_node.values import load_values

Values = LocalBrick
_REQUESTS = (
    protocol.CopyRelease,
    protocol.CopyData,
    protocol.ExportPoint,
    protocol.UndeletePosts,
    protocol.ListUploads,
    protocol.ReplaceData,
)


def main(values: Values) -> None:
    """Run the request."""
    try:
        request = protocol.decode_request(sys.stdin.read(), _REQUESTS)
        first_site = load_values(Site, "site")
        target = select_site(first_site, request.site)
        if isinstance(request, protocol.ListUploads):
            replacing_import.print_uploads(target, values, request)
        elif isinstance(request, protocol.ReplaceData):
            replacing_import.replace_data(target, values, request)
        elif isinstance(request, protocol.ExportPoint):
            _export_point(target, request)
        elif isinstance(request, protocol.UndeletePosts):
            with lock_releases(Path(target.root)):
                posts.undelete_posts(select_site(first_site, request.source), target, request)
        elif isinstance(request, protocol.CopyData) and request.point:
            _copy_point(select_site(first_site, request.source), target, values, request)
        elif isinstance(request, protocol.CopyRequest):
            _copy_site(select_site(first_site, request.source), target, values, request)
    except (*change.CHANGE_ERRORS, BackupError, tarfile.TarError) as error:
        exit_with_error(error)


def _copy_site(source: Site, target: Site, brick: LocalBrick, request: protocol.CopyRequest) -> None:
    """Copy the release or the data. Neither site's release can change meanwhile."""
    saves = isinstance(request, protocol.CopyData) and request.save_first
    backup = _load_backup_values(target) if saves else None
    with (
        coordinator.hold_backup_lock(backup) if backup else nullcontext(),
        lock_releases(Path(source.root)),
        lock_releases(Path(target.root)),
    ):
        if layout.get_current_release(Path(source.root)) != request.release:
            raise ChangeRefusedError(f"the site {source.name} has just got another release: run this again")
        if isinstance(request, protocol.CopyData):
            data.copy_data(source, target, brick, request, backup)
        else:
            print(release.copy_release(Path(source.root), request.release, target, source.name))


def _copy_point(source: Site, target: Site, brick: LocalBrick, request: protocol.CopyData) -> None:
    values = _load_backup_values(source)
    with (
        coordinator.hold_backup_lock(values),
        lock_releases(Path(target.root)),
        open_point(values, request.point, request.until) as point,
    ):
        data.copy_point(
            source, point, target, brick, request, backup=_load_backup_values(target) if request.save_first else None
        )
    print(f"copied from {point.describe()}")


def _export_point(site: Site, request: protocol.ExportPoint) -> None:
    values = _load_backup_values(site)
    with coordinator.hold_backup_lock(values), open_point(values, request.point, request.until) as point:
        folder = exporter.create_archives_of_copy(
            point.root, point.extracted.dump, writable.read_folders(Path(site.root))
        )
    print(f"exported from {point.describe()}\n{folder}")


def _load_backup_values(site: Site) -> coordinator.Values:
    return load_values(coordinator.Values, "backup").for_site(site.further_name)
