"""Operations for PHP-FPM and for the directories in which PHP keeps state between requests."""

from pyinfra.context import host

from webha.apache.facts import WebConfiguration
from webha.apache.manifest import get_fpm_unit
from webha.ground import shell
from webha.ground.php_versions import PHP_VERSIONS
from webha.machine.facts import Directories
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.site import state_folders
from webha_node.site.layout import RELEASES_DIR
from webha_node.web.fpm import HEALTH_SOCKET

# A reload with an invalid configuration terminates the master process. A master without this project's sockets was also
# started without the drop-in, so it is restarted.
_RELOAD_SCRIPT = """
output=$("/usr/sbin/php-fpm$1" -t 2>&1) || { printf '%s\\n' "$output" >&2; exit 1; }
if [ -S "$3" ]; then systemctl reload-or-restart "$2"; else systemctl restart "$2"; fi
"""


@operation()
def reload_fpm(debian: int) -> Commands:
    """Reload PHP-FPM if its configuration has changed, and wait until the new one is loaded.

    + debian: major version of the node's Debian release
    """
    version, unit = PHP_VERSIONS[debian], get_fpm_unit(debian)
    if version not in read_or_refuse(WebConfiguration).stale_fpm:
        host.noop("PHP-FPM runs the configuration on disk")
        return
    pid_file = f"/run/php/php{version}-fpm.pid"
    yield shell.build_script(_RELOAD_SCRIPT, version, unit, HEALTH_SOCKET)
    newer_files = f"find /etc/php/{version}/fpm /etc/php/{version}/mods-available -newer {pid_file}"
    yield shell.build_wait_command(
        f'[ -e {pid_file} ] && [ -z "$({newer_files})" ]',
        60,
        "PHP-FPM to read its configuration",
        f"journalctl -q -n 15 --no-pager -o cat -u {unit}",
    )


@operation()
def create_state_folders(root: str, owner: str) -> Commands:
    """Create the directories for PHP sessions, temporary files and waiting mail on the volume.

    Does nothing while the volume holds no site.

    + root: the site's folder on the volume
    + owner: the user and group that the site runs as
    """
    site_paths = f"{root}/{RELEASES_DIR}", f"{root}/sites"
    folders = tuple(f"{root}/{name}" for name in state_folders.SITE_OWNED_DIRS)
    states = read_or_refuse(Directories, paths=(*folders, *site_paths))
    if not any(states[path] for path in site_paths):
        host.noop("the volume holds no site yet")
    elif missing := [path for path in folders if states[path] is None]:
        yield shell.build_script('owner=$1; shift; install -d -m 700 -o "$owner" -g "$owner" "$@"', owner, *missing)
    else:
        host.noop("the folders exist")
