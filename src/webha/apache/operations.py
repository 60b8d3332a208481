"""Operations for Apache's sites and modules. Pacemaker runs the server (§2.2 and §3 of the how-to)."""

from base64 import b64encode
from collections.abc import Iterable, Mapping

from pyinfra.context import host

from webha.apache import state
from webha.apache.facts import APACHE_PID_FILE, APACHE_RUNNING_CONDITION, RELOAD_MARKER, Apache, Webroot
from webha.apache.validation import APPLY_SHELL_FUNCTION, build_sites_validator
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.machine.facts import Files
from webha.machine.operations import RELOAD_IF_STALE_SCRIPT, Commands, File
from webha.machine.validation import build_validation_command
from webha.run.fact_cache import operation, read_or_refuse
from webha_node.site.webroot import get_document_root
from webha_node.system.hints import TaskHint


@operation()
def webroot(docroot: str) -> Commands:
    """Ensure that the DocumentRoot exists, as a symlink on this node's disk.

    An existing symlink is left unchanged, because release changes update it (:mod:`webha_node.site.webroot`).

    + docroot: the directory on the volume that a new symlink points to
    """
    link = get_document_root(docroot)
    target = read_or_refuse(Webroot, root=docroot)
    if target:
        host.noop(f"it leads to {target}")
    else:
        yield shell.build_script('umask 022; mkdir -p "${1%/*}"; ln -sn "$2" "$1"', str(link), docroot)


@operation()
def sites(
    contents: Mapping[str, str],
    protections: Mapping[str, str],
    modules: Iterable[str],
    health_port: int,
) -> Commands:
    """Manage and enable Apache's virtual hosts, server-wide configuration files and modules.

    Debian's default site is disabled, and so are modules that conflict with the MPM among ``modules``. ``apache2 -t``
    must accept the whole configuration before any file is written. Does nothing if everything is already as desired. A
    running server loads the changes with :func:`reload_apache`.

    + contents: the text of each file in sites-available, by name
    + protections: the text of each file in conf-available, by name
    + modules: names of the modules to enable
    + health_port: port of the health check's virtual host on the loopback interface

    Example::

        sites(
            contents={"webha": site_text, "webha-health": health_text},
            protections={"webha-protection": protection_text},
            modules=["mpm_event", "proxy", "proxy_fcgi", "rewrite"],
            health_port=8081,
        )
    """
    server = read_or_refuse(Apache, health_port=health_port)
    texts = [("conf", "conf", *item) for item in protections.items()]
    texts += [("site", "sites", *item) for item in contents.items()]
    files = [File(f"/etc/apache2/{folder}-available/{name}.conf", text) for _, folder, name, text in texts]
    states = read_or_refuse(Files, paths=tuple(file.path for file in files))
    desired = set(to_tuple(modules))
    conflicting = state.find_conflicting_modules(desired)
    if not server.installed:
        yield shell.build_refusal(f"Apache is not installed: run {TaskHint('apache')}")
    elif foreign := [path for path, file_state in states.items() if file_state.is_foreign]:
        yield shell.build_refusal(
            f"{', '.join(foreign)} exists, but was not written by pyinfra-webha: move it away first"
        )
    elif (
        any(file.needs_update(states[file.path]) for file in files)
        or not desired <= server.modules
        or conflicting & server.modules
        or not set(contents) <= server.sites
        or not set(protections) <= server.confs
        or "000-default" in server.sites
    ):
        lines = "".join(
            f"{kind} {folder} {name} {b64encode(text.encode()).decode()}\n" for kind, folder, name, text in texts
        )
        to_enable, to_disable = " ".join(sorted(desired)), " ".join(sorted(conflicting))
        yield build_validation_command(build_sites_validator(to_enable, to_disable, health_port), lines.encode())
        yield shell.build_script(
            f'{APPLY_SHELL_FUNCTION}\napply /etc/apache2 "$1" "$2"', to_enable, to_disable, stdin=lines
        )
    else:
        host.noop("virtual hosts and modules are as set")


_TERMINATE_SCRIPT = (
    f"pid=$(cat {APACHE_PID_FILE}); kill -TERM $pid; for i in $(seq 150); do [ -d /proc/$pid ] || break; sleep 0.2; "
    "done"
)
_RESTARTED_CONDITION = f"! systemctl -q is-active pacemaker || {{ {APACHE_RUNNING_CONDITION}; }}"


