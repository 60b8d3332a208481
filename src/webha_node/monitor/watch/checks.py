"""The individual checks of webha-watch, of which cheap ones run often and expensive ones rarely.

Any check may hang, in which case only its own result becomes unknown.
"""

import os
import re
import shutil
import ssl
import subprocess
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Generic, TypeVar

from webha_node.backup import consistency, record
from webha_node.backup.staging import BACKUP_WORK_DIR, STAGING_DIR
from webha_node.monitor import conditions
from webha_node.site.model import Site, list_further_sites
from webha_node.site.transfer.importer import IMPORT_RECORD_FILE
from webha_node.system import sites
from webha_node.system.commands import capture_stdout, run
from webha_node.system.disk_space import compute_reserve
from webha_node.system.threads import start_isolated_thread
from webha_node.web.apache import fetch_served_certificate
from webha_node.web.front_page import LOGIN_FILE

T = TypeVar("T")
STALE_AFTER_INTERVALS = 3  # A result expires if its check has not finished again within this many intervals.
STALE_SLACK_SECONDS = 15.0  # Added to that time.
MAX_RETRY_SECONDS = 60.0  # A check without a result is repeated after at most this long.
OVERLOAD_MARKER = Path("/run/webha-php/overloaded")  # prepend.php touches this when a request gets no PHP worker.
OVERLOAD_SECONDS = 60
BACKUP_TIMER_PATH = Path("/etc/systemd/system/webha-backup.timer")
JOB_PATTERN = "node[.]pyz (backup|copy)"  # the command line of a backup, a drill, a restore or a copy
_NOT_AFTER_PATTERN = re.compile(r"notAfter=(.+)")
_ARP_REPLY_PATTERN = re.compile(r"reply from \S+ \[([0-9a-f:]+)\]")


class PeriodicCheck(Generic[T]):
    """A check that calls ``probe`` every ``interval`` seconds in its own thread."""

    def __init__(self, probe: Callable[[], T | None], interval: float) -> None:
        """Set up the check, with no result yet."""
        self.probe, self.interval = probe, interval
        self._result: T | None = None
        self._finished_at, self._last_error = float("-inf"), ""

    def start(self) -> None:
        """Start the check's background thread."""
        start_isolated_thread(self._run_forever)

    def run_once(self) -> None:
        """Run the check once and store its result, which is None if the check fails."""
        result, error_message = None, ""
        try:
            result = self.probe()
        except (OSError, ValueError, KeyError, TypeError, subprocess.SubprocessError) as error:
            error_message = f"unknown for now: {error}"
        if error_message and error_message != self._last_error:
            print(error_message, flush=True)
        self._result, self._finished_at, self._last_error = result, time.monotonic(), error_message

    def _run_forever(self) -> None:
        while True:
            self.run_once()
            time.sleep(self.interval if self._result is not None else min(self.interval, MAX_RETRY_SECONDS))

    def get_latest_result(self) -> T | None:
        """Return the latest result of the check, or None if it is too old."""
        max_age = STALE_AFTER_INTERVALS * self.interval + STALE_SLACK_SECONDS
        return self._result if time.monotonic() - self._finished_at <= max_age else None


def is_gluster_mounted(root: str, mounts: str) -> bool:
    """Return True if ``mounts``, the text of /proc/mounts, shows GlusterFS mounted at ``root``."""
    return any(line.split()[1:3] == [root, "fuse.glusterfs"] for line in mounts.splitlines())


def count_connected_bricks(root: str) -> tuple[int, int] | None:
    """Return the number of bricks to which the docroot's client is connected, and the total number.

    The client reports this in the mount's virtual .meta directory, which exists only when it is accessed by name.
    """
    for state_file in sorted(Path(root, ".meta/graphs/active").glob("*-replicate-*/private")):
        if children := re.findall(r"^child_up\[\d+\] = (-?\d+)", state_file.read_text(), re.MULTILINE):
            return children.count("1"), len(children)
    return None


def count_pending_heals(brick: str) -> int | None:
    """Return the number of files on this brick that another brick lacks.

    This is the number that ``gluster volume heal VOLUME statistics heal-count`` reports, but it needs neither glusterd
    nor its lock.
    """
    index = Path(brick, ".glusterfs/indices/xattrop")
    return sum(not name.startswith("xattrop-") for name in os.listdir(index)) if index.is_dir() else None  # noqa: PTH208 (only names are needed)


