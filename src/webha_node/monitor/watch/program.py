"""The main loop of webha-watch, which checks the node and cluster, saves the state and sends alerts."""

import json
import os
import socket
import time
from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from webha_node.acme import report as acme_report
from webha_node.failover import eviction
from webha_node.galera.table_locks import find_table_lock
from webha_node.monitor import capacity, inspection, inspector, metrics, notices, state
from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.alerts.notifier import Notifier
from webha_node.monitor.alerts.silence import find_running_command
from webha_node.monitor.backup_problems import compute_record_age
from webha_node.monitor.fencing import FencingState, query_fencing_state
from webha_node.monitor.node_checks import CHECKS, PATH_CHECK, Check, Values
from webha_node.monitor.page import live
from webha_node.monitor.page.markup import render_status_page
from webha_node.monitor.problems import MonitorSnapshot, find_problems, find_unverifiable_codes, is_donor_message
from webha_node.monitor.state import Measurements, Problem
from webha_node.monitor.traffic.recorder import Recorder
from webha_node.monitor.traffic.report import build_reports
from webha_node.monitor.traffic.store import DAY_SECONDS, move_records_to_volume
from webha_node.monitor.traffic.tally import SLOT_SECONDS
from webha_node.monitor.watch import checks, front_pages
from webha_node.monitor.watch.checks import PeriodicCheck
from webha_node.monitor.watch.failovers import FailoverHistory
from webha_node.monitor.watch.queue_timeouts import QueueTimeoutWatcher
from webha_node.protocol import ReadTraffic
from webha_node.system import maintenance, readiness, vip
from webha_node.system.corosync_log import DepartureTracker
from webha_node.system.readiness import ReadinessReport
from webha_node.system.threads import start_isolated_thread
from webha_node.system.votequorum import Votequorum
from webha_node.upkeep import postponed_upgrades

ROUND_INTERVAL_SECONDS = 5.0  # Time between two writes of the state file.
# The webha-ready checks that must pass to serve the site.
SERVING_CHECKS = ("volume", "database", "web server", "public link")
STALLED_FRACTION = 0.5  # of the time in which flow control pauses writes