@operation()
def reload_apache(health_port: int) -> Commands:
    """Reload Apache gracefully if its own or PHP's configuration has changed since it was loaded.

    A graceful reload loses no requests. A server that runs with a different MPM than the configured one is terminated
    instead, so that Pacemaker starts it again. A reload cannot change the MPM, and such a server does not deliver
    working pages.

    Does nothing if Apache is not running, because Pacemaker starts it. Refuses to load a configuration that ``apache2
    -t`` rejects.

    + health_port: port of the health check's virtual host on the loopback interface

    Example::

        reload_apache(health_port=8081)
    """
    server = read_or_refuse(Apache, health_port=health_port)
    if not server.running:
        host.noop("Apache is not running; it reads its configuration when Pacemaker starts it")
    elif server.has_mpm_mismatch:
        yield shell.build_script(f"apache2ctl -t 2>/dev/null || apache2ctl -t; {_TERMINATE_SCRIPT}")
        yield shell.build_wait_command(
            _RESTARTED_CONDITION, 90, "Pacemaker to start Apache again", "crm_mon -1rf | tail -n 20"
        )
    elif not server.needs_reload:
        host.noop("Apache runs the configuration on disk")
    else:
        # Timestamps are in whole seconds, so the sleep makes the reload's later than the files'. A server that systemd
        # started may have exited in the meantime: it loses its private /tmp when the unit is handed over to Pacemaker,
        # and PHP's opcache creates a file there on each reload.
        yield shell.build_script(
            f"apache2ctl -t 2>/dev/null || apache2ctl -t; sleep 1.1; {{ {APACHE_RUNNING_CONDITION}; }} || exit 0; "
            f"kill -USR1 $(cat {APACHE_PID_FILE}); mkdir -p $(dirname {RELOAD_MARKER}); "
            f"cp {APACHE_PID_FILE} {RELOAD_MARKER}"
        )


# A unit in the running state is a server that systemd started before the handover. Stopping the unit leaves that server
# running (KillMode=none).
_HAND_OVER_SCRIPT = f"""
{RELOAD_IF_STALE_SCRIPT}
[ "$(systemctl show -p SubState --value {state.APACHE_UNIT})" != running ] || systemctl stop {state.APACHE_UNIT}
[ "$(systemctl is-enabled {state.APACHE_UNIT})" = enabled ] || systemctl -q enable {state.APACHE_UNIT}
systemctl reset-failed {state.APACHE_UNIT} 2>/dev/null || :
systemctl start {state.APACHE_UNIT} || {{ journalctl -q -n 15 --no-pager -o cat -u {state.APACHE_UNIT} >&2; exit 1; }}
"""


@operation()
def hand_over_to_pacemaker(health_port: int) -> Commands:
    """Hand control of Apache over from systemd to Pacemaker.

    Afterwards the systemd unit no longer starts, restarts or stops the server, and reloading the unit is graceful. A
    server that systemd started keeps running under Pacemaker. Does nothing if the unit is already handed over.

    + health_port: port of the health check's virtual host on the loopback interface

    Example::

        hand_over_to_pacemaker(health_port=8081)
    """
    server = host.get_fact(Apache, health_port=health_port)
    if server is None or server.handed is None:
        yield shell.build_refusal(
            f"cannot read the state of {state.APACHE_UNIT} from systemd: check 'systemctl status apache2' on this node"
        )
    elif server.handed:
        host.noop(f"{state.APACHE_UNIT} is managed by Pacemaker")
    else:
        yield shell.build_script(_HAND_OVER_SCRIPT, state.APACHE_UNIT)


@operation()
def assert_ready_for_pacemaker(health_port: int) -> Commands:
    """Assert that Apache and its health check site are installed, so that Pacemaker can start it.

    This operation never changes anything.

    + health_port: port of the health check's virtual host on the loopback interface
    """
    server = host.get_fact(Apache, health_port=health_port)
    if server is None or not server.installed or "webha-health" not in server.sites:
        yield shell.build_refusal(
            f"Apache or its sites are not installed, so Pacemaker cannot start it: run {TaskHint('apache')} first"
        )
    else:
        host.noop("Apache is ready for Pacemaker")
