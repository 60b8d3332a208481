"""The HTML status page shows the same findings as the text report, and adds none."""

from dataclasses import replace
from pathlib import Path

import pytest
from pyinfra.api.exceptions import PyinfraError

from webha.cluster.state import PageResponse as Answer
from webha.status.decisions import build_report
from webha.status.html_page import build_status_page
from webha.status.screen import require_writable_files
from webha_node.monitor.page.markup import render_status_page
from webha_node.monitor.page.state import STATE_OK, STATE_PROBLEM, STATE_UNKNOWN, StatusPage
from webha_node.monitor.state import Failover

from .healthy_stack import EXPECTED, NOW, PEER, POINTS, A, B, C, whole, with_
from .test_status_report import in_trouble


def shown(nodes):
    return build_status_page(build_report(nodes, EXPECTED), nodes, EXPECTED, NOW.timestamp())


def cells(one: StatusPage, node: str) -> set[str]:
    return {one.get_layer_state(layer, node) for layer in one.layers}


def test_html_status_page_shows_every_node_of_a_healthy_cluster_as_ok():
    one = shown(whole())
    assert (one.served, one.holder, one.troubles) == (True, A, ())
    assert {cell for node in EXPECTED.names for cell in cells(one, node)} == {STATE_OK}
    assert (one.point, one.drill) == (POINTS.last.when, POINTS.drill.at)
    assert one.certificate > NOW.timestamp()


@pytest.mark.parametrize("nodes", [in_trouble(), with_(health=None, failed=("a", "b")), dict.fromkeys(EXPECTED.names)])
def test_html_status_page_shows_every_problem_of_the_text_report(nodes):
    judged, one = build_report(nodes, EXPECTED), shown(nodes)
    said = [(layer, problem) for layer, found in judged.layers.items() for problem in found.problems]
    assert len(one.troubles) == len(said)
    for (layer, problem), trouble in zip(said, one.troubles, strict=True):
        assert trouble.layer == layer
        assert all(name in problem for name in trouble.nodes)
        assert trouble.text in problem
        assert trouble.help.removeprefix("pyinfra inventory.py ") in problem
        assert trouble.text in render_status_page(one).replace("&#x27;", "'").replace("&quot;", '"').replace(
            "&gt;", ">"
        )


def test_html_status_page_separates_the_suggested_command_from_the_problem_text():
    (trouble,) = shown(with_(B, galera=replace(whole()[B].galera, keys="a", keys_taken="b"))).troubles
    assert (trouble.nodes, trouble.help) == ((B,), "pyinfra inventory.py tasks/galera.py")
    assert trouble.text.endswith("than those on disk")


def test_html_status_page_shows_an_unreachable_node_as_unknown():
    one = shown(whole() | {C: None})
    assert {one.get_layer_state(layer, C) for layer in one.layers if layer != "hosts"} == {STATE_UNKNOWN}
    assert cells(one, A) == cells(one, B) == {STATE_OK}
    assert f"pyinfra inventory.py tasks/replace.py --data node={C}" in [trouble.help for trouble in one.troubles]
    assert shown(with_(B, failed=("x.service",))).get_layer_state("hosts", B) == STATE_PROBLEM


def test_html_status_page_attributes_a_problem_to_every_node_that_it_names():
    one = shown(with_(B, machine=replace(whole()[B].machine, clock_offset=9.0)))
    assert [one.get_layer_state("hosts", name) for name in (A, B, C)] == [STATE_PROBLEM] * 3
    assert {trouble.nodes for trouble in one.troubles} == {(A, B), (B, C)}


def test_html_status_page_shows_site_availability_as_unknown_if_no_node_could_check_it():
    down = Answer(503, "hacloud")
    assert shown(with_(page=down)).served is False
    assert shown(with_(B, page=down)).served is True
    assert shown(with_(page=down) | {C: None}).served is False
    assert shown(with_(page=None)).served is None
    assert shown(dict.fromkeys(EXPECTED.names)).served is None


def test_html_status_page_lists_failovers_and_planned_maintenance_reported_by_the_nodes():
    told = Failover(5.0, B, A, "node-away", f"{A} is not in the cluster")
    one = shown(with_(B, failovers=(told,), cluster=replace(PEER, notes={C: "2026-12-20 09:10 new memory"})))
    assert one.failovers == (told,)
    assert one.work == ((C, "2026-12-20 09:10 new memory"),)


def test_status_output_path_that_is_a_folder_or_in_a_missing_folder_is_refused(tmp_path: Path):
    require_writable_files(None, str(tmp_path / "new.html"))
    for file, words in ((tmp_path, "is a folder"), (tmp_path / "none/x.html", "is not there")):
        with pytest.raises(PyinfraError, match=words):
            require_writable_files(None, str(file))
    assert list(tmp_path.iterdir()) == []
