"""Rules that decide which problems cause an alert, and when (pure functions).

Problems are grouped by topic (``matter`` in the dataclass fields). A topic is the site as a whole, a node that cannot
serve (together with all its other problems), or any other single problem. One alert is sent when a topic opens and one
when it is resolved.

The nodes share a record of the alerts that were sent (``AlertMarks``), so any node can continue where another one
stopped.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from webha_node.monitor.path_problems import CODES as PATH_CODES
from webha_node.monitor.state import Failover, Problem

SITE_TOPIC = "site"  # the topic for a site that is not served
# Maps each topic to the number of alerts sent about it and whether it is open. The mark with the higher number is
# newer.
AlertMarks = Mapping[str, tuple[int, bool]]

HOUR_SECONDS = 3600.0
GROUP_WAIT_SECONDS = 6.0  # time to collect the consequences of one event into one alert
SENDER_TURN_SECONDS = 45.0  # time that each node gives the previous node to send the alert
RESOLVE_DELAY_SECONDS = 15.0  # a problem must be absent this long to count as resolved; longer if it is flapping
FLAPPING_FACTOR = 8  # multiplies that time for each resolution within the last hour
RESOLVE_GROUP_WAIT_SECONDS = 120.0  # a recovery message waits this long for other topics to be resolved too
RESOLVE_GROUP_LIMIT_SECONDS = 180.0  # or up to this long, if they are all clear and will be resolved by then

# Problem codes that mean that the site, or a node, is not serving. Each maps to the seconds that the problem must last
# before an alert: first normally, then while a node or the site is already reported down. In that case most new
# problems are consequences that pass.
SITE_DELAY_SECONDS = {"no-quorum": (25.0, 25.0), "site-down": (20.0, 20.0)}
NODE_DELAY_SECONDS = {
    "node-away": (8.0, 8.0),
    "node-left": (600.0, 600.0),  # a clean shutdown, such as a reboot
    "database-disk": (10.0, 10.0),
    "database": (30.0, 120.0),
    "volume": (30.0, 120.0),
    "web-server": (30.0, 120.0),
    "public-link": (30.0, 120.0),
    "readiness": (120.0, 300.0),
}
NODE_DOWN_CODES = ("node-away", "node-left")  # problems of a node other than the one that reports them
LOCAL_VIEW_CODES = (*NODE_DOWN_CODES, *SITE_DELAY_SECONDS)  # problems that each node determines for itself
OTHER_DELAY_SECONDS = {
    "node-behind": (120.0, 120.0),  # a node that has missed only releases fetches them meanwhile
    "disk-full": (25.0, 60.0),
    "volume-full": (25.0, 60.0),
    "heal-paused": (25.0, 60.0),
    "site-limit": (120.0, 300.0),
    "inodes-full": (25.0, 60.0),
    "node-certificate": (25.0, 25.0),
    "version-insecure": (25.0, 25.0),
    "site-quiet-visited": (120.0, 300.0),
    "table-lock": (25.0, 60.0),
    "overload": (120.0, 300.0),  # one rejected request counts for a minute
    "front-page": (35.0, 60.0),  # several requests
    "site-failing": (35.0, 60.0),
    "site-errors": (15.0, 45.0),  # the failures have already lasted for a minute
    "cron-failing": (15.0, 15.0),
    "path-blocked": (150.0, 300.0),  # three checks
    "path-mtu": (150.0, 300.0),
    "brick-away": (60.0, 300.0),
    "brick-outdated": (25.0, 25.0),
    "brick-differs": (120.0, 300.0),  # the nodes first settle what a power cut has interrupted
    "unit-failed": (120.0, 600.0),
    "galera-donor": (HOUR_SECONDS, HOUR_SECONDS),
    "gluster-heal": (1800.0, 1800.0),  # counted only while the cluster is otherwise healthy
    "node-slow": (10.0, 10.0),  # webha-ready has already confirmed it
    "node-silent": (300.0, 900.0),
    "address-restless": (25.0, 25.0),
    "address-shared": (45.0, 120.0),  # two checks, because one may see the address while it moves
    "maintenance": (25.0, 25.0),  # starts after the limit for maintenance mode in the silence module
    "acme": (25.0, 25.0),  # webha-acme has already retried
    "fence-failed": (8.0, 8.0),
    "node-fenced": (8.0, 8.0),
    "fence-device": (120.0, 300.0),  # a device is briefly stopped while it moves to another node
}
DEFAULT_DELAY_SECONDS = (600.0, 600.0)
ALERT_DELAY_SECONDS = {**SITE_DELAY_SECONDS, **NODE_DELAY_SECONDS, **OTHER_DELAY_SECONDS}
# Problems of the whole cluster: each is one topic, whichever node reports it.
CLUSTER_WIDE_CODES = (
    *("gluster-heal", "certificate", "backup-failed", "backup-old", "backup-none", "drill-failed", "drill-old"),
    *("node-slow", "node-silent", "address-restless", "address-shared", "maintenance", "acme", "site-failing"),
    *("fence-failed", "fence-device", "node-fenced", "backup-inconsistent", "node-certificate", "resource-failed"),
    *("uploads-local", "table-unsuitable", "site-interrupted", "site-incomplete", "front-page", "resource-missing"),
    *("gluster-peer", "backup-target", "version-insecure", "brick-differs", "backup-unverified", "prune-failed"),
    *("volume-full", "heal-paused", "site-closed", "site-limit", "site-quiet-visited", "mail-waiting"),
    *("site-errors", "cron-failing"),
    *PATH_CODES,
)
# Only the active node checks for these. After a failover, its successor gets some time to find them again.
ACTIVE_NODE_CODES = ("front-page", "site-failing", "site-interrupted", "site-incomplete", "site-quiet-visited")
TAKEOVER_SECONDS = 300.0
SHARED_NODE_CODES = ("brick-away",)  # also one topic, but part of the node's topic on a node that cannot serve
_LASTING_CODE = "node-behind"  # it keeps a node's outage open until a person acts, so it needs an alert of its own


@dataclass(frozen=True)
class NodeReport:
    """The status that one node publishes to the other nodes.

    + problems: the node's current problems
    + holds: whether the node has the virtual IP
    + ready: whether the node is ready to serve; None if unknown
    + work: the reason why alerts about this node are suppressed, or empty
    + marks: the alerts that the node knows to have been sent
    + failovers: the latest failovers that the node knows of
    + beat: a counter that changes every minute
    + unverified: the codes of the problems for which the node has no result, as after a reboot
    """

    problems: tuple[Problem, ...] = ()
    holds: bool = False
    ready: bool | None = False
    work: str = ""
    marks: AlertMarks = field(default_factory=dict)
    failovers: tuple[Failover, ...] = ()
    beat: int = 0
    unverified: tuple[str, ...] = ()


@dataclass(frozen=True)
class ClusterView:
    """The cluster as one node sees it.

    + name: the name of that node
    + nodes: the names of all nodes, in order
    + reports: the reports of the current members, including the node's own
    + resting: the nodes in standby
    + work: the reason why all alerts are suppressed, or empty
    + outside: whether this node has no quorum while other nodes serve the site
    """

    name: str
    nodes: tuple[str, ...]
    reports: Mapping[str, NodeReport]
    resting: frozenset[str] = frozenset()
    work: str = ""
    outside: bool = False

    @property
    def active_node(self) -> str | None:
        """The node that has the virtual IP, or None if no report says so."""
        return next((name for name in self.nodes if name in self.reports and self.reports[name].holds), None)

    @property
    def sender_rank(self) -> int:
        """The number of nodes that get to send an alert before this one.

        The active node goes first. Nodes whose alerts are suppressed, as after a boot, go last.
        """
        sender_order = sorted(
            (name for name in self.nodes if name in self.reports),
            key=lambda name: (bool(self.reports[name].work), name != self.active_node),
        )
        return sender_order.index(self.name)


@dataclass(frozen=True)
class Issue:
    """A problem, together with its topic (``matter``) and the node that reported it."""

    matter: str
    node: str
    problem: Problem


@dataclass(frozen=True)
class AlertUpdate:
    """The content of the next alert.

    + begin: the topics that have opened
    + end: the topics that have been resolved
    + troubles: the issues of the new topics and of those that are still open
    + marks: the alert marks that take effect once the alert is sent
    """

    begin: tuple[str, ...]
    end: tuple[str, ...]
    troubles: tuple[Issue, ...]
    marks: AlertMarks


def parse_marks(raw_marks: Mapping[str, Iterable[Any]]) -> dict[str, tuple[int, bool]]:
    """Convert alert marks read from JSON. Raises ValueError, TypeError or AttributeError if invalid."""
    return {str(topic): (int(number), bool(is_open)) for topic, (number, is_open) in raw_marks.items()}


def merge_marks(*all_marks: AlertMarks) -> dict[str, tuple[int, bool]]:
    """Merge several sets of alert marks, keeping the newest mark for each topic."""
    newest: dict[str, tuple[int, bool]] = {}
    for marks in all_marks:
        for topic, mark in marks.items():
            newest[topic] = max(newest.get(topic, (0, False)), mark)
    return newest


def is_already_sent(marks: AlertMarks, sent_marks: AlertMarks) -> bool:
    """Return True if ``sent_marks`` has an equal or newer mark for every topic in ``marks``."""
    return all(sent_marks.get(topic, (0, False)) >= mark for topic, mark in marks.items())


def collect_issues(view: ClusterView) -> list[Issue]:
    """Return the cluster's current problems, each with its topic and without duplicates.

    For missing nodes, quorum and the site's availability, only this node's own report counts.
    """
    issues: dict[tuple[str, str, str], Issue] = {}
    for node, report in view.reports.items():
        for problem in report.problems:
            topic = _get_topic(node, problem)
            is_local_view = problem.code in LOCAL_VIEW_CODES
            if (is_local_view and node != view.name) or (topic in view.resting) or (topic == node and report.work):
                continue
            issues.setdefault((topic, problem.code, problem.about), Issue(topic, node, problem))
    return list(issues.values())


def _get_topic(node: str, problem: Problem) -> str:
    if problem.code in SITE_DELAY_SECONDS:
        return SITE_TOPIC
    if problem.code in NODE_DOWN_CODES:
        return problem.about
    if problem.code in NODE_DELAY_SECONDS:
        return node
    if problem.code in PATH_CODES:  # one fault usually affects several paths
        return problem.code
    node_suffix = "" if problem.code in (*CLUSTER_WIDE_CODES, *SHARED_NODE_CODES) else node
    return " ".join(filter(None, (problem.code, problem.about, node_suffix)))


def _is_unverified(topic: str, view: ClusterView) -> bool:
    """Return True if no node that could find the topic's problem has reported a result, so it may still exist."""
    code, node = topic.partition(" ")[0], topic.rpartition(" ")[2]
    nodes = (node,) if node in view.nodes else view.nodes
    return all(name not in view.reports or code in view.reports[name].unverified for name in nodes)


