"""Operations that move a cluster's only site from Apache's user, as which it ran in 0.7.0, to its own account.

The new user joins Apache's group, and the files are shared, so that the old and the new PHP workers can both work.
Then Apache turns to the new workers, :func:`webha.site.fences.fence_first_site` hands the files over, and the user
leaves the group again.
"""

from pyinfra.context import host

from webha.ground import shell
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import build_background_program_call, build_program_call
from webha.site.fences import list_open_folders
from webha_node import protocol
from webha_node.system.sites import FIRST_SITE
from webha_node.web.account import WEB_SERVER_USER, Account


@operation()
def join_web_group(root: str, app: str, prepend_script: str) -> Commands:
    """Let the first site's new user work with files that still belong to Apache's user.

    + root: mount point of the volume
    + app: name of the application
    + prepend_script: the script that the old workers run before each request
    """
    if list_open_folders(root, app):
        yield shell.build_command("usermod", "-aG", WEB_SERVER_USER, Account(FIRST_SITE).user)
        # From now on, the old workers create files that the new ones can change.
        script = '[ ! -f "$1" ] || sed -i "s/^namespace Webha;$/& umask(0002);/" "$1"'
        yield shell.build_script(script, prepend_script)
    else:
        host.noop("no file of the first site awaits its new owner")


@operation()
def share_files(root: str, app: str) -> Commands:
    """Keep the first site's uploads and PHP sessions usable when its user changes. Run this on one node only.

    + root: mount point of the volume
    + app: name of the application
    """
    if list_open_folders(root, app):
        yield build_background_program_call(protocol.ShareNewSessions())
        yield build_program_call(protocol.ShareFiles(app), root)
    else:
        host.noop("no file of the first site awaits its new owner")
