"""The main loop of webha-watch, which checks the node and cluster, saves the state and sends alerts."""

import json
import os
import socket
import time
from collections.abc import Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from webha_node import address, files, maintenance, metrics, readiness
from webha_node.alerts.events import Report
from webha_node.alerts.speaker import Speaker
from webha_node.corosync_log import Departures
from webha_node.page import live
from webha_node.page.markup import written
from webha_node.readiness import Findings
from webha_node.upkeep import left_out
from webha_node.votequorum import Votequorum
from webha_node.watch import looks, state
from webha_node.watch.failovers import Failovers
from webha_node.watch.looks import Look
from webha_node.watch.problems import Facts, donates, found, unseen
from webha_node.watch.state import Problem, Seen

ROUND = 5.0  # Time between two writes of the state file.
SERVES = ("volume", "database", "web server")  # The webha-ready checks that must pass to serve the site.


@dataclass(frozen=True)
class Values:
    """Settings of webha-watch.

    - ``nodes``: node name to address.
    - ``site``: the site's host name.
    - ``https``: 1 if the site is served with a certificate.
    - ``point_age``: the maximum age of the last restore point in hours, or 0 if restore points are off.
    - ``cluster``: the cluster's name.
    - ``page``: 1 if the status page is written.
    """

    name: str
    nodes: dict[str, str]
    vip: str
    root: str
    brick: str
    volume: str
    site: str
    https: int
    point_age: int
    cluster: str
    page: int


class Watch:
    """The monitor that runs all of this node's checks and reports their results."""

    def __init__(self, values: Values) -> None:
        """Set up the checks without starting them."""
        self.values = values
        corosync = Votequorum(values.nodes)
        self.members = Look(lambda: corosync.look() or corosync.look(), 5)  # After a Corosync restart only the second query succeeds.
        self.disks = Look(lambda: looks.free((*looks.FOLDERS, values.brick)), 30)
        self.bricks = Look(lambda: looks.connected(values.root), 30)
        self.heal = Look(lambda: looks.to_heal(values.brick), 60)
        self.units = Look(looks.failed_units, 60)
        self.points = Look(lambda: looks.points(values.root), 60)
        self.expiry = Look(lambda: looks.expiry(values.site), 3600)
        self.answering = Look(lambda: looks.answering(values.vip), 30)
        self.known = state.known()
        self.departures = Departures(values.nodes)
        self.speaker = Speaker(values.name, values.nodes, values.vip)
        self.failovers = Failovers(values.name)
        self._silent: tuple[str, ...] = ()  # Members that publish no report.
        self._paused: tuple[float, float] | None = None  # Time and value of the last reading of Galera's flow control pause counter.

    def start(self) -> None:
        """Start the threads for the checks that apply to this node and for sending alerts."""
        for check in (self.members, self.disks, self.bricks, self.heal, self.units, self.answering):
            check.start()
        if self.values.point_age:
            self.points.start()
        if self.values.https:
            self.expiry.start()
        self.speaker.start()

    def facts(self, now: float) -> Facts:
        """Combine the latest results of all checks into a snapshot; ``now`` is the Unix time."""
        values, readiness_report = self.values, readiness.noted()
        members, bricks, backup_record = self.members.found(), self.bricks.found(), self.points.found()
        galera_status = readiness_report.galera if readiness_report is not None else {}
        size = galera_status.get("wsrep_cluster_size", "")
        measurements = Seen(
            ready=None if readiness_report is None else readiness_report.score == 1000,  # noqa: PLR2004 (webha-ready's)
            holds_vip=address.held(values.vip),
            quorum=None if members is None else members.quorate,
            nodes_online=None if members is None else len(members.members),
            nodes=len(values.nodes),
            galera_state=galera_status.get("wsrep_local_state_comment"),
            galera_size=int(size) if size.isdigit() else None,
            galera_flow_control_paused=self._pause(galera_status.get("wsrep_flow_control_paused_ns", "")),
            volume_mounted=looks.mounted(values.root, Path("/proc/mounts").read_text(errors="replace")),
            bricks_up=None if bricks is None else bricks[0],
            bricks=len(values.nodes) if bricks is None else bricks[1],
            files_to_heal=self.heal.found(),
            restore_point_age=_age(backup_record, "last", "when", now),
            drill_age=_age(backup_record, "drill", "at", now),
            certificate_expires=self.expiry.found(),
            disk_free=self.disks.found() or {},
            overloaded=looks.is_overloaded(now),
        )
        away = () if members is None else tuple(node for node in values.nodes if node not in members.members)
        self.departures.read()
        return Facts(
            seen=measurements,
            volume=values.volume,
            away=away,
            departed=frozenset(self.departures.names),
            served=None if members is None else self._served(measurements, readiness_report, members.members),
            findings=readiness_report,
            failed=self.units.found(),
            points=backup_record,
            point_age=values.point_age * 3600.0,
            https=bool(values.https),
            silent=self._silent,
            failovers=self.failovers.known,
            maintenance=maintenance.on(),
            upgrades=left_out.read(),
            answering=self.answering.found(),
        )

    def _served(self, measurements: Seen, readiness_report: Findings | None, members: Collection[str]) -> bool | None:
        """Return True if a member holds the virtual IP and serves the site.

        Returns None if a member whose state is unknown might be serving it.
        """
        peer_reports = self.speaker.hear(members)
        self._silent = tuple(node for node in members if node != self.values.name and node not in peer_reports)
        active_readiness = [report.ready for report in peer_reports.values() if report.holds] + [serves(readiness_report)] * bool(measurements.holds_vip)
        if any(active_readiness):
            return True
        return None if None in active_readiness or len(peer_reports) + 1 < len(members) else False

    def _pause(self, paused_ns: str) -> float | None:
        """Return the fraction of time since the last check during which flow control paused writes."""
        if not paused_ns.isdigit():
            self._paused = None
            return None
        now, paused_seconds, previous_sample = time.monotonic(), int(paused_ns) / 1e9, self._paused
        self._paused = now, paused_seconds
        if previous_sample is None or paused_seconds < previous_sample[1] or now <= previous_sample[0]:
            return None
        return round(min(1.0, (paused_seconds - previous_sample[1]) / (now - previous_sample[0])), 4)

    def problems(self, facts: Facts, now: float) -> list[Problem]:
        """Update and return the list of current problems.

        A problem that already existed keeps its message and its start time. One that cannot be checked right now stays
        as it was.
        """
        current = {problem.key: self.known.get(problem.key, replace(problem, since=round(now, 1))) for problem in found(facts, now)}
        unverifiable_codes = unseen(facts)
        self.known = {key: problem for key, problem in self.known.items() if problem.code in unverifiable_codes} | current
        return [*self.known.values()]

    def tell(self, facts: Facts, problems: Iterable[Problem], now: float) -> None:
        """Publish this node's report, send alerts, and write the status page if it is enabled."""
        values, planned, holds = self.values, maintenance.planned(), bool(facts.seen.holds_vip)
        failovers = self.failovers.see(self.speaker.reports, problems, planned, holds=holds, now=now)
        own_report = Report(holds=holds, ready=serves(facts.findings), failovers=failovers)
        view = self.speaker.speak(problems, own_report, quorate=bool(facts.seen.quorum), now=now, resting=planned)
        if values.page:
            page = live.seen(
                view, facts, planned, failovers, cluster=values.cluster, encrypted=bool(values.https), now=now
            )
            try:
                files.replace(live.FILE, written(page))
            except OSError as error:
                print(f"cannot write {live.FILE}: {error}", flush=True)


