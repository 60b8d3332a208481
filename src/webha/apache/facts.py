"""Facts about Apache and PHP on a node."""

from typing import ClassVar

from webha.apache import state
from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, NOT_FOUND_STATUSES, Probe
from webha.ground.manifest import UNIT_DIR
from webha.proxy.manifest import CONFIG_PATH as PROXY_CONFIG_PATH
from webha_node.site.webroot import get_document_root
from webha_node.system.sites import CONFIG_DIR, FIRST_SITE, add_label
from webha_node.web import fpm, object_cache
from webha_node.web.account import Account

APACHE_PID_FILE = "/run/apache2/apache2.pid"
APACHE_RUNNING_CONDITION = f"[ -e {APACHE_PID_FILE} ] && [ -d /proc/$(cat {APACHE_PID_FILE}) ]"
SHOW_APACHE_UNIT_COMMAND = f"systemctl show -p Type,ActiveState,SubState,UnitFileState {state.APACHE_UNIT}"
RELOAD_MARKER = "/run/webha/apache.reloaded"  # contains the server's PID; its mtime is the last graceful reload

SERVER_CONF = "webha-server"
# PHP-FPM rewrites its PID file on each reload.
_STALE_FPM_SCRIPT = """for pid in /run/php/php*-fpm.pid; do
  v=${pid#/run/php/php}; v=${v%-fpm.pid}
  [ -z "$(find "/etc/php/$v/fpm" "/etc/php/$v/mods-available" -newer "$pid" 2>/dev/null)" ] || echo "$v"
done"""

_NAME_GROUP = r"\([a-z0-9-]*\)"
_LIST_SITES_SCRIPT = (
    f"! getent passwd {Account(FIRST_SITE).user} >/dev/null || echo {FIRST_SITE}; "
    f"[ ! -d {CONFIG_DIR} ] || ls {CONFIG_DIR}"
)
# Prints "SITE:CHOSEN:RUNNING". Either version may be empty.
_PHP_VERSIONS_SCRIPT = f"""for site in $(ls {CONFIG_DIR} 2>/dev/null); do
  program=$(readlink "/proc/$(cat "{add_label(fpm.SITE_PID_FILE, "$site")}" 2>/dev/null)/exe") || :
  running=$(echo "$program" | sed -n 's,^/usr/sbin/php-fpm\\([0-9.]*\\).*,\\1,p')
  echo "$site:$(cat "{Account("$site").php_version_file}" 2>/dev/null):$running"
done"""


class WebConfiguration(Probe[state.WebNode]):
    """The sites and the PHP services that a node is configured for."""

    unreadable = "cannot read Apache's configuration: check 'ls -lR /etc/apache2' on this node"
    statuses: ClassVar = {"deployed": (1,), "apache runs": (1,)}

    def command(self) -> str:
        return probe.build_script(
            {
                "deployed": "[ -e /etc/apache2/sites-available/webha-health.conf ]",
                "apache runs": APACHE_RUNNING_CONDITION,
                "stale fpm": _STALE_FPM_SCRIPT,
                "sites": _LIST_SITES_SCRIPT,
                "caches": f"ls {UNIT_DIR} 2>/dev/null | sed -n 's/^{add_label(object_cache.UNIT, _NAME_GROUP)}$/\\1/p'",
                "proxy": f"[ ! -e {PROXY_CONFIG_PATH} ] || echo installed",
                "php": _PHP_VERSIONS_SCRIPT,
            }
        )

    def answer(self, answers: probe.Answers) -> state.WebNode:
        versions = [line.split(":") for line in answers["php"].lines]
        return state.WebNode(
            is_deployed=answers["deployed"].ok,
            is_running=answers["apache runs"].ok,
            stale_fpm=tuple(answers["stale fpm"].lines),
            sites=tuple(sorted(set(answers["sites"].lines))),
            cached_sites=tuple(answers["caches"].lines),
            has_php_proxy=bool(answers["proxy"].lines),
            chosen_php={site: chosen for site, chosen, _ in versions if chosen},
            running_php={site: running for site, _, running in versions if running},
        )


class Webroot(Probe[str]):
    """The target of the DocumentRoot symlink, or an empty string if the symlink does not exist.

    + root: the folder of a further site; by default the first site is meant
    """

    unreadable = "cannot read the web root: check with 'ls -l /var/lib/webha' on this node"

    def command(self, root: str = "") -> str:
        link = get_document_root(root)
        return probe.build_script({"link": f"[ ! -L {link} ] || readlink {link}"})

    def answer(self, answers: probe.Answers) -> str:
        return answers["link"].text.strip()


class Apache(Probe[state.ApacheState]):
    """Apache's state: its enabled modules and sites, and when it last loaded its configuration.

    Returns an :class:`webha.apache.state.ApacheState`.

    + health_port: port of the loopback virtual host that serves server-status

    Example::

        host.get_fact(Apache, health_port=8081)
        # ApacheState(installed=True, running=True, handed=True, mpm="mpm_event", ...)
    """

    unreadable = "cannot read the state of Apache: check 'apache2ctl -t' on this node"
    statuses: ClassVar = {
        "installed": NOT_FOUND_STATUSES,
        "running": (1,),
        "status": ANY_EXIT_STATUS,
        "unit": ANY_EXIT_STATUS,
    }

    def command(self, health_port: int) -> str:
        return probe.build_script(
            {
                "installed": "command -v apache2",
                "running": APACHE_RUNNING_CONDITION,
                "modules": "ls /etc/apache2/mods-enabled 2>/dev/null || true",
                "sites": "ls /etc/apache2/sites-enabled 2>/dev/null || true",
                "confs": "ls /etc/apache2/conf-enabled 2>/dev/null || true",
                "unit": SHOW_APACHE_UNIT_COMMAND,
                "status": f"{probe.CURL_WITHOUT_PROXY} -s -f -m 5 'http://127.0.0.1:{health_port}/server-status?auto'",
                "reloaded": (
                    f'[ "$(cat {RELOAD_MARKER} 2>/dev/null)" != "$(cat {APACHE_PID_FILE} 2>/dev/null)" ] || '
                    f"stat -c %Y {RELOAD_MARKER} 2>/dev/null || true"
                ),
                "changed": "find /etc/apache2 /etc/php ! -type d -printf '%T@\\n' 2>/dev/null | sort -n | tail -n 1",
                "now": "date +%s",
            }
        )

    def answer(self, answers: probe.Answers) -> state.ApacheState:
        running = answers["running"].ok
        now = float(answers["now"].text)
        started = state.parse_start_time(answers["status"].text, now) if running and answers["status"].ok else None
        reloaded = float(answers["reloaded"].text or 0)
        return state.ApacheState(
            installed=answers["installed"].ok,
            running=running,
            modules=frozenset(
                line.removesuffix(".load") for line in answers["modules"].lines if line.endswith(".load")
            ),
            sites=frozenset(line.removesuffix(".conf") for line in answers["sites"].lines),
            loaded_at=None if started is None else max(started, reloaded),
            changed_at=float(answers["changed"].text or 0),
            confs=frozenset(line.removesuffix(".conf") for line in answers["confs"].lines),
            handed=state.is_unit_managed_by_pacemaker(answers["unit"].text) if answers["unit"].ok else None,
            mpm=state.parse_running_mpm(answers["status"].text) if running and answers["status"].ok else None,
        )
