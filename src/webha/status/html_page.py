"""Conversion of the status report into the data of the HTML status page (:mod:`webha_node.monitor.page`)."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from webha.cluster.state import PageResponse
from webha.ground.problem import STATUS_HINT
from webha.layers.table import LAYERS
from webha.status.state import ExpectedStack, NodeStatus, Report
from webha_node.monitor.page.state import PageProblem, StatusPage
from webha_node.monitor.watch.failovers import merge_failovers


def build_status_page(
    report: Report, nodes: Mapping[str, NodeStatus | None], expected: ExpectedStack, now: float
) -> StatusPage:
    """Return the data for the HTML status page.

    ``nodes`` holds the node statuses from which ``report`` was built.
    """
    statuses = {name: status for name, status in nodes.items() if status is not None}
    active_nodes = [name for name, status in statuses.items() if status.vip.held]
    pages = [status.vip.page for status in statuses.values() if status.vip.held or not expected.data.active_interface]
    points = next((status.points for status in statuses.values() if status.points is not None), None)
    expiry_times = [certificate.ends for status in statuses.values() for certificate in status.apache.certificate or ()]
    notes = {
        name: note for status in statuses.values() if status.cluster for name, note in status.cluster.notes.items()
    }
    return StatusPage(
        cluster=expected.data.cluster_name,
        at=now,
        by=str(STATUS_HINT),
        nodes=expected.names,
        layers=tuple(  # a disabled firewall is shown, because it leaves the nodes open
            name for name in report.layers if name == "firewall" or LAYERS[name].is_enabled(expected.data)
        ),
        served=_is_site_served(pages, expected.data.cluster_name),
        holder=" + ".join(active_nodes),
        silent=frozenset(expected.names) - frozenset(statuses),
        troubles=tuple(_list_page_problems(report)),
        failovers=merge_failovers(*(seen.recorded.failovers or () for seen in statuses.values())),
        backups=expected.data.repository is not None,
        point=points.last.when if points is not None and points.last is not None else None,
        drill=points.drill.at if points is not None and points.drill is not None and not points.drill.why else None,
        encrypted=expected.data.https != "off",
        certificate=min(expiry_times, default=None),
        work=(*notes.items(), *(("", lock.describe_holder(now)) for lock in report.lock.held)),
        details={name: layer.state for name, layer in report.layers.items()},
    )


def _is_site_served(pages: Collection[PageResponse | None], site: str) -> bool | None:
    """Return True if any node received a page of the site from the virtual IP.

    If none did, return False, or None if a node's result is unknown.
    """
    if any(response is not None and response.is_served_by(site) for response in pages):
        return True
    return None if None in pages or not pages else False


def _list_page_problems(report: Report) -> Iterator[PageProblem]:
    for layer_name, layer in report.layers.items():
        for problem in layer.findings:
            if problem.is_note:
                continue
            # The page shows the nodes, a symbol for an unknown state, and the command in places of their own.
            advice = "" if problem.is_advice_only_the_command else problem.advice
            text = str(replace(problem, reporters=(), unknown=False, advice=advice))
            code = "" if problem.unknown else problem.code
            command = "" if problem.command == STATUS_HINT.line else problem.command
            yield PageProblem(code, layer_name, text, command, nodes=problem.nodes, unknown=problem.unknown)
