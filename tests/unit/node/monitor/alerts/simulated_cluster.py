"""A cluster of three that only exists for the decisions of who is told what: nodes, their problems, a virtual IP,
and people who get messages.
"""

from dataclasses import dataclass, field

from webha_node.monitor.alerts.events import (
    AlertSelector,
    AlertUpdate,
    ClusterView,
    NodeReport,
    is_already_sent,
    merge_marks,
)
from webha_node.monitor.state import Problem

NODES = ("nodoha", "nodoha2", "nodoha3")
STEP = 5.0
DETECTED = 10.0  # seconds until the others know that a node is gone, and have its address


@dataclass
class Sent:
    at: float
    node: str
    news: AlertUpdate


@dataclass
class World:
    """``down``: node to since when; ``wrong``: (node, code) to since when; ``mute``: nodes whose watch does not run;
    ``cut_off``: nodes that reach no mail server; ``silent``: members that have said nothing yet; ``work``: nodes on
    which a deploy runs.
    """

    now: float = 1000.0
    down: dict[str, float] = field(default_factory=dict)
    wrong: dict[tuple[str, str], float] = field(default_factory=dict)
    mute: set[str] = field(default_factory=set)
    cut_off: set[str] = field(default_factory=set)
    silent: set[str] = field(default_factory=set)
    work: str = ""
    sent: list[Sent] = field(default_factory=list)
    holder: str | None = NODES[0]

    def __post_init__(self) -> None:
        self.editors = {name: AlertSelector() for name in NODES}
        self.known: dict[str, dict[str, tuple[int, bool]]] = {name: {} for name in NODES}
        self.waiting: dict[str, list[Sent]] = {name: [] for name in NODES}
        self.seen: dict[tuple[str, str], float] = {}  # what a node sees of others to since when

    def members(self) -> list[str]:
        return [one for one in NODES if self.now - self.down.get(one, self.now) < DETECTED]

    def serves(self, node: str) -> bool:
        return not any((node, code) in self.wrong for code in ("database", "volume", "web-server"))

    def move(self) -> None:
        """Pacemaker: the address goes where it can serve, and nowhere without a majority."""
        members = self.members()
        able = [one for one in members if one not in self.down and self.serves(one)]
        if len(members) < 2:
            self.holder = None
        elif self.holder not in able:
            self.holder = able[0] if able else self.holder if self.holder in members else None

    def problems(self, node: str) -> tuple[Problem, ...]:
        members = self.members()
        found = {("node-away", one) for one in NODES if one not in members}
        if len(members) < 2:
            found.add(("no-quorum", ""))
        elif self.holder is None or self.holder in self.down or not self.serves(self.holder):
            found.add(("site-down", ""))
        self.seen = {
            key: since for key, since in self.seen.items() if key[0] != node or key[1] in {f"{a} {b}" for a, b in found}
        }
        for code, about in found:
            self.seen.setdefault((node, f"{code} {about}"), self.now)
        own = [
            Problem(code, "x", code, "help", "", since) for (where, code), since in self.wrong.items() if where == node
        ]
        return (
            *own,
            *(
                Problem(code, "cluster", code, "help", about, self.seen[node, f"{code} {about}"])
                for code, about in found
            ),
        )

    def step(self) -> None:
        self.now += STEP
        self.move()
        members = [one for one in self.members() if one not in self.down]
        reports = {
            one: NodeReport(self.problems(one), one == self.holder, self.serves(one), marks=self.known[one])
            for one in members
            if one not in self.silent
        }
        for name in reports:
            if name not in self.mute:
                self.say(name, ClusterView(name, NODES, reports, work=self.work))

    def say(self, name: str, view: ClusterView) -> None:
        waiting = self.waiting[name]
        self.known[name] = merge_marks(self.known[name], *(one.marks for one in view.reports.values()))
        if waiting:  # each node tries again at a time of its own, and asks the others before
            self.known[name] = merge_marks(*(self.known[one] for one in view.reports))
        marks = merge_marks(self.known[name], *(one.news.marks for one in waiting))
        news = self.editors[name].select_update(view, marks, self.now)
        if news is not None:
            waiting.append(Sent(self.now, name, news))
        waiting[:] = [one for one in waiting if not is_already_sent(one.news.marks, self.known[name])]
        while waiting and name not in self.cut_off:
            self.sent.append(waiting.pop(0))
            # The others learn it from this node's next report, and have looked once more by then.
            self.known[name] = merge_marks(self.known[name], self.sent[-1].news.marks)

    def run(self, seconds: float) -> "World":
        for _ in range(int(seconds / STEP)):
            self.step()
        return self

    def told(self) -> list[tuple[tuple[str, ...], tuple[str, ...]]]:
        return [(one.news.begin, one.news.end) for one in self.sent]
