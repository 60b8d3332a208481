"""The node program behind a copy, a promotion and a replacing import. It reads a request from standard input."""

import sys
import tarfile
from contextlib import nullcontext
from pathlib import Path

from webha_node import protocol
from webha_node.backup import coordinator
from webha_node.backup.repository import BackupError
from webha_node.gluster.healing import LocalBrick
from webha_node.site import change, layout
from webha_node.site.model import Site, select_site
from webha_node.site.program import lock_releases
from webha_node.site_copy import data, release, replacing_import
from webha_node.system.refusal import ChangeRefusedError, exit_with_error
from webha_node.values import load_values

Values = LocalBrick
_REQUESTS = (protocol.CopyRelease, protocol.CopyData, protocol.ListUploads, protocol.ReplaceData)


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
        elif isinstance(request, protocol.CopyRequest):
            _copy_site(select_site(first_site, request.source), target, values, request)
    except (*change.CHANGE_ERRORS, BackupError, tarfile.TarError) as error:
        exit_with_error(error)


def _copy_site(source: Site, target: Site, brick: LocalBrick, request: protocol.CopyRequest) -> None:
    """Copy the release or the data. Neither site's release can change meanwhile."""
    saves = isinstance(request, protocol.CopyData) and request.save_first
    backup = load_values(coordinator.Values, "backup").for_site(target.further_name) if saves else None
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
            print(release.copy_release(source, request.release, target))