def go_on() -> None:
    """Send a keep-alive message to systemd's watchdog (sd_notify(3))."""
    if socket_path := os.environ.get("NOTIFY_SOCKET"):
        # If this fails, the next round sends it again.
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify_socket:
            notify_socket.sendto(b"WATCHDOG=1", socket_path.replace("@", "\0", 1))


def serves(readiness_report: Findings | None) -> bool | None:
    """Return True if the volume, database and web server all work, or None if that is unknown.

    A database that is the donor of a state transfer counts as working, because it still answers, though slowly.
    """
    if readiness_report is None:
        return None
    return not any(check in SERVES and not donates(message) for check, message in readiness_report.wrong.items())


def _age(backup_record: object, entry_name: str, time_field: str, now: float) -> float | None:
    entry = backup_record.get(entry_name) if isinstance(backup_record, dict) else None
    if not isinstance(entry, dict) or (entry.get("why") and entry_name == "drill"):
        return None
    timestamp = entry.get(time_field)
    return round(max(0.0, now - timestamp), 1) if isinstance(timestamp, (int, float)) else None


def main(values: Values) -> None:
    """Run the monitoring loop forever."""
    monitor = Watch(values)
    if not values.page:
        live.FILE.unlink(missing_ok=True)
    monitor.start()
    time.sleep(2)  # Most checks have finished by then.
    while True:
        now = time.time()
        facts = monitor.facts(now)
        problems = monitor.problems(facts, now)
        try:
            content = state.text(values.name, now, problems, facts.seen)
            state.write(content)
            metrics.publish(json.loads(content))
        except OSError as error:
            print(f"cannot write {error.filename or state.PATH}: {error}", flush=True)
        monitor.tell(facts, problems, now)
        go_on()
        time.sleep(ROUND)
