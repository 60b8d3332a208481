"""The page that a node writes, of what it sees and hears."""

from dataclasses import replace

import pytest

from webha_node.alerts.events import Report, View
from webha_node.page import live
from webha_node.page.state import PROBLEM, UNKNOWN, WELL, Page
from webha_node.readiness import Findings
from webha_node.watch.problems import Facts, found
from webha_node.watch.state import Problem

from ..watch.test_problems import FINE, NOW
from ..watch.test_problems import WELL as SEEN

A, B, C = NODES = ("nodoha", "nodoha2", "nodoha3")
HOLDS, SERVES = Report((), True, True), Report((), False, True)
DATABASE = Problem("database", "galera", "database: gone", "journalctl -u mariadb", "", NOW - 60)


def facts(**changes: object) -> Facts:
    given = {"seen": replace(SEEN, holds_vip=True), "served": True, "findings": FINE, "point_age": 48 * 3600.0}
    return Facts(**{**given, **changes})  # type: ignore[arg-type] (fields of several types)


def shown(facts: Facts, reports: dict[str, Report], **view: object) -> Page:
    own = replace(HOLDS, problems=tuple(found(facts, NOW)), holds=bool(facts.seen.holds_vip))
    seen = View(A, NODES, {A: own, **reports}, **view)  # type: ignore[arg-type] (the same)
    return live.seen(seen, facts, {}, (), cluster="hacloud", encrypted=True, now=NOW)


def cells(page: Page, node: str) -> set[str]:
    return {page.cell(layer, node) for layer in page.layers}


def test_a_healthy_cluster_is_well_everywhere() -> None:
    page = shown(facts(), {B: SERVES, C: SERVES})
    assert (page.served, page.holder, page.survives, page.troubles) == (True, A, True, ())
    assert cells(page, A) == cells(page, B) == cells(page, C) == {WELL}
    assert page.point == NOW - 3600


def test_a_node_that_is_away_is_a_problem_of_its_own_and_otherwise_unknown() -> None:
    page = shown(facts(away=(C,)), {B: SERVES})
    assert [(one.nodes, one.code) for one in page.troubles] == [((C,), "node-away")]
    assert page.cell("cluster", C) == PROBLEM
    assert cells(page, C) == {PROBLEM, UNKNOWN}
    assert page.survives is False


def test_a_node_that_says_nothing_is_the_only_one_with_a_problem() -> None:
    page = shown(facts(silent=(C,)), {B: SERVES})
    assert [(one.nodes, one.code) for one in page.troubles] == [((C,), "node-silent")]
    assert cells(page, A) == cells(page, B) == {WELL}


def test_a_node_that_is_away_is_not_also_said_to_be_in_the_cluster() -> None:
    a_round_ago = Report(tuple(found(facts(silent=(C,)), NOW - 5)), False, True)
    page = shown(facts(away=(C,)), {B: a_round_ago})
    assert [one.code for one in page.troubles] == ["node-away"]


@pytest.mark.parametrize("work", ["", "a run"])
def test_what_another_node_tells_is_shown_also_where_nobody_is_called_for_it(work: str) -> None:
    page = shown(facts(), {B: Report((DATABASE,), False, False, work), C: SERVES}, resting=frozenset({B}))
    assert [(one.nodes, one.text, one.help) for one in page.troubles] == [((B,), DATABASE.text, DATABASE.help)]
    assert page.cell("galera", B) == PROBLEM


def test_a_node_without_a_majority_claims_nothing_of_the_site() -> None:
    alone = facts(
        seen=replace(SEEN, quorum=False, restore_point_age=None),
        away=(B, C),
        served=False,
        findings=Findings(0, {"volume": "not connected"}, {}),
    )
    page = shown(alone, {})
    assert page.served is None
    assert page.troubles[0].code == "no-quorum"
    assert {page.cell(layer, A) for layer in ("vip", "backup")} == {UNKNOWN}
    assert shown(alone, {}, outside=True).served is True  # the address answers, from elsewhere


def test_without_corosync_the_others_are_unknown() -> None:
    page = shown(facts(seen=replace(SEEN, quorum=None), served=None), {B: SERVES, C: SERVES})
    assert page.silent == {B, C}
    assert page.served is None


def test_a_trouble_of_the_whole_cluster_is_no_nodes() -> None:
    page = shown(facts(seen=replace(SEEN, restore_point_age=50 * 3600.0)), {B: SERVES, C: SERVES})
    assert [(one.nodes, one.code) for one in page.troubles] == [((), "backup-old")]
    assert {page.cell("backup", node) for node in NODES} == {PROBLEM}


def test_where_no_restore_points_are_made_none_are_missed() -> None:
    page = shown(facts(point_age=0.0), {B: SERVES, C: SERVES})
    assert "backup" not in page.layers
    assert not page.backups