class NodeMonitor:
    """The monitor that runs all of this node's checks and reports their results."""

    def __init__(self, values: Values) -> None:
        """Set up the checks without starting them."""
        self.values = values
        corosync = Votequorum(values.nodes)
        # After a Corosync restart only the second query succeeds.
        self.members = PeriodicCheck(lambda: corosync.query_membership() or corosync.query_membership(), 5)
        self.disks = PeriodicCheck(lambda: capacity.measure_free_space((*capacity.MONITORED_DIRS, values.brick)), 30)
        self.bricks = PeriodicCheck(lambda: checks.count_connected_bricks(values.root), 30)
        self.heal = PeriodicCheck(lambda: checks.count_pending_heals(values.brick), 60)
        self.units = PeriodicCheck(checks.list_failed_units, 60)
        self.restore_points = PeriodicCheck(lambda: checks.read_backup_record(values.root), 60)
        self.further_restore_points = PeriodicCheck(checks.read_further_backup_records, 60)
        self.certificate_expiry = PeriodicCheck(
            lambda: checks.fetch_certificate_expiry(values.site), 60 if values.acme else 3600
        )
        self.vip_responders = PeriodicCheck(lambda: checks.find_vip_mac_addresses(values.vip), 30)
        self._role = (vip.is_vip_local(values.vip), 0.0)  # whether this node is active, and since when
        pages = front_pages.FrontPageWatcher()
        own_checks = (  # apart from CHECKS, because their imports would slow the status down
            Check(inspection.CODES, lambda values: inspection.poll_findings(values.name, self._role[1])),
            Check(front_pages.CODES, lambda values: pages.find_problems(values.vip), interval=10),
        )
        self.traffic = PeriodicCheck(self._read_last_day, 120)
        self.node_checks = {
            check.codes: PeriodicCheck(partial(check.run, values), check.interval)
            for check in (*own_checks, *CHECKS)
            if check.interval
        }
        self.node_checks[PATH_CHECK.codes] = PeriodicCheck(self._check_paths_to_members, 60)
        self.fencing = PeriodicCheck(query_fencing_state, 15)
        self.queue_timeouts: PeriodicCheck[None] = PeriodicCheck(QueueTimeoutWatcher().mark_overloaded_sites, 5)
        self.known_problems = state.read_previous_problems()
        self.departures = DepartureTracker(values.nodes)
        self.notifier = Notifier(values.name, values.nodes, values.vip, values.active_port)
        self.failovers = FailoverHistory(values.name)
        self._silent_members: tuple[str, ...] = ()  # Members that publish no report.
        # Time and value of the last reading of Galera's flow control pause counter.
        self._last_pause_sample: tuple[float, float] | None = None

    def _check_paths_to_members(self) -> tuple[Problem, ...] | None:
        """Check only the paths to Corosync's members, because the other nodes may simply be off."""
        view = self.members.get_latest_result()
        nodes = {name: address for name, address in self.values.nodes.items() if view and name in view.members}
        return PATH_CHECK.run(replace(self.values, nodes=nodes)) if view else None

    def _read_last_day(self) -> list[dict[str, Any]]:
        return build_reports(self.values.brick, ReadTraffic(time.time() - DAY_SECONDS, time.time()))

    def start_checks(self) -> None:
        """Start the threads for the checks that apply to this node and for sending alerts."""
        for check in (self.members, self.disks, self.bricks, self.heal, self.units, self.vip_responders):
            check.start()
        for node_check in self.node_checks.values():
            node_check.start()
        self.queue_timeouts.start()
        if self.values.point_age:
            self.restore_points.start()
            self.further_restore_points.start()
        if self.values.https:
            self.certificate_expiry.start()
        if self.values.fencing:
            self.fencing.start()
        if self.values.page:
            self.traffic.start()
        self.notifier.start()

    def collect_snapshot(self, now: float) -> MonitorSnapshot:
        """Combine the latest results of all checks into a snapshot; ``now`` is the Unix time."""
        values, readiness_report = self.values, readiness.read_report()
        members = self.members.get_latest_result()
        bricks = self.bricks.get_latest_result()
        backup_record = self.restore_points.get_latest_result()
        galera_status = readiness_report.galera if readiness_report is not None else {}
        size = galera_status.get("wsrep_cluster_size", "")
        overloaded_sites = checks.list_overloaded_sites(now)
        measurements = Measurements(
            ready=None if readiness_report is None else readiness_report.score == 1000,  # noqa: PLR2004 (webha-ready's)
            holds_vip=vip.is_vip_local(values.vip),
            quorum=None if members is None else members.quorate,
            nodes_online=None if members is None else len(members.members),
            nodes=len(values.nodes),
            galera_state=galera_status.get("wsrep_local_state_comment"),
            galera_size=int(size) if size.isdigit() else None,
            galera_flow_control_paused=self._measure_flow_control_pause(
                galera_status.get("wsrep_flow_control_paused_ns", "")
            ),
            volume_mounted=checks.is_gluster_mounted(values.root, Path("/proc/mounts").read_text(errors="replace")),
            bricks_up=None if bricks is None else bricks[0],
            bricks=len(values.nodes) if bricks is None else bricks[1],
            files_to_heal=self.heal.get_latest_result(),
            restore_point_age=compute_record_age(backup_record, "last", "when", now),
            drill_age=compute_record_age(backup_record, "drill", "at", now),
            certificate_expires=self.certificate_expiry.get_latest_result(),
            disk_free=self.disks.get_latest_result() or {},
            overloaded=checks.is_overloaded(now) or bool(overloaded_sites),
        )
        away = () if members is None else tuple(node for node in values.nodes if node not in members.members)
        self.departures.update_from_log()
        results = {codes: check.get_latest_result() for codes, check in self.node_checks.items()}
        return MonitorSnapshot(
            seen=measurements,
            volume=values.volume,
            away=away,
            departed=frozenset(self.departures.names),
            served=None if members is None else self._is_site_served(measurements, readiness_report, members.members),
            findings=readiness_report,
            failed=self.units.get_latest_result(),
            points=backup_record,
            point_age=values.point_age * 3600.0,
            https=bool(values.https),
            acme=acme_report.read_report() if values.acme else None,
            fencing=self.fencing.get_latest_result() if values.fencing else FencingState(),
            silent=self._silent_members,
            failovers=self.failovers.entries,
            maintenance=maintenance.is_enabled(),
            upgrades=postponed_upgrades.read_postponement(),
            answering=self.vip_responders.get_latest_result(),
            table_lock=find_table_lock() if (measurements.galera_flow_control_paused or 0) > STALLED_FRACTION else "",
            slow_node=eviction.read_suspect(),
            evicted_node=eviction.read_evicted_node(),
            overloaded_sites=overloaded_sites,
            found=tuple(
                problem
                for problems in results.values()
                for problem in problems or ()
                if not (problem.code == "path-blocked" and problem.about in away)
            ),
            unverified=tuple(code for codes, problems in results.items() if problems is None for code in codes),
            further_points=self.further_restore_points.get_latest_result(),
        )

    def _is_site_served(
        self, measurements: Measurements, readiness_report: ReadinessReport | None, members: Collection[str]
    ) -> bool | None:
        """Return True if a member holds the virtual IP and serves the site.

        Returns None if a member whose state is unknown might be serving it.
        """
        peer_reports = self.notifier.collect_reports(members)
        self._silent_members = tuple(node for node in members if node != self.values.name and node not in peer_reports)
        active_readiness = [report.ready for report in peer_reports.values() if report.holds]
        if measurements.holds_vip:
            active_readiness.append(can_serve_site(readiness_report))
        if any(active_readiness):
            return True
        return None if None in active_readiness or len(peer_reports) + 1 < len(members) else False

    def _measure_flow_control_pause(self, paused_ns: str) -> float | None:
        """Return the fraction of time since the last check during which flow control paused writes."""
        if not paused_ns.isdigit():
            self._last_pause_sample = None
            return None
        now, paused_seconds, previous_sample = time.monotonic(), int(paused_ns) / 1e9, self._last_pause_sample
        self._last_pause_sample = now, paused_seconds
        if previous_sample is None or paused_seconds < previous_sample[1] or now <= previous_sample[0]:
            return None
        return round(min(1.0, (paused_seconds - previous_sample[1]) / (now - previous_sample[0])), 4)

    def update_problems(self, facts: MonitorSnapshot, now: float) -> list[Problem]:
        """Update and return the list of current problems.

        A problem that already existed keeps its message and its start time. One that cannot be checked right now stays
        as it was.
        """
        current = {
            problem.key: self.known_problems.get(problem.key, replace(problem, since=round(now, 1)))
            for problem in find_problems(facts, now)
        }
        unverifiable_codes = find_unverifiable_codes(facts)
        self.known_problems = {
            key: problem for key, problem in self.known_problems.items() if problem.code in unverifiable_codes
        } | current
        return [*self.known_problems.values()]

    def report_status(self, facts: MonitorSnapshot, problems: Collection[Problem], now: float) -> None:
        """Publish this node's report, send alerts, and write the status page if it is enabled."""
        values, planned, holds = self.values, maintenance.read_out_of_service_nodes(), bool(facts.seen.holds_vip)
        if holds != self._role[0]:
            self._role = holds, now
        failovers = self.failovers.update_history(
            self.notifier.reports, problems, planned, holds=holds, now=now, command=find_running_command()
        )
        is_ready = False if facts.findings and facts.findings.is_behind else can_serve_site(facts.findings)
        own_report = NodeReport(holds=holds, ready=is_ready, failovers=failovers, unverified=facts.unverified)
        view = self.notifier.publish_and_alert(
            problems, own_report, quorate=bool(facts.seen.quorum), now=now, resting=planned
        )
        with suppress(OSError):
            notices.publish_notices(view, now, has_channel=bool(self.notifier.channels.names))
        if values.page:
            page = live.build_live_page(
                view, facts, planned, failovers, cluster=values.cluster, encrypted=bool(values.https), now=now
            )
            page = replace(page, traffic=tuple(self.traffic.get_latest_result() or ()))
            state.write_or_log(live.STATUS_PAGE_PATH, render_status_page(page))


