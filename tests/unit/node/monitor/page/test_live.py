"""The status page that a node builds from its own checks and its peers' reports."""

from dataclasses import replace

import pytest

from tests.unit.node.monitor.test_problems import HEALTHY_MEASUREMENTS, NOW, READY_REPORT
from webha_node.monitor.alerts.events import ClusterView, NodeReport
from webha_node.monitor.page import live
from webha_node.monitor.page.state import STATE_OK, STATE_PROBLEM, STATE_UNKNOWN, StatusPage
from webha_node.monitor.problems import MonitorSnapshot, find_problems
from webha_node.monitor.state import Problem
from webha_node.system.readiness import ReadinessReport

A, B, C = NODES = ("nodoha", "nodoha2", "nodoha3")
ACTIVE, PASSIVE = NodeReport((), True, True), NodeReport((), False, True)
DATABASE = Problem("database", "galera", "database: gone", "journalctl -u mariadb", "", NOW - 60)


def build_snapshot(**changes: object) -> MonitorSnapshot:
    defaults = {
        "seen": replace(HEALTHY_MEASUREMENTS, holds_vip=True),
        "served": True,
        "findings": READY_REPORT,
        "point_age": 48 * 3600.0,
    }
    return MonitorSnapshot(**{**defaults, **changes})  # type: ignore[arg-type] (fields of several types)


def build_page(snapshot: MonitorSnapshot, reports: dict[str, NodeReport], **view: object) -> StatusPage:
    own = replace(ACTIVE, problems=tuple(find_problems(snapshot, NOW)), holds=bool(snapshot.seen.holds_vip))
    cluster_view = ClusterView(A, NODES, {A: own, **reports}, **view)  # type: ignore[arg-type] (the same)
    return live.build_live_page(cluster_view, snapshot, {}, (), cluster="hacloud", encrypted=True, now=NOW)


def collect_states(page: StatusPage, node: str) -> set[str]:
    return {page.get_layer_state(layer, node) for layer in page.layers}


def test_status_page_shows_every_component_as_ok_on_a_healthy_cluster() -> None:
    page = build_page(build_snapshot(), {B: PASSIVE, C: PASSIVE})
    assert (page.served, page.holder, page.survives, page.troubles) == (True, A, True, ())
    assert collect_states(page, A) == collect_states(page, B) == collect_states(page, C) == {STATE_OK}
    assert page.point == NOW - 3600


def test_status_page_shows_an_offline_node_as_one_problem_and_its_services_as_unknown() -> None:
    page = build_page(build_snapshot(away=(C,)), {B: PASSIVE})
    assert [(problem.nodes, problem.code) for problem in page.troubles] == [((C,), "node-away")]
    assert page.get_layer_state("cluster", C) == STATE_PROBLEM
    assert collect_states(page, C) == {STATE_PROBLEM, STATE_UNKNOWN}
    assert page.survives is False


def test_status_page_shows_a_problem_only_for_the_node_whose_monitor_sends_no_status() -> None:
    page = build_page(build_snapshot(silent=(C,)), {B: PASSIVE})
    assert [(problem.nodes, problem.code) for problem in page.troubles] == [((C,), "node-silent")]
    assert collect_states(page, A) == collect_states(page, B) == {STATE_OK}


def test_status_page_lists_an_offline_node_as_offline_and_not_also_as_not_reporting() -> None:
    a_round_ago = NodeReport(tuple(find_problems(build_snapshot(silent=(C,)), NOW - 5)), False, True)
    page = build_page(build_snapshot(away=(C,)), {B: a_round_ago})
    assert [problem.code for problem in page.troubles] == ["node-away"]


@pytest.mark.parametrize("work", ["", "a run"])
def test_status_page_shows_peer_problems_even_while_their_alerts_are_silenced(work: str) -> None:
    page = build_page(
        build_snapshot(), {B: NodeReport((DATABASE,), False, False, work), C: PASSIVE}, resting=frozenset({B})
    )
    assert [(problem.nodes, problem.text, problem.help) for problem in page.troubles] == [
        ((B,), DATABASE.text, DATABASE.help)
    ]
    assert page.get_layer_state("galera", B) == STATE_PROBLEM


def test_status_page_without_quorum_shows_site_availability_as_unknown() -> None:
    alone = build_snapshot(
        seen=replace(HEALTHY_MEASUREMENTS, quorum=False, restore_point_age=None),
        away=(B, C),
        served=False,
        findings=ReadinessReport(0, {"volume": "not connected"}, {}),
    )
    page = build_page(alone, {})
    assert page.served is None
    assert page.troubles[0].code == "no-quorum"
    assert {page.get_layer_state(layer, A) for layer in ("vip", "backup")} == {STATE_UNKNOWN}
    assert build_page(alone, {}, outside=True).served is True  # the address answers, from elsewhere


def test_status_page_shows_other_nodes_as_unknown_without_corosync() -> None:
    page = build_page(
        build_snapshot(seen=replace(HEALTHY_MEASUREMENTS, quorum=None), served=None), {B: PASSIVE, C: PASSIVE}
    )
    assert page.silent == {B, C}
    assert page.served is None


def test_status_page_shows_an_outdated_backup_as_a_problem_of_the_cluster_and_not_of_one_node() -> None:
    page = build_page(build_snapshot(points={"last": {"when": NOW - 50 * 3600}}), {B: PASSIVE, C: PASSIVE})
    assert [(problem.nodes, problem.code) for problem in page.troubles] == [((), "backup-old")]
    assert {page.get_layer_state("backup", node) for node in NODES} == {STATE_PROBLEM}


def test_status_page_omits_the_backup_status_if_backups_are_disabled() -> None:
    page = build_page(build_snapshot(point_age=0.0), {B: PASSIVE, C: PASSIVE})
    assert "backup" not in page.layers
    assert not page.backups
