"""Start, stop and restart the cluster's services, in layer order, on a node that is out of service."""

import re
import time
from collections.abc import Collection
from pathlib import Path

from webha_node import grastate
from webha_node.commands import run, said
from webha_node.site import fpm
from webha_node.upkeep.outdated import needs_reboot
from webha_node.upkeep.values import UpkeepError, Values

START = 1900.0  # the database may need a full state transfer (SST)
STOP = 300.0
CLUSTER = ("corosync.service", "pacemaker.service")
GLUSTERD, DATABASE, KEEPER = "glusterd.service", "mariadb.service", "webha-docroot.timer"
APACHE = "apache2.service"
GRASTATE = Path("/var/lib/mysql/grastate.dat")
# The bricks and self-heal daemons of all volumes, which glusterd starts. The docroot's client exits with its mount, and
# other mounts are foreign.
_PROCESSES = "^/usr/sbin/glusterfsd |^/usr/sbin/glusterfs .*glustershd"
# Units that are never restarted, because that would log users out or kill the upgrade itself.
_LEFT = re.compile(r"(user@|getty@|serial-getty@|console-getty|webha-upkeep|apt-daily)")


def of(values: Values) -> tuple[str, ...]:
    """Return the units of the cluster's services in start order, without this project's helper units."""
    return (*CLUSTER, GLUSTERD, values.unit, DATABASE)


def started(values: Values) -> None:
    for unit in (*of(values), KEEPER, *fpm.list_units()):
        if run("systemctl", "-q", "is-active", unit).returncode != 0:
            print(f"starting {unit}", flush=True)
            start(unit)


def is_renewable(unit: str) -> bool:
    """Return True if a rolling restart can replace the unit's processes without a reboot."""
    if needs_reboot(unit) or _LEFT.match(unit):
        return False
    # Restarting a oneshot unit would repeat its job. Apache's is one, but Pacemaker restarts the server itself.
    return unit == APACHE or _read_property(unit, "Type") != "oneshot"


def _read_property(unit: str, name: str) -> str:
    value = said("systemctl", "show", "-p", name, "--value", unit, seconds=60)
    if value is None:
        raise UpkeepError(f"systemd does not answer: see 'systemctl show -p {name} {unit}'")
    return value.strip()


def renewed(values: Values, outdated_units: Collection[str], *, everything: bool) -> None:
    """Restart the outdated units, or with ``everything`` all of the cluster's services.

    The order is GlusterFS, MariaDB, Corosync and Pacemaker, and then the rest. The brick and the mount keep running
    unless they are outdated, because whatever other nodes write in the meantime would have to be healed.
    """
    stack_units = {GLUSTERD, values.unit, DATABASE, *CLUSTER}
    units = {*outdated_units, *((*stack_units, *fpm.list_units()) if everything else ())}
    if {GLUSTERD, values.unit} & set(outdated_units):
        _volume(values)
    elif everything:
        _say(GLUSTERD)
        stop(GLUSTERD)
        start(GLUSTERD)
    if DATABASE in units:
        _say(DATABASE)
        stop(DATABASE)
        start(DATABASE)
    if set(CLUSTER) & units:
        _say(*CLUSTER)
        stop(*reversed(CLUSTER))
        for unit in CLUSTER:
            start(unit)
    for unit in filter(is_renewable, sorted(units - stack_units - {APACHE})):
        _say(unit)
        process = run("systemctl", "try-restart", unit, seconds=STOP)
        if process.returncode != 0:
            print(f"{unit} did not restart: {' '.join(process.stderr.split())}", flush=True)


def _volume(values: Values) -> None:
    """Restart glusterd and this node's bricks and clients.

    Bricks get SIGTERM first. A brick that exits cleanly notifies its clients, so they do not wait for it.
    """
    _say("GlusterFS: daemon, brick, mount")
    stop(KEEPER, "webha-docroot.service")  # it would restart what is being stopped
    run("systemctl", "stop", values.unit, seconds=STOP)
    while run("findmnt", "-n", "--mountpoint", values.root).returncode == 0:
        if run("umount", "-l", values.root).returncode != 0:
            break
    stop(GLUSTERD)
    run("pkill", "-TERM", "-f", _PROCESSES)
    for _ in range(50):
        if run("pgrep", "-f", _PROCESSES).returncode != 0:
            break
        time.sleep(0.2)
    run("pkill", "-KILL", "-f", _PROCESSES)
    for unit in (GLUSTERD, values.unit, KEEPER):
        start(unit)


def start(unit: str) -> None:
    """Start a systemd unit; raise UpkeepError with systemctl's message if it fails."""
    run("systemctl", "reset-failed", unit)
    process = run("systemctl", "start", unit, seconds=START)
    if process.returncode != 0:
        message = " ".join(process.stderr.split()) or "no answer in time"
        raise UpkeepError(f"{unit} does not start: {message} (journalctl -u {unit})")


def stop(*units: str) -> None:
    for unit in units:
        process = run("systemctl", "stop", unit, seconds=STOP)
        if process.returncode != 0:
            raise UpkeepError(f"{unit} does not stop: {' '.join(process.stderr.split())}")


def stop_database_cleanly() -> None:
    """Ensure that MariaDB is stopped after a clean shutdown, or raise UpkeepError.

    The next major version cannot recover from a crash of this one. A server that crashed or was killed is therefore
    started, so that it recovers, and then stopped again.
    """
    if _is_database_cleanly_stopped():
        return
    for _ in range(2):
        if _read_property(DATABASE, "ActiveState") != "active":
            print(f"{DATABASE} did not shut down cleanly: starting it, so that it recovers", flush=True)
            try:
                start(DATABASE)
            except UpkeepError as error:
                raise UpkeepError(
                    f"{error}. If it cannot recover, finish the packages (dpkg --configure -a; apt-get --fix-broken install), "
                    "move the contents of /var/lib/mysql away, and let tasks/replace.py copy the database from another node"
                ) from error
        stop(DATABASE)
        if _read_property(DATABASE, "Result") == "success":
            return
    raise UpkeepError(f"{DATABASE} does not stop by itself in time: journalctl -u {DATABASE}")


def _is_database_cleanly_stopped() -> bool:
    """Return True if both systemd and grastate.dat show that MariaDB shut down cleanly.

    Neither is enough alone: systemd forgets a crash at a reboot, and Galera saves its position before InnoDB has shut
    down.
    """
    if _read_property(DATABASE, "ActiveState") not in ("inactive", "failed"):
        return False
    try:
        has_position = grastate.parse(GRASTATE.read_text()).seqno >= 0
    except (OSError, ValueError):
        return False
    # "exit-code" with a saved position: a start failed before it touched the data, as with half-installed packages.
    return has_position and _read_property(DATABASE, "Result") in ("success", "exit-code")


def _say(*names: str) -> None:
    print(f"restarting {', '.join(names)}", flush=True)