def notify_watchdog() -> None:
    """Send a keep-alive message to systemd's watchdog (sd_notify(3))."""
    if socket_path := os.environ.get("NOTIFY_SOCKET"):
        # If this fails, the next round sends it again.
        with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify_socket:
            notify_socket.sendto(b"WATCHDOG=1", socket_path.replace("@", "\0", 1))


def can_serve_site(readiness_report: ReadinessReport | None) -> bool | None:
    """Return True if the volume, database and web server all work, or None if that is unknown.

    A database that is the donor of a state transfer counts as working, because it still answers, though slowly.
    """
    if readiness_report is None:
        return None
    return not any(
        check in SERVING_CHECKS and not is_donor_message(message) for check, message in readiness_report.wrong.items()
    )


def start_recording(values: Values) -> None:
    """Start the threads that record the sites' traffic, and that move the records to the volume."""
    recorder = Recorder(values.name, values.brick)
    recording: PeriodicCheck[None] = PeriodicCheck(lambda: recorder.record(inspector.read_plan().sites), SLOT_SECONDS)

    def record_after_each_slot() -> None:
        while True:
            recording.run_once()
            time.sleep(SLOT_SECONDS - time.time() % SLOT_SECONDS)

    start_isolated_thread(record_after_each_slot)
    PeriodicCheck(lambda: move_records_to_volume(values.root), 3).start()


def main(values: Values) -> None:
    """Run the monitoring loop forever."""
    monitor = NodeMonitor(values)
    if not values.page:
        live.STATUS_PAGE_PATH.unlink(missing_ok=True)
    monitor.start_checks()
    start_recording(values)
    time.sleep(2)  # Most checks have finished by then.
    while True:
        now = time.time()
        facts = monitor.collect_snapshot(now)
        problems = monitor.update_problems(facts, now)
        try:
            content = state.serialize_state(values.name, now, problems, facts.seen)
            state.write_state_file(content)
            metrics.publish_metrics(json.loads(content))
        except OSError as error:
            print(f"cannot write {error.filename or state.STATE_PATH}: {error}", flush=True)
        monitor.report_status(facts, problems, now)
        notify_watchdog()
        time.sleep(ROUND_INTERVAL_SECONDS)
