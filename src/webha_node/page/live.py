"""The live status page, which a node builds from webha-watch's checks and the other nodes' reports."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from webha_node.alerts.events import AWAY, OF_ALL, SITE, View, troubles
from webha_node.alerts.message import survives
from webha_node.page.state import Page, Trouble
from webha_node.watch.problems import Facts
from webha_node.watch.state import Failover, Problem

FILE = Path("/run/webha-watch/status.html")
LAYERS = ("vip", "apache", "galera", "gluster", "cluster", "hosts", "backup")  # Checked by webha-watch.
_SILENT = "node-silent"


def seen(
    view: View,
    facts: Facts,
    planned: Mapping[str, str],
    failovers: Iterable[Failover],
    *,
    cluster: str,
    encrypted: bool,
    now: float,
) -> Page:
    """Assemble the data for the status page from this node's checks and the other nodes' reports.

    ``planned`` maps each node that is out of service to a note that says since when and why.
    """
    values = facts.seen
    # Without Corosync, the other nodes' reports are out of date.
    current_reports = {name: report for name, report in view.reports.items() if values.quorum is not None or name == view.name}
    # The page shows every problem, including those for which no alert is sent.
    unfiltered_view = replace(
        view, reports={name: replace(report, work="") for name, report in current_reports.items()}, resting=frozenset()
    )
    work = [(name, note or "standby") for name, note in planned.items()]
    served = view.outside or (facts.served if values.quorum else None)
    unknown_by_layer = {"vip": served is None, "backup": values.restore_point_age is None}
    all_problems = sorted(troubles(unfiltered_view), key=lambda entry: entry.matter != SITE)
    # A dying node goes silent before it leaves the membership, and the other nodes' reports about that are one round
    # old.
    absent_nodes = {entry.problem.about for entry in all_problems if entry.problem.code in AWAY}
    all_problems = [entry for entry in all_problems if entry.problem.code != _SILENT or entry.problem.about not in absent_nodes]
    return Page(
        cluster=cluster,
        at=now,
        by=view.name,
        nodes=view.nodes,
        layers=LAYERS if facts.point_age else LAYERS[:-1],
        served=served,
        holder=view.holder or "",
        survives=survives(view),
        silent=frozenset(view.nodes) - frozenset(current_reports),
        unclear=frozenset(layer for layer, unknown in unknown_by_layer.items() if unknown),
        troubles=tuple(_trouble(entry.node, entry.problem) for entry in all_problems),
        failovers=tuple(failovers),
        backups=bool(facts.point_age),
        point=None if values.restore_point_age is None else now - values.restore_point_age,
        drill=None if values.drill_age is None else now - values.drill_age,
        encrypted=encrypted,
        certificate=values.certificate_expires,
        work=(*([("", view.work)] if view.work else []), *work),
        live=True,
    )


def _trouble(node: str, problem: Problem) -> Trouble:
    if problem.code in (*AWAY, _SILENT):
        return Trouble(**vars(problem), nodes=(problem.about,))
    return Trouble(**vars(problem), nodes=() if problem.code in (*OF_ALL, "site-down") else (node,))
