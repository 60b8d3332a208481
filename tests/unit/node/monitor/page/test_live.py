"""The page that a node writes, of what it sees and hears."""

from dataclasses import replace

import pytest

from tests.unit.node.monitor.test_problems import FINE, NOW
from tests.unit.node.monitor.test_problems import WELL as SEEN
from webha_node.monitor.alerts.events import ClusterView, NodeReport
from webha_node.monitor.page import live
from webha_node.monitor.page.state import STATE_OK, STATE_PROBLEM, STATE_UNKNOWN, StatusPage
from webha_node.monitor.problems import MonitorSnapshot, find_problems
from webha_node.monitor.state import Problem
from webha_node.system.readiness import ReadinessReport

A, B, C = NODES = ("nodoha", "nodoha2", "nodoha3")
HOLDS, SERVES = NodeReport((), True, True), NodeReport((), False, True)
DATABASE = Problem("database", "galera", "database: gone", "journalctl -u mariadb", "", NOW - 60)


def facts(**changes: object) -> MonitorSnapshot:
    given = {"seen": replace(SEEN, holds_vip=True), "served": True, "findings": FINE, "point_age": 48 * 3600.0}
    return MonitorSnapshot(**{**given, **changes})  # type: ignore[arg-type] (fields of several types)


def shown(facts: MonitorSnapshot, reports: dict[str, NodeReport], **view: object) -> StatusPage:
    own = replace(HOLDS, problems=tuple(find_problems(facts, NOW)), holds=bool(facts.seen.holds_vip))
    seen = ClusterView(A, NODES, {A: own, **reports}, **view)  # type: ignore[arg-type] (the same)
    return live.build_live_page(seen, facts, {}, (), cluster="hacloud", encrypted=True, now=NOW)


def cells(page: StatusPage, node: str) -> set[str]:
    return {page.get_layer_state(layer, node) for layer in page.layers}


def test_a_healthy_cluster_is_well_everywhere() -> None:
    page = shown(facts(), {B: SERVES, C: SERVES})
    assert (page.served, page.holder, page.survives, page.troubles) == (True, A, True, ())
    assert cells(page, A) == cells(page, B) == cells(page, C) == {STATE_OK}
    assert page.point == NOW - 3600


def test_a_node_that_is_away_is_a_problem_of_its_own_and_otherwise_unknown() -> None:
    page = shown(facts(away=(C,)), {B: SERVES})
    assert [(one.nodes, one.code) for one in page.troubles] == [((C,), "node-away")]
    assert page.get_layer_state("cluster", C) == STATE_PROBLEM
    assert cells(page, C) == {STATE_PROBLEM, STATE_UNKNOWN}
    assert page.survives is False


def test_a_node_that_says_nothing_is_the_only_one_with_a_problem() -> None:
    page = shown(facts(silent=(C,)), {B: SERVES})
    assert [(one.nodes, one.code) for one in page.troubles] == [((C,), "node-silent")]
    assert cells(page, A) == cells(page, B) == {STATE_OK}


def test_a_node_that_is_away_is_not_also_said_to_be_in_the_cluster() -> None:
    a_round_ago = NodeReport(tuple(find_problems(facts(silent=(C,)), NOW - 5)), False, True)
    page = shown(facts(away=(C,)), {B: a_round_ago})
    assert [one.code for one in page.troubles] == ["node-away"]


@pytest.mark.parametrize("work", ["", "a run"])
def test_what_another_node_tells_is_shown_also_where_nobody_is_called_for_it(work: str) -> None:
    page = shown(facts(), {B: NodeReport((DATABASE,), False, False, work), C: SERVES}, resting=frozenset({B}))
    assert [(one.nodes, one.text, one.help) for one in page.troubles] == [((B,), DATABASE.text, DATABASE.help)]
    assert page.get_layer_state("galera", B) == STATE_PROBLEM


def test_a_node_without_a_majority_claims_nothing_of_the_site() -> None:
    alone = facts(
        seen=replace(SEEN, quorum=False, restore_point_age=None),
        away=(B, C),
        served=False,
        findings=ReadinessReport(0, {"volume": "not connected"}, {}),
    )
    page = shown(alone, {})
    assert page.served is None
    assert page.troubles[0].code == "no-quorum"
    assert {page.get_layer_state(layer, A) for layer in ("vip", "backup")} == {STATE_UNKNOWN}
    assert shown(alone, {}, outside=True).served is True  # the address answers, from elsewhere


def test_without_corosync_the_others_are_unknown() -> None:
    page = shown(facts(seen=replace(SEEN, quorum=None), served=None), {B: SERVES, C: SERVES})
    assert page.silent == {B, C}
    assert page.served is None


def test_a_trouble_of_the_whole_cluster_is_no_nodes() -> None:
    page = shown(facts(seen=replace(SEEN, restore_point_age=50 * 3600.0)), {B: SERVES, C: SERVES})
    assert [(one.nodes, one.code) for one in page.troubles] == [((), "backup-old")]
    assert {page.get_layer_state("backup", node) for node in NODES} == {STATE_PROBLEM}


def test_where_no_restore_points_are_made_none_are_missed() -> None:
    page = shown(facts(point_age=0.0), {B: SERVES, C: SERVES})
    assert "backup" not in page.layers
    assert not page.backups
