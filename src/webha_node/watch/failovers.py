"""The history of recent failovers: which node took the virtual IP from which, and why.

The new active node records each failover, and the other nodes learn of it from that node's report. All nodes therefore
have the same history, even for periods when they were off.
"""

import json
from collections.abc import Collection, Iterable, Mapping
from dataclasses import asdict, replace
from pathlib import Path

from webha_node import files
from webha_node.alerts.events import AWAY, OF_A_NODE, Report
from webha_node.watch.state import Failover, Problem

FILE = Path("/var/lib/webha/failovers")
MOST = 5
SETTLED = 60.0  # How long after a failover its cause is still looked for.


def merged(*histories: Iterable[Failover]) -> tuple[Failover, ...]:
    """Merge failover histories and return the most recent entries, oldest first.

    If a failover appears more than once, a copy that has a cause is preferred.
    """
    by_key: dict[tuple[float, str], Failover] = {}
    for failover in (failover for history in histories for failover in history):
        if failover.code or (failover.at, failover.to) not in by_key:
            by_key[failover.at, failover.to] = failover
    return tuple(sorted(by_key.values(), key=lambda failover: failover.at)[-MOST:])


def cause(
    former: str, problems: Iterable[Problem], reports: Mapping[str, Report], planned: Collection[str]
) -> tuple[str, str]:
    """Return the problem code and message that explain why the virtual IP left the node ``former``.

    Both are empty if the cause is unknown.
    """
    if former in planned:
        return "planned", f"{former} was taken out of service"
    reported_problems = reports[former].problems if former in reports else ()
    absence_problems = [problem for problem in problems if problem.about == former and problem.code in AWAY]
    return next(((problem.code, problem.text) for problem in (*absence_problems, *reported_problems) if problem.code in OF_A_NODE), ("", ""))


def parsed(text: str) -> tuple[Failover, ...]:
    """Parse the text of the failover history file; empty text gives an empty history.

    Raises ValueError or TypeError if the text is invalid.
    """
    return tuple(Failover(**entry) for entry in json.loads(text.strip() or "[]"))


class Failovers:
    """The recent failovers that the node ``name`` knows of."""

    def __init__(self, name: str) -> None:
        """Load the history from disk, where it survives reboots."""
        self.name = name
        self._held = False
        self._holder = ""  # The other node that last reported holding the virtual IP.
        try:
            self.known = parsed(FILE.read_text(encoding="utf-8"))
        except (OSError, ValueError, TypeError):
            self.known = ()

    def see(
        self,
        reports: Mapping[str, Report],
        problems: Iterable[Problem],
        planned: Collection[str],
        *,
        holds: bool,
        now: float,
    ) -> tuple[Failover, ...]:
        """Merge the other members' histories, record a failover to this node, and return the result.

        ``reports`` are the other members' reports, and ``planned`` are the nodes that are out of service. ``holds`` is
        True if this node holds the virtual IP.
        """
        history = merged(self.known, *(report.failovers for report in reports.values()))
        former = history[-1].to if history else self._holder
        if holds and not self._held and former not in ("", self.name):
            history = merged(history, [Failover(round(now, 1), self.name, former)])
        if history and history[-1].to == self.name and not history[-1].code and now - history[-1].at < SETTLED:
            code, text = cause(history[-1].former, problems, reports, planned)
            history = (*history[:-1], replace(history[-1], code=code, text=text))
        self._held = holds
        self._holder = next((name for name, report in reports.items() if report.holds), self._holder)
        if history != self.known:
            self.known = history
            self._keep()
        return history

    def _keep(self) -> None:
        try:
            FILE.parent.mkdir(parents=True, exist_ok=True)
            files.replace(FILE, json.dumps([asdict(failover) for failover in self.known], indent=1))
        except OSError as error:  # The disk is full, which is reported elsewhere.
            print(f"cannot write {FILE}: {error}", flush=True)
