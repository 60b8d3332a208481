"""The history of VIP failovers, which the nodes keep together."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.alerts.silence import RunningCommand
from webha_node.monitor.state import Failover, Problem
from webha_node.monitor.watch import failovers
from webha_node.monitor.watch.failovers import FailoverHistory, merge_failovers

AWAY = Problem("node-away", "cluster", "a is not in the cluster", "ping a", "a")
DATABASE = Problem("database", "galera", "database: gone", "journalctl")
DEPLOY = RunningCommand("webha deploy", since=2.0)
HistoryFactory = Callable[[str], FailoverHistory]


@pytest.fixture
def create_history(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> HistoryFactory:
    """Return a function that creates a node's history as after a boot. Each node has its own file."""

    def create(name: str) -> FailoverHistory:
        monkeypatch.setattr(failovers, "HISTORY_PATH", tmp_path / name / "failovers")
        return FailoverHistory(name)

    return create


def update_history(
    history: FailoverHistory,
    holds: bool,
    now: float,
    *,
    reports: dict[str, NodeReport] | None = None,
    problems: tuple[Problem, ...] = (),
    planned: tuple[str, ...] = (),
    command: RunningCommand | None = None,
) -> list[tuple[str, str, str]]:
    entries = history.update_history(reports or {}, problems, planned, holds=holds, now=now, command=command)
    return [(entry.former, entry.to, entry.code) for entry in entries]


def test_first_node_to_hold_the_vip_records_no_failover(create_history: HistoryFactory) -> None:
    assert update_history(create_history("a"), True, 1.0) == []


def test_new_active_node_records_the_failover_and_adds_the_cause_once_known(create_history: HistoryFactory) -> None:
    history_b = create_history("b")
    assert update_history(history_b, False, 1.0, reports={"a": NodeReport(holds=True)}) == []
    assert update_history(history_b, True, 6.0) == [("a", "b", "")]
    assert update_history(history_b, True, 11.0, problems=(AWAY,)) == [("a", "b", "node-away")]
    assert update_history(history_b, True, 16.0) == [("a", "b", "node-away")]


def test_problem_that_appears_a_minute_after_a_failover_is_not_recorded_as_its_cause(
    create_history: HistoryFactory,
) -> None:
    history_b = create_history("b")
    update_history(history_b, False, 1.0, reports={"a": NodeReport(holds=True)})
    update_history(history_b, True, 6.0)
    assert update_history(history_b, True, 70.0, problems=(AWAY,)) == [("a", "b", "")]


@pytest.mark.parametrize(
    ("reports", "planned", "code"),
    [({"a": NodeReport((DATABASE,))}, (), "database"), ({"a": NodeReport((DATABASE,))}, ("a",), "planned")],
)
def test_failover_cause_is_the_previous_active_nodes_problem_or_planned_work(
    create_history: HistoryFactory, reports: dict[str, NodeReport], planned: tuple[str, ...], code: str
) -> None:
    history_b = create_history("b")
    update_history(history_b, False, 1.0, reports={"a": NodeReport(holds=True)})
    assert update_history(history_b, True, 6.0, reports=reports, planned=planned) == [("a", "b", code)]


@pytest.mark.parametrize(
    ("command", "problems", "code"),
    [(DEPLOY, (), "planned"), (DEPLOY, (AWAY,), "node-away"), (DEPLOY._replace(since=8.0), (), "database")],
    ids=["a restart", "the node has left", "the command began after the move"],
)
def test_move_during_a_command_is_planned_work_unless_the_node_has_left(
    create_history: HistoryFactory, command: RunningCommand, problems: tuple[Problem, ...], code: str
) -> None:
    history_b, active = create_history("b"), {"a": NodeReport(holds=True)}
    update_history(history_b, False, 1.0, reports=active)
    assert update_history(history_b, True, 6.0, reports=active, command=command) == [("a", "b", "")]
    reports = {"a": NodeReport((DATABASE,))}
    assert update_history(history_b, True, 11.0, reports=reports, problems=problems, command=command) == [
        ("a", "b", code)
    ]


def test_failover_gets_its_cause_even_if_the_vip_has_moved_on(create_history: HistoryFactory) -> None:
    history_b = create_history("b")
    update_history(history_b, False, 1.0, reports={"a": NodeReport(holds=True)})
    update_history(history_b, True, 6.0, command=DEPLOY)
    reports = {"a": NodeReport(), "c": NodeReport(holds=True, failovers=(Failover(9.0, "c", "b"),))}
    assert update_history(history_b, False, 11.0, reports=reports, command=DEPLOY) == [
        ("a", "b", "planned"),
        ("b", "c", ""),
    ]


def test_failover_history_spreads_to_other_nodes_and_survives_a_reboot(create_history: HistoryFactory) -> None:
    failover = Failover(5.0, "b", "a", "node-away", "a is not in the cluster")
    history_c = create_history("c")
    assert update_history(history_c, False, 10.0, reports={"b": NodeReport(holds=True, failovers=(failover,))}) == [
        ("a", "b", "node-away")
    ]
    assert FailoverHistory("c").entries == (failover,)
    # c has just booted with the VIP, and its saved history names the previous active node.
    assert update_history(FailoverHistory("c"), True, 99.0) == [("a", "b", "node-away"), ("b", "c", "")]


def test_vip_returning_to_the_same_node_is_not_a_failover(create_history: HistoryFactory) -> None:
    history_b = create_history("b")
    update_history(history_b, False, 1.0, reports={"a": NodeReport(holds=True)})
    update_history(history_b, True, 6.0)
    update_history(history_b, False, 11.0)  # no majority for a while
    assert len(update_history(history_b, True, 16.0)) == 1


def test_merged_failover_history_prefers_entries_with_a_cause_and_keeps_only_the_newest() -> None:
    known, unknown = Failover(5.0, "b", "a", "node-away"), Failover(5.0, "b", "a")
    assert merge_failovers([known], [unknown]) == merge_failovers([unknown], [known]) == (known,)
    many = [Failover(float(at), "b", "a") for at in range(9)]
    assert merge_failovers(many[5:], many[:5]) == tuple(many[-failovers.MAX_FAILOVERS :])


@pytest.mark.parametrize("text", ["{", "5", '[{"x": 1}]', "[5]"])
def test_invalid_failover_history_file_is_ignored_and_overwritten(create_history: HistoryFactory, text: str) -> None:
    create_history("a")
    failovers.HISTORY_PATH.parent.mkdir()
    failovers.HISTORY_PATH.write_text(text)
    history = FailoverHistory("a")
    assert history.entries == ()
    update_history(history, False, 1.0, reports={"b": NodeReport(failovers=(Failover(1.0, "b", "a"),))})
    assert len(json.loads(failovers.HISTORY_PATH.read_text())) == 1
