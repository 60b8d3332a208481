"""The cluster's services on a node that is out of service: started where they are stopped, started anew in the layers' order."""

import re
import time
from collections.abc import Collection
from pathlib import Path

from webha_node import grastate
from webha_node.commands import run, said
from webha_node.site import fpm
from webha_node.upkeep.outdated import needs_reboot
from webha_node.upkeep.values import UpkeepError, Values

START = 1900.0  # seconds: a database may take a full copy
STOP = 300.0
CLUSTER = ("corosync.service", "pacemaker.service")
GLUSTERD, DATABASE, KEEPER = "glusterd.service", "mariadb.service", "webha-docroot.timer"
APACHE = "apache2.service"
GRASTATE = Path("/var/lib/mysql/grastate.dat")
# glusterd starts both, of all volumes. The docroot's client ends with its mount, and other mounts are somebody's.
_PROCESSES = "^/usr/sbin/glusterfsd |^/usr/sbin/glusterfs .*glustershd"
# They log people out, or are what asks.
_LEFT = re.compile(r"(user@|getty@|serial-getty@|console-getty|webha-upkeep|apt-daily)")


def of(values: Values) -> tuple[str, ...]:
    """Return the units of the stack in the order of their start, but for those of ours that look after them."""
    return (*CLUSTER, GLUSTERD, values.unit, DATABASE)


def started(values: Values) -> None:
    for unit in (*of(values), KEEPER, *fpm.list_units()):
        if run("systemctl", "-q", "is-active", unit).returncode != 0:
            print(f"starting {unit}", flush=True)
            start(unit)


def is_renewable(unit: str) -> bool:
    """Whether a node's turn replaces the unit's processes without a reboot."""
    if needs_reboot(unit) or _LEFT.match(unit):
        return False
    # Restarting a oneshot unit would repeat its job. Apache's is one, but Pacemaker restarts the server itself.
    return unit == APACHE or _read_property(unit, "Type") != "oneshot"


def _read_property(unit: str, name: str) -> str:
    value = said("systemctl", "show", "-p", name, "--value", unit, seconds=60)
    if value is None:
        raise UpkeepError(f"systemd does not answer: see 'systemctl show -p {name} {unit}'")
    return value.strip()


def renewed(values: Values, stale: Collection[str], *, everything: bool) -> None:
    """Start anew what is ``stale``, or with ``everything`` all of the stack: the volume, the database and the cluster's daemons, then the rest.

    The brick and the mount go on unless they are stale: what others write meanwhile would have to be healed.
    """
    ours = {GLUSTERD, values.unit, DATABASE, *CLUSTER}
    units = {*stale, *((*ours, *fpm.list_units()) if everything else ())}
    if {GLUSTERD, values.unit} & set(stale):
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
    for unit in filter(is_renewable, sorted(units - ours - {APACHE})):
        _say(unit)
        done = run("systemctl", "try-restart", unit, seconds=STOP)
        if done.returncode != 0:
            print(f"{unit} did not restart: {' '.join(done.stderr.split())}", flush=True)


def _volume(values: Values) -> None:
    """Start glusterd, this node's bricks and clients anew. Bricks that end by themselves say so, and no client waits for them."""
    _say("GlusterFS: daemon, brick, mount")
    stop(KEEPER, "webha-docroot.service")  # it would start anew what is being stopped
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
    """Start a unit; raise with its words where it does not."""
    run("systemctl", "reset-failed", unit)
    done = run("systemctl", "start", unit, seconds=START)
    if done.returncode != 0:
        words = " ".join(done.stderr.split()) or "no answer in time"
        raise UpkeepError(f"{unit} does not start: {words} (journalctl -u {unit})")


def stop(*units: str) -> None:
    for unit in units:
        done = run("systemctl", "stop", unit, seconds=STOP)
        if done.returncode != 0:
            raise UpkeepError(f"{unit} does not stop: {' '.join(done.stderr.split())}")


def stop_database_cleanly() -> None:
    """Leave MariaDB stopped after a clean shutdown: the next major version does not recover from this one's crash.

    One that crashed or was killed is started, so that it recovers, and stopped again. Raises UpkeepError if that fails.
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
    """Ask both witnesses: systemd forgets a crash at a reboot, and Galera saves its position before InnoDB has shut down."""
    if _read_property(DATABASE, "ActiveState") not in ("inactive", "failed"):
        return False
    try:
        has_position = grastate.parse(GRASTATE.read_text()).seqno >= 0
    except (OSError, ValueError):
        return False
    # "exit-code" with a saved position: a start failed before it touched the data, as with half-installed packages.
    return has_position and _read_property(DATABASE, "Result") in ("success", "exit-code")


def _say(*what: str) -> None:
    print(f"restarting {', '.join(what)}", flush=True)
