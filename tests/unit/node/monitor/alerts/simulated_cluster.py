"""A simulated three-node cluster for alert decisions: nodes, their problems, a VIP, and the alerts that were sent."""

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
STEP_SECONDS = 5.0
DETECTION_SECONDS = 10.0  # until the other nodes notice a lost node and take over the VIP


@dataclass
class SentAlert:
    at: float
    node: str
    update: AlertUpdate


@dataclass
class SimulatedCluster:
    """The cluster's state.

    ``down`` maps a node, and ``faults`` a (node, code), to its start time. ``mute`` nodes run no monitor, ``cut_off``
    nodes reach no mail server, and ``silent`` members have not reported yet. ``work`` describes planned work, such as a
    deploy. ``starting`` nodes have just booted, and send no alerts yet.
    """

    now: float = 1000.0
    down: dict[str, float] = field(default_factory=dict)
    faults: dict[tuple[str, str], float] = field(default_factory=dict)
    mute: set[str] = field(default_factory=set)
    cut_off: set[str] = field(default_factory=set)
    silent: set[str] = field(default_factory=set)
    unverified: dict[str, tuple[str, ...]] = field(default_factory=dict)  # by node, the codes without a result
    work: str = ""
    starting: set[str] = field(default_factory=set)
    sent: list[SentAlert] = field(default_factory=list)
    active_node: str | None = NODES[0]

    def __post_init__(self) -> None:
        self.selectors = {name: AlertSelector() for name in NODES}
        self.known_marks: dict[str, dict[str, tuple[int, bool]]] = {name: {} for name in NODES}
        self.waiting: dict[str, list[SentAlert]] = {name: [] for name in NODES}
        self.first_seen: dict[tuple[str, str], float] = {}  # when a node first saw each cluster problem

    def members(self) -> list[str]:
        return [node for node in NODES if self.now - self.down.get(node, self.now) < DETECTION_SECONDS]

    def can_serve(self, node: str) -> bool:
        return not any((node, code) in self.faults for code in ("database", "volume", "web-server", "node-behind"))

    def move_vip(self) -> None:
        """Act as Pacemaker: move the VIP to a node that can serve, and to none without a majority."""
        members = self.members()
        candidates = [node for node in members if node not in self.down and self.can_serve(node)]
        if len(members) < 2:
            self.active_node = None
        elif self.active_node not in candidates:
            self.active_node = (
                candidates[0] if candidates else self.active_node if self.active_node in members else None
            )

    def problems(self, node: str) -> tuple[Problem, ...]:
        members = self.members()
        found = {("node-away", peer) for peer in NODES if peer not in members}
        if len(members) < 2:
            found.add(("no-quorum", ""))
        elif self.active_node is None or self.active_node in self.down or not self.can_serve(self.active_node):
            found.add(("site-down", ""))
        self.first_seen = {
            key: since
            for key, since in self.first_seen.items()
            if key[0] != node or key[1] in {f"{a} {b}" for a, b in found}
        }
        for code, about in found:
            self.first_seen.setdefault((node, f"{code} {about}"), self.now)
        own = [
            Problem(code, "x", code, "help", "", since)
            for (faulty_node, code), since in self.faults.items()
            if faulty_node == node
        ]
        return (
            *own,
            *(
                Problem(code, "cluster", code, "help", about, self.first_seen[node, f"{code} {about}"])
                for code, about in found
            ),
        )

    def step(self) -> None:
        self.now += STEP_SECONDS
        self.move_vip()
        members = [node for node in self.members() if node not in self.down]
        reports = {
            node: NodeReport(
                self.problems(node),
                node == self.active_node,
                self.can_serve(node),
                work="this node has just started" if node in self.starting else self.work,
                marks=self.known_marks[node],
                unverified=self.unverified.get(node, ()),
            )
            for node in members
            if node not in self.silent
        }
        for name, report in reports.items():
            if name not in self.mute:
                self.send_alerts(name, ClusterView(name, NODES, reports, work=report.work))

    def send_alerts(self, name: str, view: ClusterView) -> None:
        waiting = self.waiting[name]
        self.known_marks[name] = merge_marks(
            self.known_marks[name], *(report.marks for report in view.reports.values())
        )
        if waiting:  # each node retries on its own schedule, and first queries the others
            self.known_marks[name] = merge_marks(*(self.known_marks[node] for node in view.reports))
        marks = merge_marks(self.known_marks[name], *(alert.update.marks for alert in waiting))
        update = self.selectors[name].select_update(view, marks, self.now)
        if update is not None:
            waiting.append(SentAlert(self.now, name, update))
        waiting[:] = [alert for alert in waiting if not is_already_sent(alert.update.marks, self.known_marks[name])]
        while waiting and name not in self.cut_off:
            self.sent.append(waiting.pop(0))
            # The others learn of it from this node's next report, after one more check of their own.
            self.known_marks[name] = merge_marks(self.known_marks[name], self.sent[-1].update.marks)

    def run(self, seconds: float) -> SimulatedCluster:
        for _ in range(int(seconds / STEP_SECONDS)):
            self.step()
        return self

    def list_alerts(self) -> list[tuple[tuple[str, ...], tuple[str, ...]]]:
        return [(alert.update.begin, alert.update.end) for alert in self.sent]
