"""Apache's sites and modules; the server itself is Pacemaker's (the document's §2.2 and §3)."""

from base64 import b64encode
from collections.abc import Iterable, Mapping

from pyinfra.context import host

from webha.apache import state
from webha.apache.facts import PID, RELOADED, RUNNING, Apache, Webroot
from webha.apache.trial import APPLY, sites_and
from webha.ground import shell
from webha.ground.forms import all_of
from webha.machine.facts import Files
from webha.machine.operations import RELOAD_FOR, Commands, File
from webha.machine.trial import tried
from webha.run.looks import operation, read_or_refuse
from webha_node.site.webroot import link


@operation()
def webroot(docroot: str) -> Commands:
    """Own that the sites' DocumentRoot is there, a link on this node's disk. Does nothing where it is.

    A new one leads to the ``docroot`` on the volume; who changes the release moves it from then on (:mod:`webha_node.site.webroot`).
    """
    leads = read_or_refuse(Webroot, f"cannot read {link()}")
    if leads:
        host.noop(f"it leads to {leads}")
    else:
        yield shell.script('umask 022; mkdir -p "${1%/*}"; ln -sn "$2" "$1"', str(link()), docroot)


@operation()
def sites(
    contents: Mapping[str, str],
    protections: Mapping[str, str],
    modules: Iterable[str],
    health_port: int,
    *,
    check_only: bool = False,
) -> Commands:
    """Own the named sites and the server's ``protections`` (name to content), and that they, the ``modules``, and not Debian's default
    site, are enabled.

    Modules that conflict with the MPM among ``modules`` are disabled. With ``check_only`` the configuration is validated, not applied.

    ``apache2 -t`` must accept the whole before a file lands. Does nothing where all is so already. The running server
    reads it with :func:`configuration_in_force`.
    """
    server = host.get_fact(Apache, health_port=health_port)
    texts = [("conf", "conf", *one) for one in protections.items()]
    texts += [("site", "sites", *one) for one in contents.items()]
    files = [File(f"/etc/apache2/{folder}-available/{name}.conf", text) for _, folder, name, text in texts]
    states = host.get_fact(Files, paths=tuple(file.path for file in files))
    wanted = set(all_of(modules))
    others = state.find_conflicting_modules(wanted)
    if server is None or states is None:
        yield shell.refusal("cannot read Apache's configuration")
    elif not server.installed:
        yield shell.refusal("Apache is not installed")
    elif foreign := [path for path, one in states.items() if one.exists and not one.ours]:
        yield shell.refusal(f"{', '.join(foreign)} exists, but was not written by pyinfra-webha: move it away first")
    elif (
        any(file.differs(states[file.path]) for file in files)
        or not wanted <= server.modules
        or others & server.modules
        or not set(contents) <= server.sites
        or not set(protections) <= server.confs
        or "000-default" in server.sites
    ):
        lines = "".join(
            f"{kind} {folder} {name} {b64encode(text.encode()).decode()}\n" for kind, folder, name, text in texts
        )
        on, off = " ".join(sorted(wanted)), " ".join(sorted(others))
        yield tried(sites_and(on, off, health_port), lines.encode())
        if not check_only:
            yield shell.script(f'{APPLY}\napply /etc/apache2 "$1" "$2"', on, off, stdin=lines)
    else:
        host.noop("virtual hosts and modules are as set")


_END = f"pid=$(cat {PID}); kill -TERM $pid; for i in $(seq 150); do [ -d /proc/$pid ] || break; sleep 0.2; done"
_BACK = f"! systemctl -q is-active pacemaker || {{ {RUNNING}; }}"


@operation()
def configuration_in_force(health_port: int) -> Commands:
    """Own that a running Apache has read the configuration on disk (its own and PHP's): graceful, no request is lost.

    Decides from the time the server last read its configuration. One that somebody started with threads is ended, for Pacemaker to
    start anew: no reload changes that, and what it hands out is no page. Does nothing where Apache does not run: Pacemaker
    starts it. Refuses to reload what ``apache2 -t`` does not accept.
    """
    server = read_or_refuse(Apache, "cannot read the state of Apache", health_port=health_port)
    if not server.running:
        host.noop("Apache is not running; it reads its configuration when Pacemaker starts it")
    elif server.of_another_kind:
        yield shell.script(f"apache2ctl -t 2>/dev/null || apache2ctl -t; {_END}")
        yield shell.until(_BACK, 90, "Pacemaker to start Apache again", "crm_mon -1rf | tail -n 20")
    elif not server.stale:
        host.noop("Apache runs the configuration on disk")
    else:
        # Times count whole seconds: that of the reload must end up past those of the files. One that systemd started itself may have ended
        # meanwhile: its private /tmp goes when its unit is handed over, and PHP's opcache makes a file there at each reload.
        yield shell.script(
            f"apache2ctl -t 2>/dev/null || apache2ctl -t; sleep 1.1; {{ {RUNNING}; }} || exit 0; "
            f"kill -USR1 $(cat {PID}); mkdir -p $(dirname {RELOADED}); cp {PID} {RELOADED}"
        )


# A running unit with processes is a server that systemd started itself, before the unit was handed over. It goes on (KillMode=none).
_HAND_OVER = f"""
{RELOAD_FOR}
[ "$(systemctl show -p SubState --value {state.UNIT})" != running ] || systemctl stop {state.UNIT}
[ "$(systemctl is-enabled {state.UNIT})" = enabled ] || systemctl -q enable {state.UNIT}
systemctl reset-failed {state.UNIT} 2>/dev/null || :
systemctl start {state.UNIT} || {{ journalctl -q -n 15 --no-pager -o cat -u {state.UNIT} >&2; exit 1; }}
"""


@operation()
def handed_over(health_port: int) -> Commands:
    """Own that systemd's unit of Apache is the cluster's: it starts, restarts and stops nothing, and a reload is graceful.

    A server that systemd runs itself goes on, as Pacemaker's. Does nothing where the unit is handed over already.
    """
    server = host.get_fact(Apache, health_port=health_port)
    if server is None or server.handed is None:
        yield shell.refusal(f"cannot read the state of {state.UNIT} from systemd")
    elif server.handed:
        host.noop(f"{state.UNIT} is managed by Pacemaker")
    else:
        yield shell.script(_HAND_OVER, state.UNIT)


@operation()
def ready_for_the_cluster(health_port: int) -> Commands:
    """Assert that Apache is there for Pacemaker to start, with its health site; never changes anything."""
    server = host.get_fact(Apache, health_port=health_port)
    if server is None or not server.installed or "webha-health" not in server.sites:
        yield shell.refusal(
            "Apache or its sites are not installed, so Pacemaker cannot start it: run tasks/apache.py first"
        )
    else:
        host.noop("Apache is ready for Pacemaker")
