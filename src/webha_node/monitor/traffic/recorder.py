"""Turn what is new in this node's logs into records. webha-watch runs this all the time."""

import time
from collections import defaultdict
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import fmean

from webha_node.failover.vitals import DiskProbe
from webha_node.monitor.logs import read_journal
from webha_node.monitor.traffic import access_log, cpu_use, follower, php_logs, query_log, store
from webha_node.monitor.traffic.tally import SLOT_SECONDS, Subject, Tally
from webha_node.site.model import Site
from webha_node.site.webroot import get_document_root
from webha_node.system import files
from webha_node.system.sites import CRON_SERVICE, get_site_path
from webha_node.system.vip import is_vip_local

APACHE_LOG_DIR = Path("/var/log/apache2")
PHP_SLOW_LOG = "php-slow.log"  # beside Apache's logs, with which it is rotated
SLOW_WRITE_SECONDS = 0.05
_PARSERS = {
    "access.log": access_log.count_requests,
    "error.log": php_logs.count_errors,
    PHP_SLOW_LOG: php_logs.count_traces,
}
_DISK_PROBES, _CRON_SHARE, _IDLE_CRON_SECONDS = 3, 0.1, 0.002


class Recorder:
    """The reader of one node's logs and load."""

    def __init__(self, node: str, brick: str) -> None:
        self._node, self._follower = node, follower.LogFollower(store.SPOOL_DIR / "positions.json")
        self._disk = DiskProbe(("/var/lib/mysql", f"{brick}/.glusterfs"))
        self._tallies: dict[tuple[str, int], Tally] = defaultdict(Tally)
        self._started_at = self._recorded_at = time.time()
        self._cpu_times = cpu_use.read_cpu_times()
        self._cron_read_at: dict[str, float] = {}
        self._releases: dict[str, Path] = {}

    def _find_tally(self, site: str, at: float) -> Tally:
        at = min(at, time.time())  # a site can forge a time, and records of the future would never be deleted
        return self._tallies[site, int(at // SLOT_SECONDS * SLOT_SECONDS)]

    def record(self, sites: Sequence[Site]) -> None:
        """Store what has happened since the last call. Raises OSError."""
        files.ensure_readable_directory(store.SPOOL_DIR.parent)
        store.SPOOL_DIR.mkdir(mode=0o700, exist_ok=True)
        self._recorded_at = time.time()
        former, self._cpu_times = self._cpu_times, cpu_use.read_cpu_times()
        used = cpu_use.subtract_readings(self._cpu_times, former)
        for site in sites:
            self._read_web_logs(site)
            if used.get(cpu_use.name_cron_consumer(site.name), 0) > _IDLE_CRON_SECONDS:
                self._read_cron_journal(site)
            self._note_update(site)
        self._read_query_log(sites)
        self._note_load(sites, used)
        self._store_tallies()
        store.drop_excess_records()

    def _read_web_logs(self, site: Site) -> None:
        for name, count_lines in _PARSERS.items():
            log = get_site_path(APACHE_LOG_DIR / name, site.root)
            for index, lines in enumerate(self._follower.read_blocks(log), 1):
                count_lines(lines, partial(self._find_tally, site.name))
                if index % 10 == 0:  # a long backlog must not fill the memory
                    self._store_tallies()
            follower.rotate_if_large(log, "apache2")

    def _read_cron_journal(self, site: Site) -> None:
        if is_vip_local(site.vip):
            since, self._cron_read_at[site.name] = self._cron_read_at.get(site.name, self._started_at), time.time()
            period = f"--since=@{since:.6f}", f"--until=@{self._cron_read_at[site.name]:.6f}"
            journal = read_journal(f"--unit={get_site_path(CRON_SERVICE, site.root)}", *period)
            php_logs.count_cron_jobs(journal, partial(self._find_tally, site.name))

    def _read_query_log(self, sites: Sequence[Site]) -> None:
        names = {site.user: site.name for site in sites}
        for lines in self._follower.read_blocks(query_log.QUERY_LOG):
            for query in (query for query in query_log.parse_queries(lines) if query.user in names):
                self._find_tally(names[query.user], query.ended_at).add(Subject.QUERIES, query.text, query.seconds)
        follower.rotate_if_large(query_log.QUERY_LOG, "mariadb")

    def _note_update(self, site: Site) -> None:
        link = get_document_root(site.root)
        release = link.readlink() if link.is_symlink() else link
        if self._releases.setdefault(site.name, release) != release and is_vip_local(site.vip):
            self._find_tally(site.name, self._recorded_at - 1).add(Subject.UPDATES, release.name)
        self._releases[site.name] = release

    def _note_load(self, sites: Sequence[Site], used: Mapping[str, float]) -> None:
        """Add a slow disk for every site, and the use of the CPUs for those that may have felt it."""
        capacity = used.get(cpu_use.CAPACITY, 0)
        write_seconds = fmean(self._disk.probe_once() for _ in range(_DISK_PROBES))
        for site in sites:
            tally = self._find_tally(site.name, self._recorded_at - SLOT_SECONDS / 2)
            is_busy = used.get(cpu_use.BUSY, 0) > cpu_use.BUSY_SHARE * capacity and tally.count(Subject.URLS)
            if is_busy or used.get(cpu_use.name_cron_consumer(site.name), 0) > _CRON_SHARE * SLOT_SECONDS:
                for consumer, seconds in used.items():
                    tally.add(Subject.CPU, consumer, seconds)
            if write_seconds >= SLOW_WRITE_SECONDS:
                tally.add(Subject.DISKS, self._node, write_seconds)

    def _store_tallies(self) -> None:
        while self._tallies:
            (site, at), tally = self._tallies.popitem()
            if any(tally.tables.values()):
                store.add_record(site, at, self._node, tally)
        self._follower.save_positions()
