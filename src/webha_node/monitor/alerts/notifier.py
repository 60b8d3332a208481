"""One node's part in alerting: reading the other nodes' reports, selecting alerts and queuing them."""

import threading
import time
from collections.abc import Iterable, Mapping
from dataclasses import replace

from webha_node.failover import eviction
from webha_node.monitor.alerts import channels, silence
from webha_node.monitor.alerts.events import (
    LOCAL_VIEW_CODES,
    AlertMarks,
    AlertSelector,
    ClusterView,
    NodeReport,
    collect_issues,
    merge_marks,
)
from webha_node.monitor.alerts.message import Message, compose_message, name_source, sanitize_line
from webha_node.monitor.alerts.outbox import Outbox
from webha_node.monitor.alerts.peers import ReportExchange
from webha_node.monitor.state import Problem
from webha_node.system import readiness, vip
from webha_node.system.reachability import find_active_peer, probe_tcp_port

HEARTBEAT_INTERVAL_SECONDS = 60.0


class Notifier:
    """The alert sender of the node ``name``.

    ``nodes`` maps all node names to their addresses, and ``vip`` is the site's virtual IP. ``active_port`` is the
    port of the health URL, or 0 if the nodes reach the virtual IP.
    """

    def __init__(self, name: str, nodes: Mapping[str, str], vip: str, active_port: int = 0) -> None:
        """Start with no reports received and no channels configured."""
        self.name, self.nodes, self.vip, self.active_port = name, nodes, vip, active_port
        self.peers, self.selector, self.channels = ReportExchange(), AlertSelector(), channels.Channels()
        self.reports: dict[str, NodeReport] = {}  # reports of the other members
        self._problem_texts: dict[str, str] = {}  # topic to the text of its last problem
        self._config_error = ""  # why the channel configuration could not be read
        self._has_quorate_peers = False  # this node has quorum and knows which alerts the others sent
        self.outbox = Outbox(name, self._send_message, self._read_peer_marks)

    def start(self) -> None:
        """Start the threads that send queued alerts and heartbeats."""
        self._read_channels()
        self.outbox.start(("mail", "url"))
        threading.Thread(target=self._send_heartbeats, daemon=True).start()

    def _read_channels(self) -> None:
        """Reload the channel configuration, which a deploy may have changed.

        If the file is unreadable, the previous configuration stays in effect.
        """
        try:
            self.channels, self._config_error = channels.read_channels(), ""
        except OSError as error:
            if str(error) != self._config_error:
                print(error, flush=True)
            self._config_error = str(error)

    def _send_message(self, channel: str, message: Message) -> str:
        if message.alone is not None and not self._has_quorate_peers and not vip.is_vip_local(self.vip):
            # After an outage, the network is back before the cluster is, and so before this node can learn that the
            # others have already sent an alert about it.
            self.channels.check_connection(channel)
            # The first try may hit the kernel's cached ARP failure
            if self._is_site_served_by_others() or self._is_site_served_by_others():
                raise channels.SendError(
                    "the alert is held back, because other nodes serve the site, and may have sent this alert already",
                    answered=False,
                )
        return self.channels.send(channel, message)  # uses the current configuration

    def _read_peer_marks(self) -> AlertMarks:
        return merge_marks(*(report.marks for report in self.peers.read_reports().values()))

    def collect_reports(self, members: Iterable[str]) -> dict[str, NodeReport]:
        """Read and return the other members' reports, and note which alerts have been sent."""
        all_reports, other_members = self.peers.read_reports(), {*members} - {self.name}
        self.outbox.record_sent_marks(merge_marks(*(report.marks for report in all_reports.values())))
        self.reports = {name: report for name, report in all_reports.items() if name in other_members}
        return self.reports

    def publish_and_alert(
        self,
        problems: Iterable[Problem],
        own_report: NodeReport,
        *,
        quorate: bool,
        now: float,
        resting: Iterable[str] = (),
    ) -> ClusterView:
        """Publish this node's report, queue any alert that is due, and return the view of the cluster.

        ``own_report`` is this node's state without its problems, which are passed in ``problems``. ``resting`` names
        the nodes in standby.
        """
        self._has_quorate_peers = quorate and bool(self.reports)
        current_problems = tuple(problems)
        maintenance_seconds = next(
            (now - problem.since for problem in current_problems if problem.code == "maintenance"), 0.0
        )
        silence_reason = silence.get_silence_reason(maintenance_seconds)
        marks = self.outbox.sent_marks
        shared_problems = tuple(problem for problem in current_problems if problem.code not in LOCAL_VIEW_CODES)
        self.peers.publish_report(replace(own_report, problems=shared_problems, work=silence_reason, marks=marks))
        self._read_channels()
        view = ClusterView(
            name=self.name,
            nodes=tuple(self.nodes),
            reports={
                **self.reports,
                self.name: replace(own_report, problems=current_problems, marks=marks),
            },
            resting=frozenset(resting),
            work=silence_reason,
            outside=not quorate and not own_report.holds and self._is_site_served_by_others(),
        )
        if not self.channels.names:
            return view
        update = self.selector.select_update(view, self.outbox.get_expected_marks(), now)
        if update is not None:
            alone = None if quorate else marks.get(self.name, (0, False))[0]
            self.outbox.enqueue_message(
                compose_message(
                    update, view, self.channels.cluster, now, previous_texts=self._problem_texts, alone=alone
                ),
                self.channels.names,
            )
        for issue in collect_issues(view):
            self._problem_texts[issue.matter] = sanitize_line(name_source(issue) + issue.problem.text)
        return view

    def _is_site_served_by_others(self) -> bool:
        """Return True if the other nodes have quorum without this node, and will therefore send the alerts.

        That is so if they have evicted it, if the site answers, or if only the link to the active node is broken.
        Galera relays messages through a third node, so an unreachable node that is still in its component is alive.
        """
        if eviction.is_shut_out():
            return True
        active = find_active_peer(self.name, self.nodes, self.active_port) if self.active_port else self.vip
        if active is not None and probe_tcp_port(active, 80, 2):
            return True
        findings = readiness.read_report()
        if findings is None or findings.galera.get("wsrep_cluster_size") != str(len(self.nodes)):
            return False
        return {
            probe_tcp_port(node_address, 80, 2) for name, node_address in self.nodes.items() if name != self.name
        } == {True, None}

    def _send_heartbeats(self) -> None:
        """Send a heartbeat every minute while this node has the virtual IP.

        A missing heartbeat reveals the failures that no node can report.
        """
        error_logged, due = False, 0.0
        while True:
            if self.channels.alive and time.monotonic() >= due and vip.is_vip_local(self.vip):
                due = time.monotonic() + HEARTBEAT_INTERVAL_SECONDS
                try:
                    self.channels.send_heartbeat()
                    error_logged = False
                except channels.SendError as error:
                    if not error_logged:
                        print(f"the heartbeat was not sent: alert_alive_url {error}", flush=True)
                    error_logged = True
            time.sleep(HEARTBEAT_INTERVAL_SECONDS / 6)  # so that a failover leaves only a short gap
