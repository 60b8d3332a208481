"""What is worth a message, and when. Pure.

The nodes share one memory of what people were told (``Marks``), so any of them goes on where another one stopped. A matter is a node
that does not serve, whatever else is wrong with it; the site as a whole; or any other problem by itself. Of each one message is sent when it
begins and one when it is over.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from webha_node.watch.state import Failover, Problem

SITE = "site"  # the matter of a site that is not served
# Matter to how often anything was said of it, and whether it is open. The higher number is the newer one.
Marks = Mapping[str, tuple[int, bool]]

HOUR = 3600.0
GATHER = 6.0  # seconds in which the consequences of one event come together
TURN = 45.0  # seconds that each node leaves to the one before it
CALM = 15.0  # seconds without the problem before it is over, longer for one that comes and goes
COMES_AND_GOES = 8  # times longer for each end within the last hour
TOGETHER = 120.0  # seconds that an end waits for that of the others

# The codes by which a node does not serve, or the site does not, to the seconds that they must last; and while something is wrong already,
# when most of what comes is its consequence and passes.
OF_THE_SITE = {"no-quorum": (25.0, 25.0), "site-down": (20.0, 20.0)}
OF_A_NODE = {
    "node-away": (8.0, 8.0),
    "node-left": (600.0, 600.0),  # in order: a reboot, for example
    "database-disk": (10.0, 10.0),
    "database": (30.0, 120.0),
    "volume": (30.0, 120.0),
    "web-server": (30.0, 120.0),
    "readiness": (120.0, 300.0),
}
AWAY = ("node-away", "node-left")  # codes that are about another node than the one that tells
OWN_VIEW = (*AWAY, *OF_THE_SITE)  # problems that each node sees for itself
OTHERS = {
    "disk-full": (25.0, 60.0),
    "overload": (120.0, 300.0),  # one rejected request counts for a minute
    "brick-away": (60.0, 300.0),
    "unit-failed": (120.0, 600.0),
    "galera-donor": (HOUR, HOUR),
    "gluster-heal": (1800.0, 1800.0),  # seconds of a cluster that is whole
    "node-silent": (300.0, 900.0),
    "address-restless": (25.0, 25.0),
    "address-shared": (45.0, 120.0),  # two looks: one may see the address move
    "maintenance": (25.0, 25.0),  # after webha_node.alerts.work.FORGOTTEN
    "backup-none": (86400.0, 86400.0),
}
ORDINARY = (600.0, 600.0)
PATIENCE = {**OF_THE_SITE, **OF_A_NODE, **OTHERS}
# Whoever sees them.
OF_ALL = (
    *("gluster-heal", "certificate", "backup-failed", "backup-old", "backup-none", "drill-failed", "drill-old"),
    *("node-silent", "address-restless", "address-shared", "maintenance"),
)
SEEN_BY_EACH = ("brick-away",)  # one matter, too; but on a node that does not serve it is a part of that


@dataclass(frozen=True)
class Report:
    """What one node says of itself to the others: its ``problems``; whether it ``holds`` the virtual IP and is ``ready`` to serve, None: unknown; ``work``:
    why nobody is to be called for it, empty for no reason; ``marks``: what it knows people were told; ``failovers``: the last that it knows of;
    ``beat``: another number each minute.
    """

    problems: tuple[Problem, ...] = ()
    holds: bool = False
    ready: bool | None = False
    work: str = ""
    marks: Marks = field(default_factory=dict)
    failovers: tuple[Failover, ...] = ()
    beat: int = 0


@dataclass(frozen=True)
class View:
    """The cluster as the node ``name`` sees it; ``nodes``: all there are, in order; ``reports``: of those that are members, its own among them.

    ``resting``: nodes in standby; ``work``: why nobody is to be called at all; ``outside``: this node is in no majority, and the site is
    served by others.
    """

    name: str
    nodes: tuple[str, ...]
    reports: Mapping[str, Report]
    resting: frozenset[str] = frozenset()
    work: str = ""
    outside: bool = False

    @property
    def holder(self) -> str | None:
        """The node that has the virtual IP, as far as is known."""
        return next((name for name in self.nodes if name in self.reports and self.reports[name].holds), None)

    @property
    def turn(self) -> int:
        """How many nodes speak before this one: the holder does first."""
        row = sorted((name for name in self.nodes if name in self.reports), key=lambda name: name != self.holder)
        return row.index(self.name)


@dataclass(frozen=True)
class Trouble:
    """A ``problem`` of the ``matter``, as ``node`` told it."""

    matter: str
    node: str
    problem: Problem


@dataclass(frozen=True)
class News:
    """What is to be said: matters that ``begin`` and ``end``; ``troubles``: of those that begin or were told; ``marks``: what is told once this is."""

    begin: tuple[str, ...]
    end: tuple[str, ...]
    troubles: tuple[Trouble, ...]
    marks: Marks


def marks_of(told: Mapping[str, Iterable[Any]]) -> dict[str, tuple[int, bool]]:
    """Read marks from JSON. Raises ValueError, TypeError, AttributeError for anything else."""
    return {str(matter): (int(number), bool(is_open)) for matter, (number, is_open) in told.items()}


def merged(*all_marks: Marks) -> dict[str, tuple[int, bool]]:
    """Return the newest of each matter."""
    found: dict[str, tuple[int, bool]] = {}
    for marks in all_marks:
        for matter, mark in marks.items():
            found[matter] = max(found.get(matter, (0, False)), mark)
    return found


def covered(marks: Marks, by: Marks) -> bool:
    """Whether people were told all of ``marks`` already, or something newer."""
    return all(by.get(matter, (0, False)) >= mark for matter, mark in marks.items())


def troubles(view: View) -> list[Trouble]:
    """Return what is wrong, by matter. Who is away, and whether there is a majority, each node sees for itself."""
    found: dict[tuple[str, str, str], Trouble] = {}
    for node, report in view.reports.items():
        for one in report.problems:
            matter = _matter(node, one)
            own = one.code in OWN_VIEW
            if (own and node != view.name) or (matter in view.resting) or (matter == node and report.work):
                continue
            found.setdefault((matter, one.code, one.about), Trouble(matter, node, one))
    return list(found.values())


def _matter(node: str, problem: Problem) -> str:
    if problem.code in OF_THE_SITE:
        return SITE
    if problem.code in AWAY:
        return problem.about
    if problem.code in OF_A_NODE:
        return node
    where = "" if problem.code in (*OF_ALL, *SEEN_BY_EACH) else node
    return " ".join(filter(None, (problem.code, problem.about, where)))


class Editor:
    """What one node would say."""

    def __init__(self) -> None:
        """Nothing was seen yet."""
        # Until when nobody was to be called; the site's state explained what a node lacked; the cluster was not whole.
        self._quiet = self._explained = self._restless = float("-inf")
        self._calm: dict[str, float] = {}  # matter that is open to since when it has no trouble
        self._ends: dict[str, list[float]] = {}  # when people were told that it is over, by any node
        self._done: dict[str, float] = {}  # matter that was over for long enough to since when it is
        self._due: dict[str, float] = {}  # matter to since when the first node would have told of it
        self._seen: dict[Problem, float] = {}  # since when, by this node's clock: another one's may be wrong
        self._before: Marks = {}

    def news(self, view: View, marks: Marks, now: float) -> News | None:
        """Return what is to be said now, None: nothing; ``marks``: what people were told."""
        found = troubles(view)
        self._seen = {one.problem: self._seen.get(one.problem, now) for one in found}
        large = {SITE, *view.nodes}
        serving = {one.matter for one in found if one.matter in large}
        open_ = {matter for matter, (_, is_open) in marks.items() if is_open}
        for matter, mark in marks.items():
            if not mark[1] and mark > self._before.get(matter, mark):
                self._ends.setdefault(matter, []).append(now)
        self._before = dict(marks)
        if view.work or view.outside:
            self._quiet, self._calm, self._due = now, {}, {}
            return None
        if serving or open_ & large or len(view.reports) < len(view.nodes):
            self._restless = now
        begin = self._begin(view, found, open_, now)
        if SITE in open_ or any(one.problem.code == "no-quorum" for one in found):
            self._explained = now  # whatever a node lacks then is a part of it, and of the recovery
        end = self._end(view, found, open_, now)
        # The turns count from here: what was held back is due on all nodes at the same moment, however old it is.
        self._due = {matter: self._due.get(matter, now) for matter in (*begin, *end)}
        if not self._due or now < min(self._due.values()) + TURN * view.turn:
            return None
        if begin:  # what is seen of nodes by now stands in the message, so it is told
            begin = (*begin, *sorted(serving - open_ - set(begin)))
        marked = {matter: (marks.get(matter, (0, False))[0] + 1, matter not in end) for matter in (*begin, *end)}
        shown = {*begin, *open_} - {*end}  # what is too young to be told may pass
        return News(begin, end, tuple(one for one in found if one.matter in shown), marked)

    def _begin(self, view: View, found: Iterable[Trouble], open_: set[str], now: float) -> tuple[str, ...]:
        """Return the matters that begin, once the first of them has waited for the others."""
        large = {SITE, *view.nodes}
        busy = bool(open_ & large)
        covers = {one.matter for one in found if one.matter in large} | (open_ & large)
        ripe: dict[str, float] = {}
        for one in found:
            code, a_part = one.problem.code, one.matter not in large and one.problem.code not in OF_ALL
            if one.matter in open_ or (a_part and one.node in covers) or (SITE in open_ and code not in OF_THE_SITE):
                continue
            since = max(self._seen[one.problem], self._quiet)
            if code not in OF_THE_SITE:
                since = max(since, self._restless if code == "gluster-heal" else self._explained)
            at = since + PATIENCE.get(code, ORDINARY)[busy]
            ripe[one.matter] = min(ripe.get(one.matter, float("inf")), at)
        if not ripe or min(ripe.values()) + GATHER > now:
            return ()
        return tuple(matter for matter, at in ripe.items() if at <= now)

    def _end(self, view: View, found: Iterable[Trouble], open_: set[str], now: float) -> tuple[str, ...]:
        """Return the matters that are over: of nodes and the site all at once, or those that have waited for the others long enough."""
        troubled = {one.matter for one in found}
        # A node that has just started is not well before it says so itself.
        troubled |= {name for name in view.nodes if name not in view.reports or not view.reports[name].ready}
        # Nor is what it had besides, only because it says nothing.
        troubled |= {
            one for one in open_ if one.rpartition(" ")[2] in view.nodes and one.rpartition(" ")[2] not in view.reports
        }
        self._calm = {matter: self._calm.get(matter, now) for matter in open_ - troubled}
        over = {matter for matter, since in self._calm.items() if now - since >= self._patience(matter, now)}
        self._done = {matter: self._done.get(matter, now) for matter in over}
        longest = max((now - since for since in self._done.values()), default=0.0) + CALM
        waits = open_ & {SITE, *view.nodes} - over
        if not over or longest < (TOGETHER if waits else CALM):
            return ()
        return tuple(sorted(over))

    def _patience(self, matter: str, now: float) -> float:
        """Return how long a matter must be over: longer for one that comes and goes."""
        ends = self._ends[matter] = [one for one in self._ends.get(matter, []) if now - one < HOUR]
        return min(HOUR / 2, CALM * float(COMES_AND_GOES ** len(ends)))
