"""The node program behind tasks/copy_site.py and tasks/promote.py. It reads a request from standard input."""

import sys
import tarfile
from pathlib import Path

from webha_node import protocol
from webha_node.backup.repository import BackupError
from webha_node.gluster.healing import LocalBrick
from webha_node.site import change, layout
from webha_node.site.model import Site, select_site
from webha_node.site.program import lock_releases
from webha_node.site_copy import data, release
from webha_node.system.refusal import ChangeRefusedError, exit_with_error
from webha_node.values import load_values

Values = LocalBrick


def main(values: Values) -> None:
    """Run the request. Neither site's release can change meanwhile."""
    try:
        request = protocol.decode_request(sys.stdin.read(), (protocol.CopyRelease, protocol.CopyData))
        first_site = load_values(Site, "site")
        source, target = select_site(first_site, request.source), select_site(first_site, request.site)
        with lock_releases(Path(source.root)), lock_releases(Path(target.root)):
            if layout.get_current_release(Path(source.root)) != request.release:
                raise ChangeRefusedError(f"the site {source.name} has just got another release: run this again")
            if isinstance(request, protocol.CopyData):
                data.copy_data(source, target, values, request)
            else:
                print(release.copy_release(source, request.release, target))
    except (*change.CHANGE_ERRORS, BackupError, tarfile.TarError) as error:
        exit_with_error(error)
