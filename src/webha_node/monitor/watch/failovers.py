"""The history of recent failovers: which node took the virtual IP from which, and why.

The new active node records each failover, and the other nodes learn of it from that node's report. All nodes therefore
have the same history, even for periods when they were off.
"""

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, replace
from pathlib import Path

from webha_node.monitor.alerts.events import NODE_DELAY_SECONDS, NODE_DOWN_CODES, NodeReport
from webha_node.monitor.alerts.silence import RunningCommand
from webha_node.monitor.state import Failover, Problem, write_or_log

HISTORY_PATH = Path("/var/lib/webha/failovers")
MAX_FAILOVERS = 5
CAUSE_SEARCH_SECONDS = 60.0  # How long after a failover its cause is still looked for.


def merge_failovers(*histories: Iterable[Failover]) -> tuple[Failover, ...]:
    """Merge failover histories and return the most recent entries, oldest first.

    If a failover appears more than once, a copy that has a cause is preferred.
    """
    by_key: dict[tuple[float, str], Failover] = {}
    for failover in (failover for history in histories for failover in history):
        if failover.code or (failover.at, failover.to) not in by_key:
            by_key[failover.at, failover.to] = failover
    return tuple(sorted(by_key.values(), key=lambda failover: failover.at)[-MAX_FAILOVERS:])


def find_failover_cause(
    failover: Failover,
    problems: Iterable[Problem],
    reports: Mapping[str, NodeReport],
    planned: Collection[str],
    command: RunningCommand | None,
) -> tuple[str, str]:
    """Return the problem code and message that explain why the virtual IP has moved.

    Both are empty if the cause is unknown.
    """
    former = failover.former
    if former in planned:
        return "planned", f"{former} was taken out of service"
    absence_problems = [problem for problem in problems if problem.about == former and problem.code in NODE_DOWN_CODES]
    if command and command.since <= failover.at and not absence_problems:
        # Commands restart services. A node that has died can still count as a member, but it reports no handover.
        has_handed_over = former in reports and not reports[former].holds
        return ("planned", f"{command.name} was running") if has_handed_over else ("", "")
    reported_problems = reports[former].problems if former in reports else ()
    for problem in (*absence_problems, *reported_problems):
        if problem.code in NODE_DELAY_SECONDS:
            return problem.code, problem.text
    return "", ""


def parse_failovers(text: str) -> tuple[Failover, ...]:
    """Parse the text of the failover history file; empty text gives an empty history.

    Raises ValueError or TypeError if the text is invalid.
    """
    return tuple(Failover(**entry) for entry in json.loads(text.strip() or "[]"))


class FailoverHistory:
    """The recent failovers that the node ``name`` knows of."""

    def __init__(self, name: str) -> None:
        """Load the history from disk, where it survives reboots."""
        self.name = name
        self._was_active = False
        self._last_active_node = ""  # The other node that last reported holding the virtual IP.
        try:
            self.entries = parse_failovers(HISTORY_PATH.read_text(encoding="utf-8"))
        except (OSError, ValueError, TypeError):
            self.entries = ()

    def update_history(
        self,
        reports: Mapping[str, NodeReport],
        problems: Collection[Problem],
        planned: Collection[str],
        *,
        holds: bool,
        now: float,
        command: RunningCommand | None = None,
    ) -> tuple[Failover, ...]:
        """Merge the other members' histories, record a failover to this node, and return the result.

        ``reports`` are the other members' reports, and ``planned`` are the nodes that are out of service. ``holds`` is
        True if this node holds the virtual IP. ``command`` is the administrator's command that holds the lock.
        """

        def add_cause(failover: Failover) -> Failover:
            if failover.to != self.name or failover.code or now - failover.at >= CAUSE_SEARCH_SECONDS:
                return failover
            code, text = find_failover_cause(failover, problems, reports, planned, command)
            return replace(failover, code=code, text=text)

        history = merge_failovers(self.entries, *(report.failovers for report in reports.values()))
        former = history[-1].to if history else self._last_active_node
        if holds and not self._was_active and former not in ("", self.name):
            history = merge_failovers(history, [Failover(round(now, 1), self.name, former)])
        history = tuple(map(add_cause, history))
        self._was_active = holds
        self._last_active_node = next(
            (name for name, report in reports.items() if report.holds), self._last_active_node
        )
        if history != self.entries:
            self.entries = history
            write_or_log(HISTORY_PATH, json.dumps([asdict(failover) for failover in history], indent=1))
        return history