class AlertSelector:
    """The state with which one node decides when to send an alert and what to include."""

    def __init__(self) -> None:
        """Start with no problems seen."""
        # The last time at which alerts were suppressed, a site outage explained the nodes' problems, and the cluster
        # was degraded, respectively.
        self._last_silenced = self._last_site_outage = self._last_degraded = float("-inf")
        self._clear_since: dict[str, float] = {}  # open topic to the time since which it has had no problem
        # Topic to the times at which any node announced its resolution
        self._resolution_times: dict[str, list[float]] = {}
        self._resolved_since: dict[str, float] = {}  # topic to the time since which it has counted as resolved
        self._due_since: dict[str, float] = {}  # topic to the time at which the first node should have sent its alert
        self._first_seen: dict[Problem, float] = {}  # by this node's clock, because another node's may be wrong
        self._previous_marks: AlertMarks = {}
        self._finders: dict[str, set[str]] = {}  # topic to the nodes that last reported it
        self._active_node: str | None = None
        self._active_since = float("-inf")

    def select_update(self, view: ClusterView, marks: AlertMarks, now: float) -> AlertUpdate | None:
        """Return the alert that this node should send now, or None.

        ``marks`` records the alerts that have been sent so far.
        """
        issues = collect_issues(view)
        self._first_seen = {issue.problem: self._first_seen.get(issue.problem, now) for issue in issues}
        major_topics = {SITE_TOPIC, *view.nodes}
        outage_topics = {issue.matter for issue in issues if issue.matter in major_topics}
        open_topics = {topic for topic, (_, is_open) in marks.items() if is_open}
        self._note_finders(view, open_topics, now)
        for topic, mark in marks.items():
            if not mark[1] and mark > self._previous_marks.get(topic, mark):
                self._resolution_times.setdefault(topic, []).append(now)
        self._previous_marks = dict(marks)
        if view.work or view.outside:
            self._last_silenced, self._clear_since, self._due_since = now, {}, {}
            return None
        if outage_topics or open_topics & major_topics or len(view.reports) < len(view.nodes):
            self._last_degraded = now
        opened = self._find_opened_topics(view, issues, open_topics, now)
        if SITE_TOPIC in open_topics or any(issue.problem.code == "no-quorum" for issue in issues):
            self._last_site_outage = now  # a node's problems are then part of the outage or of the recovery
        resolved = self._find_resolved_topics(view, issues, open_topics, now)
        # Turns are counted from here, so that an alert that was held back becomes due on all nodes at the same moment,
        # however old its problem is.
        self._due_since = {topic: self._due_since.get(topic, now) for topic in (*opened, *resolved)}
        if not self._due_since or now < min(self._due_since.values()) + SENDER_TURN_SECONDS * view.sender_rank:
            return None
        if opened:  # the message lists all current node outages, so mark them as sent too
            opened = (*opened, *sorted(outage_topics - open_topics - set(opened)))
        new_marks = {
            topic: (marks.get(topic, (0, False))[0] + 1, topic not in resolved) for topic in (*opened, *resolved)
        }
        shown_topics = {*opened, *open_topics} - {*resolved}  # omit problems too recent for an alert; they may pass
        return AlertUpdate(
            opened, resolved, tuple(issue for issue in issues if issue.matter in shown_topics), new_marks
        )

    def _note_finders(self, view: ClusterView, open_topics: set[str], now: float) -> None:
        finders: dict[str, set[str]] = {}
        for node, report in view.reports.items():
            for problem in report.problems:
                finders.setdefault(_get_topic(node, problem), set()).add(node)
        self._finders = {topic: nodes for topic, nodes in self._finders.items() if topic in open_topics} | finders
        if view.active_node is None or view.active_node != self._active_node:
            self._active_node, self._active_since = view.active_node, now

    def _has_lost_finders(self, topic: str, view: ClusterView, now: float) -> bool:
        """Return True if a problem of the whole cluster may have vanished only with the nodes that saw it."""
        code, finders = topic.partition(" ")[0], self._finders.get(topic, set()) & set(view.nodes)
        if code in ACTIVE_NODE_CODES:
            return view.active_node not in finders and now - self._active_since < TAKEOVER_SECONDS
        is_silent = [name not in view.reports or code in view.reports[name].unverified for name in finders]
        return code in CLUSTER_WIDE_CODES and bool(is_silent) and all(is_silent)

    def _find_opened_topics(
        self, view: ClusterView, issues: Iterable[Issue], open_topics: set[str], now: float
    ) -> tuple[str, ...]:
        """Return the topics that are due for an alert, once the first has waited for related ones."""
        major_topics = {SITE_TOPIC, *view.nodes}
        open_outages = open_topics & major_topics
        outage_topics = {issue.matter for issue in issues if issue.matter in major_topics} | open_outages
        due_times: dict[str, float] = {}
        for issue in issues:
            code = issue.problem.code
            belongs_to_node = issue.matter not in major_topics and code not in (*CLUSTER_WIDE_CODES, _LASTING_CODE)
            if (
                issue.matter in open_topics
                or (belongs_to_node and issue.node in outage_topics)
                or (SITE_TOPIC in open_topics and code not in SITE_DELAY_SECONDS)
            ):
                continue
            since = max(self._first_seen[issue.problem], self._last_silenced)
            if code not in SITE_DELAY_SECONDS:
                since = max(since, self._last_degraded if code == "gluster-heal" else self._last_site_outage)
            due_at = since + ALERT_DELAY_SECONDS.get(code, DEFAULT_DELAY_SECONDS)[bool(open_outages)]
            due_times[issue.matter] = min(due_times.get(issue.matter, float("inf")), due_at)
        if not due_times or min(due_times.values()) + GROUP_WAIT_SECONDS > now:
            return ()
        return tuple(topic for topic, due_at in due_times.items() if due_at <= now)

    def _find_resolved_topics(
        self, view: ClusterView, issues: Iterable[Issue], open_topics: set[str], now: float
    ) -> tuple[str, ...]:
        """Return the topics to announce as resolved.

        Node and site topics are announced together, unless a resolved topic has waited too long for the others.
        """
        troubled = {issue.matter for issue in issues}
        # A node that has just started counts as healthy only once it reports that it is ready.
        troubled |= {name for name in view.nodes if name not in view.reports or not view.reports[name].ready}
        troubled |= {
            topic for topic in open_topics if _is_unverified(topic, view) or self._has_lost_finders(topic, view, now)
        }
        self._clear_since = {topic: self._clear_since.get(topic, now) for topic in open_topics - troubled}
        resolved = {
            topic for topic, since in self._clear_since.items() if now - since >= self._get_resolve_delay(topic, now)
        }
        self._resolved_since = {topic: self._resolved_since.get(topic, now) for topic in resolved}
        unresolved_outages = open_topics & {SITE_TOPIC, *view.nodes} - resolved
        if not resolved or (unresolved_outages and self._can_wait_for_topics(unresolved_outages, now)):
            return ()
        return tuple(sorted(resolved))

    def _can_wait_for_topics(self, topics: set[str], now: float) -> bool:
        """Return True if the recovery message can be held back, so that it includes these unresolved topics."""
        waiting_since = min(self._resolved_since.values()) - RESOLVE_DELAY_SECONDS
        all_resolved_at = max(
            self._clear_since.get(topic, float("inf")) + self._get_resolve_delay(topic, now) for topic in topics
        )
        return (
            now < waiting_since + RESOLVE_GROUP_WAIT_SECONDS
            or all_resolved_at <= waiting_since + RESOLVE_GROUP_LIMIT_SECONDS
        )

    def _get_resolve_delay(self, topic: str, now: float) -> float:
        """Return how many seconds a topic must be clear to count as resolved; more if it is flapping."""
        recent_resolutions = self._resolution_times[topic] = [
            resolved_at for resolved_at in self._resolution_times.get(topic, []) if now - resolved_at < HOUR_SECONDS
        ]
        return min(HOUR_SECONDS / 2, RESOLVE_DELAY_SECONDS * float(FLAPPING_FACTOR ** len(recent_resolutions)))
