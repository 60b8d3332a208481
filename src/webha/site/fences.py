"""Operations that close a site's folders on the volume to other sites."""

from functools import partial

from pyinfra.context import host

from webha.ground import shell
from webha.machine.facts import Directories
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.node_progress import call_with_progress
from webha.run.remote import NodeRunner, run_or_refuse
from webha_node import protocol
from webha_node.site.apps import APPS
from webha_node.site.ownership import list_inner_fences
from webha_node.system import sites
from webha_node.system.hints import TaskHint
from webha_node.web.account import FENCE_MODE, WEB_SERVER_USER, Account

_FIRST_USER = Account(sites.FIRST_SITE).user
_REQUIRE_ACCOUNT_SCRIPT = (
    f'getent group "$1" >/dev/null || {{ echo "refused: the account $1 is missing: run {TaskHint("apache")}" >&2; '
    "exit 1; }"
)


def _list_first_site_folders(root: str, app: str) -> tuple[str, ...]:
    return tuple(f"{root}/{name}" for name in list_inner_fences(APPS[app]))


def list_open_folders(root: str, app: str) -> list[str]:
    """Return the first site's folders that exist, and are not yet closed to other sites."""
    paths = _list_first_site_folders(root, app)
    states = read_or_refuse(Directories, paths=paths)
    return [path for path in paths if states[path] not in (None, f"{FENCE_MODE:o} {WEB_SERVER_USER}:{_FIRST_USER}")]


@operation()
def fence_first_site(root: str, app: str) -> Commands:
    """Give the first site's files to its own user, and close its folders to other sites. Run this on one node only.

    + root: mount point of the volume
    + app: name of the application
    """
    if not list_open_folders(root, app):
        host.noop("the first site's folders are closed to other sites")
        return
    all_nodes = NodeRunner(root=root)
    yield shell.build_script(_REQUIRE_ACCOUNT_SCRIPT, _FIRST_USER)
    if (yield from run_or_refuse(partial(call_with_progress, all_nodes, host.name, protocol.HandOverFiles()))):
        close = f'chown {WEB_SERVER_USER}:{_FIRST_USER} "$folder"; chmod 00{FENCE_MODE:o} "$folder"'
        # The handover has also changed the owner of the folders that were closed already.
        folders = _list_first_site_folders(root, app)
        yield shell.build_script(f'for folder; do [ ! -d "$folder" ] || {{ {close}; }}; done', *folders)


@operation()
def further_site_folder(root: str) -> Commands:
    """Ensure that a further site has its folder on the volume, closed to other sites. Run this on one node only.

    + root: the site's folder
    """
    user, volume = Account(sites.get_site_name(root)).user, sites.get_volume_mount(root)
    state = read_or_refuse(Directories, paths=(root,))[root]
    if state == f"{FENCE_MODE:o} {WEB_SERVER_USER}:{user}":
        host.noop(f"{root} is closed to other sites")
        return
    yield shell.build_script(
        f"{_REQUIRE_ACCOUNT_SCRIPT}\n"
        f'mountpoint -q "$2" || {{ echo "refused: the volume is not mounted at $2: run {TaskHint("gluster")}" >&2; '
        f'exit 1; }}\ninstall -d -m 755 "${{3%/*}}"; install -d -m {FENCE_MODE:o} -o {WEB_SERVER_USER} -g "$1" "$3"',
        *(user, volume, root),
    )
