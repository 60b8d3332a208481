"""Operations that close a site's folders on the volume to other sites.

In 0.7.0, a cluster's only site ran as Apache's user. While its files pass to the site's own account, the new user
is in Apache's group, so that the old and the new PHP workers can both work.
"""

from functools import partial

from pyinfra.context import host

from webha.ground import shell
from webha.machine.facts import Directories
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.node_progress import call_with_progress
from webha.run.remote import NodeRunner, build_program_call, run_or_refuse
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


def _list_open_folders(paths: tuple[str, ...], user: str) -> list[str]:
    """Return those of ``paths`` that exist and are not fenced for ``user``."""
    states = read_or_refuse(Directories, f"cannot read {paths[0]}: run {TaskHint('status')}", paths=paths)
    return [path for path in paths if states[path] not in (None, f"{FENCE_MODE:o} {WEB_SERVER_USER}:{user}")]


def _list_first_site_folders(root: str, app: str) -> tuple[str, ...]:
    return tuple(f"{root}/{name}" for name in list_inner_fences(APPS[app]))


@operation()
def begin_handover(root: str, app: str, prepend_script: str) -> Commands:
    """Let the first site's new user work with files that still belong to Apache's user.

    Does nothing if the volume has no site, or if the handover is complete.

    + root: mount point of the volume
    + app: name of the application
    + prepend_script: the script that the old workers run before each request
    """
    if _list_open_folders(_list_first_site_folders(root, app), _FIRST_USER):
        yield shell.build_command("usermod", "-aG", WEB_SERVER_USER, _FIRST_USER)
        # From now on, the old workers create files that the new ones can change.
        script = '[ ! -f "$1" ] || sed -i "s/^namespace Webha;$/& umask(0002);/" "$1"'
        yield shell.build_script(script, prepend_script)
    else:
        host.noop("no file of the first site awaits its new owner")


@operation()
def share_files(root: str, app: str, *, is_apache_leaving: bool) -> Commands:
    """Keep the first site's uploads and PHP sessions usable when its user changes, or Apache leaves its group.

    Run this on one node only.

    + root: mount point of the volume
    + app: name of the application
    + is_apache_leaving: true if Apache is about to leave the site's group
    """
    if is_apache_leaving or _list_open_folders(_list_first_site_folders(root, app), _FIRST_USER):
        yield build_program_call(protocol.ShareFiles(app), root)
    else:
        host.noop("no file of the first site awaits its new owner")


@operation()
def fence_first_site(root: str, app: str) -> Commands:
    """Give the first site's files to its own user, and close its folders to other sites. Run this on one node only.

    + root: mount point of the volume
    + app: name of the application
    """
    folders = _list_first_site_folders(root, app)
    if not _list_open_folders(folders, _FIRST_USER):
        host.noop("the first site's folders are closed to other sites")
        return
    all_nodes = NodeRunner(root=root)
    yield shell.build_script(_REQUIRE_ACCOUNT_SCRIPT, _FIRST_USER)
    if (yield from run_or_refuse(partial(call_with_progress, all_nodes, host.name, protocol.HandOverFiles()))):
        close = f'chown {WEB_SERVER_USER}:{_FIRST_USER} "$folder"; chmod 00{FENCE_MODE:o} "$folder"'
        yield shell.build_script(f'for folder; do [ ! -d "$folder" ] || {{ {close}; }}; done', *folders)


@operation()
def further_site_folder(root: str) -> Commands:
    """Ensure that a further site has its folder on the volume, closed to other sites. Run this on one node only.

    + root: the site's folder
    """
    user, volume = Account(sites.get_site_name(root)).user, sites.get_volume_mount(root)
    state = read_or_refuse(Directories, f"cannot read {root}: run {TaskHint('status')}", paths=(root,))[root]
    if state == f"{FENCE_MODE:o} {WEB_SERVER_USER}:{user}":
        host.noop(f"{root} is closed to other sites")
        return
    yield shell.build_script(
        f"{_REQUIRE_ACCOUNT_SCRIPT}\n"
        f'mountpoint -q "$2" || {{ echo "refused: the volume is not mounted at $2: run {TaskHint("gluster")}" >&2; '
        f'exit 1; }}\ninstall -d -m 755 "${{3%/*}}"; install -d -m {FENCE_MODE:o} -o {WEB_SERVER_USER} -g "$1" "$3"',
        *(user, volume, root),
    )
