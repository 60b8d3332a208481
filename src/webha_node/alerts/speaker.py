"""One node's part in alerting: reading the other nodes' reports, selecting alerts and queuing them."""

import threading
import time
from collections.abc import Iterable, Mapping

from webha_node import address, readiness
from webha_node.alerts import channels, work
from webha_node.alerts.channels import Channels, SendError
from webha_node.alerts.events import OWN_VIEW, Editor, Marks, Report, View, merged, troubles
from webha_node.alerts.message import Message, one_line, written
from webha_node.alerts.outbox import Outbox
from webha_node.alerts.peers import Peers
from webha_node.reach import connects
from webha_node.watch.state import Problem

ALIVE = 60.0


class Speaker:
    """The alert sender of the node ``name``.

    ``nodes`` maps all node names to their addresses, and ``vip`` is the site's virtual IP.
    """

    def __init__(self, name: str, nodes: Mapping[str, str], vip: str) -> None:
        """Start with no reports received and no channels configured."""
        self.name, self.nodes, self.vip = name, nodes, vip
        self.peers, self.editor, self.channels = Peers(), Editor(), Channels()
        self.reports: dict[str, Report] = {}  # reports of the other members
        self._words: dict[str, str] = {}  # topic to the text of its last problem
        self._unread = ""  # why the channel configuration could not be read
        self._among_others = False  # this node has quorum and knows which alerts the others sent
        self.outbox = Outbox(name, self._send, self._told)

    def start(self) -> None:
        """Start the threads that send queued alerts and heartbeats."""
        self._read_channels()
        self.outbox.start(("mail", "url"))
        threading.Thread(target=self._live, daemon=True).start()

    def _read_channels(self) -> None:
        """Reload the channel configuration, which a deploy may have changed.

        If the file is unreadable, the previous configuration stays in effect.
        """
        try:
            self.channels, self._unread = channels.read(), ""
        except OSError as error:
            if str(error) != self._unread:
                print(error, flush=True)
            self._unread = str(error)

    def _send(self, channel: str, message: Message) -> str:
        if message.alone is not None and not self._among_others and not address.held(self.vip):
            # After an outage, the network is back before the cluster is, and so before this node can learn that the
            # others have already sent an alert about it.
            self.channels.knock(channel)
            if self._others_serve() or self._others_serve():  # the first try may hit the kernel's cached ARP failure
                raise SendError("others serve, and may have told it", answered=True)
        return self.channels.send(channel, message)  # uses the current configuration

    def _told(self) -> Marks:
        return merged(*(report.marks for report in self.peers.hear().values()))

    def hear(self, members: Iterable[str]) -> dict[str, Report]:
        """Read and return the other members' reports, and note which alerts have been sent."""
        all_reports, other_members = self.peers.hear(), {*members} - {self.name}
        self.outbox.learn(merged(*(report.marks for report in all_reports.values())))
        self.reports = {name: report for name, report in all_reports.items() if name in other_members}
        return self.reports

    def speak(
        self, problems: Iterable[Problem], own_report: Report, *, quorate: bool, now: float, resting: Iterable[str] = ()
    ) -> View:
        """Publish this node's report, queue any alert that is due, and return the view of the cluster.

        ``own_report`` is this node's state without its problems, which are passed in ``problems``. ``resting`` names
        the nodes in standby.
        """
        self._among_others = quorate and bool(self.reports)
        current_problems = tuple(problems)
        maintenance_seconds = next((now - problem.since for problem in current_problems if problem.code == "maintenance"), 0.0)
        silence_reason = work.reason(maintenance_seconds)
        marks = self.outbox.known
        shared_problems = tuple(problem for problem in current_problems if problem.code not in OWN_VIEW)
        self.peers.tell(Report(shared_problems, own_report.holds, own_report.ready, silence_reason, marks, own_report.failovers))
        self._read_channels()
        view = View(
            name=self.name,
            nodes=tuple(self.nodes),
            reports={**self.reports, self.name: Report(current_problems, own_report.holds, own_report.ready, "", marks)},
            resting=frozenset(resting),
            work=silence_reason,
            outside=not quorate and not own_report.holds and self._others_serve(),
        )
        if not self.channels.names:
            return view
        update = self.editor.news(view, self.outbox.marks(), now)
        if update is not None:
            alone = None if quorate else marks.get(self.name, (0, False))[0]
            self.outbox.put(
                written(update, view, self.channels.cluster, now, before=self._words, alone=alone), self.channels.names
            )
        for issue in troubles(view):
            self._words[issue.matter] = one_line(f"{issue.node}: {issue.problem.text}")
        return view

    def _others_serve(self) -> bool:
        """Return True if the other nodes have quorum without this node, and will therefore send the alerts.

        That is so if the site answers, or if only the link to the active node is broken. Galera relays messages through
        a third node, so a node that is unreachable from here but still in the Galera component is alive.
        """
        if connects(self.vip, 80, 2):
            return True
        findings = readiness.noted()
        if findings is None or findings.galera.get("wsrep_cluster_size") != str(len(self.nodes)):
            return False
        return {connects(node_address, 80, 2) for name, node_address in self.nodes.items() if name != self.name} == {True, None}

    def _live(self) -> None:
        """Send a heartbeat every minute while this node has the virtual IP.

        A missing heartbeat reveals the failures that no node can report.
        """
        error_logged = False
        while True:
            if self.channels.alive and address.held(self.vip):
                try:
                    self.channels.live()
                    error_logged = False
                except SendError as error:
                    if not error_logged:
                        print(f"no sign of life was sent: alert_alive_url {error}", flush=True)
                    error_logged = True
            time.sleep(ALIVE)