def read_backup_record(root: str) -> Mapping[str, object]:
    """Return a site's record of its restore points; raise OSError if the volume is not mounted.

    If this node has the site's timer, ``schedule_age`` and ``missing_bytes`` are added.
    """
    if not Path(sites.get_volume_mount(root)).is_mount():
        raise FileNotFoundError(f"{root} is not mounted")
    state = record.read_backup_state(Path(root, consistency.CONTROL_DIR_NAME))
    timer = sites.get_site_path(BACKUP_TIMER_PATH, root)
    if not timer.exists():
        return state
    missing_bytes = _measure_missing_space(root, state.get("last") or {})
    return {**state, "schedule_age": time.time() - timer.stat().st_mtime, "missing_bytes": missing_bytes}


def _measure_missing_space(root: str, last_point: Mapping[str, int]) -> int | None:
    """Return the bytes that this node lacks for a restore of the site's last point, or None if that is unknown."""
    is_staged = (sites.get_site_path(STAGING_DIR, root) / record.CHECKSUMS_FILE_NAME).exists()
    needed = conditions.compute_restore_bytes(last_point, is_staged=is_staged)
    usage = shutil.disk_usage(BACKUP_WORK_DIR if BACKUP_WORK_DIR.exists() else BACKUP_WORK_DIR.parent)
    missing = needed + compute_reserve(usage.total) - usage.free
    if not needed or missing <= 0:
        return 0
    is_job_running = run("pgrep", "-U0", "-f", JOB_PATTERN).returncode == 0  # its data would count twice
    return None if is_job_running else missing


def is_overloaded(now: float, label: str = sites.FIRST_SITE) -> bool:
    """Return True if the site with this name recently turned a visitor away; ``now`` is the Unix time."""
    try:
        return now - get_overload_marker(label).stat().st_mtime < OVERLOAD_SECONDS
    except OSError:
        return False


def get_overload_marker(label: str) -> Path:
    return sites.add_label(OVERLOAD_MARKER.parent, label) / OVERLOAD_MARKER.name


def list_overloaded_sites(now: float) -> tuple[str, ...]:
    """Return the overloaded sites of a cluster that has several."""
    return tuple(name for name in sites.list_sites_if_several() if is_overloaded(now, name))


def has_data(site: Site) -> bool:
    """Return False for a staging site that awaits its first copy."""
    is_staging = (sites.CONFIG_DIR / site.name / LOGIN_FILE).exists()
    return not is_staging or Path(site.root, IMPORT_RECORD_FILE).exists()


def read_further_backup_records() -> dict[str, Mapping[str, object]]:
    """Return each further site's record of its restore points; raise OSError if the volume is not mounted."""
    return {site.name: read_backup_record(site.root) for site in list_further_sites() if has_data(site)}


def list_failed_units() -> tuple[str, ...] | None:
    """Return the failed systemd units, or None if systemd does not answer."""
    output = capture_stdout("systemctl", "list-units", "--failed", "--plain", "--no-legend", "--no-pager")
    return None if output is None else parse_failed_units(output)


def parse_failed_units(output: str) -> tuple[str, ...]:
    """Return the unit names in the output of ``systemctl list-units``, without login sessions and cron.

    A failed session is harmless, and stays in the list. site_health reports a cron that fails more than once.
    """
    names = (line.split()[0] for line in output.splitlines() if line.strip())
    return tuple(name for name in names if not re.fullmatch(r"session-\w+\.scope|webha-cron(@.+)?\.service", name))


def find_vip_mac_addresses(vip: str) -> tuple[str, ...] | None:
    """Return the MAC addresses that answer ARP requests for the virtual IP.

    The result is empty on the active node, which is probed by the other nodes instead.
    """
    route = re.search(r" dev (\S+)", capture_stdout("ip", "-4", "route", "get", vip) or "")
    if route is None:
        return None
    if route[1] == "lo":
        return ()
    # With -b, arping(8) broadcasts every request, so that a second machine receives it too. Exit code 1 means that
    # there were fewer replies than requests.
    result = run("arping", "-b", "-c", "2", "-w", "2", "-I", route[1], vip)
    return (
        tuple(sorted(set(_ARP_REPLY_PATTERN.findall(result.stdout.lower())))) if result.returncode in (0, 1) else None
    )


def fetch_certificate_expiry(name: str, port: int = 443) -> float | None:
    """Return the Unix time at which the certificate that the local Apache serves for ``name`` expires."""
    result = subprocess.run(
        ("openssl", "x509", "-inform", "DER", "-noout", "-enddate"),
        input=fetch_served_certificate(name, port),
        capture_output=True,
        timeout=10,
        check=False,
    )
    match = _NOT_AFTER_PATTERN.search(result.stdout.decode(errors="replace"))
    return ssl.cert_time_to_seconds(match[1].strip()) if match else None
