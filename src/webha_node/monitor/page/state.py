"""The data model of the status page, in which None always means unknown and never healthy."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from webha_node.monitor.state import Failover, Problem

STATE_OK, STATE_PROBLEM, STATE_UNKNOWN = "well", "problem", "unknown"


@dataclass(frozen=True)
class PageProblem(Problem):
    """A problem as the status page shows it.

    A problem that was found from the control machine has no code and no start time.
    """

    nodes: tuple[str, ...] = ()  # The affected nodes; empty means the whole cluster.
    unknown: bool = False  # The state could not be determined; nothing is known to be broken.


@dataclass(frozen=True)
class StatusPage:
    """The state of the cluster at one moment, with all times as Unix timestamps."""

    cluster: str
    at: float
    by: str  # The machine that ran the checks.
    nodes: tuple[str, ...]
    layers: tuple[str, ...]  # The layers that were checked.
    served: bool | None = None  # The site is being served.
    holder: str = ""  # The active node, which holds the virtual IP.
    survives: bool | None = None  # The site would survive the loss of another node.
    silent: frozenset[str] = frozenset()  # Nodes that did not answer.
    unclear: frozenset[str] = frozenset()  # Layers whose current state is unknown.
    troubles: tuple[PageProblem, ...] = ()
    failovers: tuple[Failover, ...] = ()
    backups: bool = True  # Restore points are enabled.
    point: float | None = None  # When the last restore point was created.
    drill: float | None = None  # When a restore drill last succeeded.
    encrypted: bool = True  # The site has a certificate.
    certificate: float | None = None  # When the certificate expires.
    work: tuple[tuple[str, str], ...] = ()  # Planned work: node (empty for the whole cluster) and description.
    details: Mapping[str, str] = field(default_factory=dict)  # Layer to a short summary of its state.
    traffic: tuple[Mapping[str, Any], ...] = ()  # Each site's report of the last day.
    live: bool = False  # A node rewrites the page continuously.

    def get_layer_state(self, layer: str, node: str) -> str:
        """Return the state of one layer on one node: OK, problem or unknown."""
        problems = [
            problem
            for problem in self.troubles
            if problem.layer == layer and (not problem.nodes or node in problem.nodes)
        ]
        if any(not problem.unknown for problem in problems):
            return STATE_PROBLEM
        return STATE_UNKNOWN if problems or node in self.silent or layer in self.unclear else STATE_OK
