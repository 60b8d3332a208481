"""Start, stop and restart the cluster's services, in layer order, on a node that is out of service."""

import re
from collections.abc import Collection
from pathlib import Path

from webha_node.galera import grastate
from webha_node.galera.machine import remove_blank_transaction_log
from webha_node.gluster import counters, heal_pause
from webha_node.system.commands import capture_stdout, run, wait_until
from webha_node.system.hints import TaskHint
from webha_node.upkeep.outdated import needs_reboot
from webha_node.upkeep.values import UpkeepError, Values, require_success
from webha_node.web import fpm, proxy

START_TIMEOUT_SECONDS = 1900.0  # the database may need a full state transfer (SST)
STOP_TIMEOUT_SECONDS = 300.0
CLUSTER_UNITS = ("corosync.service", "pacemaker.service")
GLUSTERD_UNIT, DATABASE_UNIT, DOCROOT_TIMER = "glusterd.service", "mariadb.service", "webha-docroot.timer"
APACHE_UNIT = "apache2.service"
GRASTATE_FILE = Path("/var/lib/mysql/grastate.dat")
# The bricks and self-heal daemons of all volumes, which glusterd starts. The docroot's client exits with its mount, and
# other mounts are foreign.
_GLUSTER_PROCESS_REGEX = f"^/usr/sbin/glusterfsd |{heal_pause.DAEMON_PATTERN}"
# Units that are never restarted, because that would log users out or kill the upgrade itself.
_NEVER_RESTART_PATTERN = re.compile(r"(user@|getty@|serial-getty@|console-getty|webha-upkeep|apt-daily)")


def list_stack_units(values: Values) -> tuple[str, ...]:
    """Return the units of the cluster's services in start order, without this project's helper units."""
    return (*CLUSTER_UNITS, GLUSTERD_UNIT, values.unit, DATABASE_UNIT)


def start_inactive_units(values: Values) -> None:
    for unit in (*list_stack_units(values), DOCROOT_TIMER, *fpm.list_units(), *proxy.list_units()):
        if run("systemctl", "-q", "is-active", unit).returncode != 0:
            print(f"starting {unit}", flush=True)
            start_unit(unit)


def can_restart_unit(unit: str) -> bool:
    """Return True if a rolling restart can replace the unit's processes without a reboot."""
    if needs_reboot(unit) or _NEVER_RESTART_PATTERN.match(unit):
        return False
    # Restarting a oneshot unit would repeat its job. Apache's is one, but Pacemaker restarts the server itself.
    return unit == APACHE_UNIT or _read_unit_property(unit, "Type") != "oneshot"


def _read_unit_property(unit: str, name: str) -> str:
    value = capture_stdout("systemctl", "show", "-p", name, "--value", unit, seconds=60)
    if value is None:
        raise UpkeepError(f"systemd does not answer: see 'systemctl show -p {name} {unit}'")
    return value.strip()


def restart_outdated_services(values: Values, outdated_units: Collection[str], *, restart_all: bool) -> None:
    """Restart the outdated units, or with ``restart_all`` all of the cluster's services.

    The order is GlusterFS, MariaDB, Corosync and Pacemaker, and then the rest. The brick and the mount keep running
    unless they are outdated, because whatever other nodes write in the meantime would have to be healed.
    """
    stack_units = {GLUSTERD_UNIT, values.unit, DATABASE_UNIT, *CLUSTER_UNITS}
    units = {*outdated_units, *((*stack_units, *fpm.list_units(), *proxy.list_units()) if restart_all else ())}
    if {GLUSTERD_UNIT, values.unit} & set(outdated_units):
        _restart_gluster(values)
    elif restart_all:
        _restart_units(GLUSTERD_UNIT)
    if DATABASE_UNIT in units:
        _restart_units(DATABASE_UNIT)
    if set(CLUSTER_UNITS) & units:
        _restart_units(*CLUSTER_UNITS)
    for unit in filter(can_restart_unit, sorted(units - stack_units - {APACHE_UNIT})):
        print(f"restarting {unit}", flush=True)
        process = run("systemctl", "try-restart", unit, seconds=STOP_TIMEOUT_SECONDS)
        if process.returncode != 0:
            print(f"{unit} did not restart: {' '.join(process.stderr.split())}", flush=True)


def _restart_units(*units: str) -> None:
    """Stop the units in reverse order, and start them in the given one."""
    print(f"restarting {', '.join(units)}", flush=True)
    stop_units(*reversed(units))
    for unit in units:
        start_unit(unit)


