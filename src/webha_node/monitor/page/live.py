"""The live status page, which a node builds from webha-watch's checks and the other nodes' reports."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from webha_node.monitor.alerts.events import (
    CLUSTER_WIDE_CODES,
    NODE_DOWN_CODES,
    SITE_TOPIC,
    ClusterView,
    collect_issues,
)
from webha_node.monitor.alerts.message import can_survive_node_loss
from webha_node.monitor.page.state import PageProblem, StatusPage
from webha_node.monitor.problems import MonitorSnapshot
from webha_node.monitor.state import Failover, Problem

STATUS_PAGE_PATH = Path("/run/webha-watch/status.html")
MONITORED_LAYERS = (
    "vip",
    "drupal",
    "apache",
    "galera",
    "gluster",
    "cluster",
    "hosts",
    "backup",
)  # Checked by webha-watch.
_NODE_SILENT_CODE = "node-silent"


def build_live_page(
    view: ClusterView,
    facts: MonitorSnapshot,
    planned: Mapping[str, str],
    failovers: Iterable[Failover],
    *,
    cluster: str,
    encrypted: bool,
    now: float,
) -> StatusPage:
    """Assemble the data for the status page from this node's checks and the other nodes' reports.

    ``planned`` maps each node that is out of service to a note that says since when and why.
    """
    values = facts.seen
    # Without Corosync, the other nodes' reports are out of date.
    current_reports = {
        name: report for name, report in view.reports.items() if values.quorum is not None or name == view.name
    }
    # The page shows every problem, including those for which no alert is sent.
    unfiltered_view = replace(
        view, reports={name: replace(report, work="") for name, report in current_reports.items()}, resting=frozenset()
    )
    work = [(name, note or "standby") for name, note in planned.items()]
    served = view.outside or (facts.served if values.quorum else None)
    unknown_by_layer = {"vip": served is None, "backup": values.restore_point_age is None}
    all_problems = sorted(collect_issues(unfiltered_view), key=lambda entry: entry.matter != SITE_TOPIC)
    # A dying node goes silent before it leaves the membership, and the other nodes' reports about that are one round
    # old.
    absent_nodes = {entry.problem.about for entry in all_problems if entry.problem.code in NODE_DOWN_CODES}
    all_problems = [
        entry
        for entry in all_problems
        if entry.problem.code != _NODE_SILENT_CODE or entry.problem.about not in absent_nodes
    ]
    return StatusPage(
        cluster=cluster,
        at=now,
        by=view.name,
        nodes=view.nodes,
        layers=MONITORED_LAYERS if facts.point_age else MONITORED_LAYERS[:-1],
        served=served,
        holder=view.active_node or "",
        survives=can_survive_node_loss(view),
        silent=frozenset(view.nodes) - frozenset(current_reports),
        unclear=frozenset(layer for layer, unknown in unknown_by_layer.items() if unknown),
        troubles=tuple(_to_page_problem(entry.node, entry.problem) for entry in all_problems),
        failovers=tuple(failovers),
        backups=bool(facts.point_age),
        point=None if values.restore_point_age is None else now - values.restore_point_age,
        drill=None if values.drill_age is None else now - values.drill_age,
        encrypted=encrypted,
        certificate=values.certificate_expires,
        work=(*([("", view.work)] if view.work else []), *work),
        live=True,
    )


def _to_page_problem(node: str, problem: Problem) -> PageProblem:
    if problem.code in (*NODE_DOWN_CODES, _NODE_SILENT_CODE):
        return PageProblem(**vars(problem), nodes=(problem.about,))
    return PageProblem(**vars(problem), nodes=() if problem.code in (*CLUSTER_WIDE_CODES, "site-down") else (node,))
