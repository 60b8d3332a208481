"""The HTML status page shows the same findings as the text report, and adds none."""

from dataclasses import replace
from pathlib import Path

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.cluster.state import PageResponse as Answer
from webha.status.decisions import build_report
from webha.status.html_page import build_status_page
from webha.status.screen import require_writable_files
from webha.status.state import NodeStatus
from webha_node.monitor.page.markup import render_status_page
from webha_node.monitor.page.state import STATE_OK, STATE_PROBLEM, STATE_UNKNOWN, StatusPage
from webha_node.monitor.state import Failover

from .healthy_stack import BACKUPS, EXPECTED, NOW, PEER, A, B, C, build_healthy_nodes, build_nodes_with
from .test_status_report import build_unhealthy_nodes


def build_page(nodes):
    return build_status_page(build_report(nodes, EXPECTED), nodes, EXPECTED, NOW.timestamp())


def get_layer_states(page: StatusPage, node: str) -> set[str]:
    return {page.get_layer_state(layer, node) for layer in page.layers}


def test_html_status_page_shows_every_node_of_a_healthy_cluster_as_ok():
    page = build_page(build_healthy_nodes())
    assert (page.served, page.holder, page.troubles) == (True, A, ())
    assert {cell for node in EXPECTED.names for cell in get_layer_states(page, node)} == {STATE_OK}
    assert (page.point, page.drill) == (BACKUPS.last.when, BACKUPS.drill.at)
    assert page.certificate > NOW.timestamp()


@pytest.mark.parametrize(
    "nodes", [build_unhealthy_nodes(), build_nodes_with(health=None, failed=("a", "b")), dict.fromkeys(EXPECTED.names)]
)
def test_html_status_page_shows_every_problem_of_the_text_report(nodes):
    report, page = build_report(nodes, EXPECTED), build_page(nodes)
    problems = [(layer, problem) for layer, layer_report in report.layers.items() for problem in layer_report.findings]
    assert len(page.troubles) == len(problems)
    for (layer, problem), entry in zip(problems, page.troubles, strict=True):
        assert entry.layer == layer
        assert entry.nodes == problem.nodes
        assert entry.text in str(problem)
        assert entry.help == ("" if problem.unknown else problem.command)
        assert entry.text in render_status_page(page).replace("&#x27;", "'").replace("&quot;", '"').replace("&gt;", ">")


def test_html_status_page_separates_the_suggested_command_from_the_problem_text():
    (entry,) = build_page(
        build_nodes_with(B, galera=replace(build_healthy_nodes()[B].galera, keys="a", keys_taken="b"))
    ).troubles
    assert (entry.nodes, entry.help) == ((B,), "pyinfra inventory.py tasks/galera.py")
    assert entry.text.endswith("than those on disk")


def test_html_status_page_shows_an_unreachable_node_as_unknown():
    page = build_page(build_healthy_nodes() | {C: None})
    assert {page.get_layer_state(layer, C) for layer in page.layers if layer != "hosts"} == {STATE_UNKNOWN}
    assert get_layer_states(page, A) == get_layer_states(page, B) == {STATE_OK}
    assert f"pyinfra inventory.py tasks/replace.py --data node={C}" in [entry.help for entry in page.troubles]
    assert build_page(build_nodes_with(B, failed=("x.service",))).get_layer_state("hosts", B) == STATE_PROBLEM


def test_html_status_page_attributes_a_problem_to_every_node_that_it_names():
    page = build_page(build_nodes_with(B, machine=replace(build_healthy_nodes()[B].machine, clock_offset=9.0)))
    assert [page.get_layer_state("hosts", name) for name in (A, B, C)] == [STATE_PROBLEM] * 3
    assert {entry.nodes for entry in page.troubles} == {(A, B), (B, C)}


def test_html_status_page_shows_site_availability_as_unknown_if_no_node_could_check_it():
    down = Answer(503, "hacloud")
    assert build_page(build_nodes_with(page=down)).served is False
    assert build_page(build_nodes_with(B, page=down)).served is True
    assert build_page(build_nodes_with(page=down) | {C: None}).served is False
    assert build_page(build_nodes_with(page=None)).served is None
    assert build_page(dict.fromkeys(EXPECTED.names)).served is None


def test_html_status_page_lists_failovers_and_planned_maintenance_reported_by_the_nodes():
    failover = Failover(5.0, B, A, "node-away", f"{A} is not in the cluster")
    page = build_page(
        build_nodes_with(B, failovers=(failover,), cluster=replace(PEER, notes={C: "2026-12-20 09:10 new memory"}))
    )
    assert page.failovers == (failover,)
    assert page.work == ((C, "2026-12-20 09:10 new memory"),)


def test_status_output_path_that_is_a_folder_or_in_a_missing_folder_is_refused(tmp_path: Path):
    require_writable_files(None, str(tmp_path / "new.html"))
    for file, message in ((tmp_path, "is a folder"), (tmp_path / "none/x.html", "is not there")):
        with pytest.raises(PyinfraError, match=message):
            require_writable_files(None, str(file))
    assert list(tmp_path.iterdir()) == []


def test_status_page_marks_every_query_that_timed_out_as_unknown_rather_than_broken():
    problems = build_page(dict.fromkeys(EXPECTED.names, NodeStatus())).troubles
    assert sum(problem.unknown for problem in problems) > 10
    unmarked = {problem.text for problem in problems if "unknown" in problem.text and not problem.unknown}
    assert unmarked <= {"state unknown"}  # Galera shares that message with its refusals