def _restart_gluster(values: Values) -> None:
    """Restart glusterd and this node's bricks and clients.

    Bricks get SIGTERM first. A brick that exits cleanly notifies its clients, so they do not wait for it.
    """
    print("restarting GlusterFS: daemon, brick, mount", flush=True)
    stop_units(DOCROOT_TIMER, "webha-docroot.service")  # it would restart what is being stopped
    run("systemctl", "stop", values.unit, seconds=STOP_TIMEOUT_SECONDS)
    while run("findmnt", "-n", "--mountpoint", values.root).returncode == 0:
        if run("umount", "-l", values.root).returncode != 0:
            break
    stop_units(GLUSTERD_UNIT)
    run("pkill", "-TERM", "-f", _GLUSTER_PROCESS_REGEX)
    wait_until(lambda: run("pgrep", "-U0", "-f", _GLUSTER_PROCESS_REGEX).returncode != 0, 10, 0.2)
    run("pkill", "-KILL", "-f", _GLUSTER_PROCESS_REGEX)
    for unit in (GLUSTERD_UNIT, values.unit, DOCROOT_TIMER):
        start_unit(unit)


def start_unit(unit: str) -> None:
    """Start a systemd unit; raise UpkeepError with systemctl's message if it fails."""
    if unit == DATABASE_UNIT:
        remove_blank_transaction_log()
    run("systemctl", "reset-failed", unit)
    process = run("systemctl", "start", unit, seconds=START_TIMEOUT_SECONDS)
    require_success(process, f"{unit} does not start", f"journalctl -u {unit}")
    if unit == GLUSTERD_UNIT and counters.OUTDATED_MARKER_PATH.exists():  # systemd skips the start and reports success
        raise UpkeepError(f"its brick has gone back in time, so Gluster stays off: run {TaskHint('repair')} first")


def stop_units(*units: str) -> None:
    for unit in units:
        process = run("systemctl", "stop", unit, seconds=STOP_TIMEOUT_SECONDS)
        require_success(process, f"{unit} does not stop")


def stop_database_cleanly() -> None:
    """Ensure that MariaDB is stopped after a clean shutdown, or raise UpkeepError.

    The next major version cannot recover from a crash of this one. A server that crashed or was killed is therefore
    started, so that it recovers, and then stopped again. If the cluster does not admit it, it recovers on its own.
    """
    if _is_database_cleanly_stopped():
        return
    for _ in range(2):
        if _read_unit_property(DATABASE_UNIT, "ActiveState") != "active":
            print(f"{DATABASE_UNIT} did not shut down cleanly: starting it, so that it recovers", flush=True)
            try:
                start_unit(DATABASE_UNIT)
            except UpkeepError as error:
                if _recover_database_offline():
                    return
                raise UpkeepError(
                    f"{error}. If MariaDB cannot recover, finish the package installation (dpkg --configure -a; "
                    "apt-get --fix-broken install), move the contents of /var/lib/mysql away, and let "
                    f"{TaskHint('replace', node='NAME')} copy the database from another node"
                ) from error
        stop_units(DATABASE_UNIT)
        if _read_unit_property(DATABASE_UNIT, "Result") == "success":
            return
    raise UpkeepError(f"{DATABASE_UNIT} does not stop by itself in time: journalctl -u {DATABASE_UNIT}")


def _recover_database_offline() -> bool:
    """Run InnoDB's crash recovery and a clean shutdown without joining the cluster; return True on success.

    Galera raises its protocol version when the last old server leaves, and then rejects that server.
    """
    print(f"{DATABASE_UNIT} does not start: recovering its data outside the cluster", flush=True)
    stop_units(DATABASE_UNIT)  # systemd would keep restarting it
    remove_blank_transaction_log()
    process = run(*grastate.RECOVERY_COMMAND, seconds=START_TIMEOUT_SECONDS)
    return process.returncode == 0 and grastate.parse_start_position(process.stdout) is not None


def _is_database_cleanly_stopped() -> bool:
    """Return True if both systemd and grastate.dat show that MariaDB shut down cleanly.

    Neither is enough alone: systemd forgets a crash at a reboot, and Galera saves its position before InnoDB has shut
    down.
    """
    if _read_unit_property(DATABASE_UNIT, "ActiveState") not in ("inactive", "failed"):
        return False
    try:
        has_position = grastate.parse_grastate(GRASTATE_FILE.read_text()).seqno >= 0
    except (OSError, ValueError):
        return False
    # "exit-code" with a saved position: a start failed before it touched the data, as with half-installed packages.
    return has_position and _read_unit_property(DATABASE_UNIT, "Result") in ("success", "exit-code")
