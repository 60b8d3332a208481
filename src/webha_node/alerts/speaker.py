"""One node's part in telling people: it hears the others, decides, and hands messages on."""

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

ALIVE = 60.0  # seconds between two signs of life


class Speaker:
    """The speaker of the node ``name`` among ``nodes``, name to address; ``vip``: where the site is."""

    def __init__(self, name: str, nodes: Mapping[str, str], vip: str) -> None:
        """Nothing was heard yet."""
        self.name, self.nodes, self.vip = name, nodes, vip
        self.peers, self.editor, self.channels = Peers(), Editor(), Channels()
        self.reports: dict[str, Report] = {}  # of the other members
        self._words: dict[str, str] = {}  # matter to what was wrong
        self._unread = ""  # why the addresses could not be read
        self._among_others = False  # in a majority, and knows what it has told
        self.outbox = Outbox(name, self._send, self._told)

    def start(self) -> None:
        """Begin to send what waits, and signs of life."""
        self._read_channels()
        self.outbox.start(("mail", "url"))
        threading.Thread(target=self._live, daemon=True).start()

    def _read_channels(self) -> None:
        """Take what is set now, which a deploy may have changed; what was set before where that cannot be read."""
        try:
            self.channels, self._unread = channels.read(), ""
        except OSError as error:
            if str(error) != self._unread:
                print(error, flush=True)
            self._unread = str(error)

    def _send(self, channel: str, message: Message) -> str:
        if message.alone is not None and not self._among_others and not address.held(self.vip):
            # A network that returns is there before the cluster, and before the news that the others have told of this node.
            self.channels.knock(channel)
            if self._others_serve() or self._others_serve():  # the first may meet the kernel's last failed ARP
                raise SendError("others serve, and may have told it", answered=True)
        return self.channels.send(channel, message)  # those of now

    def _told(self) -> Marks:
        return merged(*(one.marks for one in self.peers.hear().values()))

    def hear(self, members: Iterable[str]) -> dict[str, Report]:
        """Return what the other members say of themselves."""
        heard, there = self.peers.hear(), {*members} - {self.name}
        self.outbox.learn(merged(*(one.marks for one in heard.values())))
        self.reports = {name: one for name, one in heard.items() if name in there}
        return self.reports

    def speak(
        self, problems: Iterable[Problem], own: Report, *, quorate: bool, now: float, resting: Iterable[str] = ()
    ) -> View:
        """Tell the others of this node, whose ``own`` state has no problems yet, and people what is news. Return the cluster as it is seen.

        ``resting``: nodes that are out of service.
        """
        self._among_others = quorate and bool(self.reports)
        listed = tuple(problems)
        maintained = next((now - one.since for one in listed if one.code == "maintenance"), 0.0)
        why = work.reason(maintained)
        marks = self.outbox.known
        others = tuple(one for one in listed if one.code not in OWN_VIEW)
        self.peers.tell(Report(others, own.holds, own.ready, why, marks, own.failovers))
        self._read_channels()
        view = View(
            name=self.name,
            nodes=tuple(self.nodes),
            reports={**self.reports, self.name: Report(listed, own.holds, own.ready, "", marks)},
            resting=frozenset(resting),
            work=why,
            outside=not quorate and not own.holds and self._others_serve(),
        )
        if not self.channels.names:
            return view
        news = self.editor.news(view, self.outbox.marks(), now)
        if news is not None:
            alone = None if quorate else marks.get(self.name, (0, False))[0]
            self.outbox.put(
                written(news, view, self.channels.cluster, now, before=self._words, alone=alone), self.channels.names
            )
        for one in troubles(view):
            self._words[one.matter] = one_line(f"{one.node}: {one.problem.text}")
        return view

    def _others_serve(self) -> bool:
        """Whether there is a majority without this node, which then speaks: the site answers, or only the link to its holder is broken.

        Galera passes messages on over a third node. So one that gives no answer here, and is in the database's component, lives.
        """
        if connects(self.vip, 80, 2):
            return True
        findings = readiness.noted()
        if findings is None or findings.galera.get("wsrep_cluster_size") != str(len(self.nodes)):
            return False
        return {connects(there, 80, 2) for name, there in self.nodes.items() if name != self.name} == {True, None}

    def _live(self) -> None:
        """Say every minute that the cluster lives, as long as the virtual IP is here: silence tells of what no node can tell."""
        quiet = False
        while True:
            if self.channels.alive and address.held(self.vip):
                try:
                    self.channels.live()
                    quiet = False
                except SendError as error:
                    if not quiet:
                        print(f"no sign of life was sent: alert_alive_url {error}", flush=True)
                    quiet = True
            time.sleep(ALIVE)
