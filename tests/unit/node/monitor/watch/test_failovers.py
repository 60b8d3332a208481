"""Who took the virtual IP from whom, as three nodes remember it together."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.state import Failover, Problem
from webha_node.monitor.watch import failovers
from webha_node.monitor.watch.failovers import FailoverHistory, merge_failovers

AWAY = Problem("node-away", "cluster", "a is not in the cluster", "ping a", "a")
DATABASE = Problem("database", "galera", "database: gone", "journalctl")
Start = Callable[[str], FailoverHistory]


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Start:
    """A node's watch, as after a boot: each node has a disk of its own."""

    def begin(name: str) -> FailoverHistory:
        monkeypatch.setattr(failovers, "HISTORY_PATH", tmp_path / name / "failovers")
        return FailoverHistory(name)

    return begin


def see(
    one: FailoverHistory,
    holds: bool,
    now: float,
    *,
    reports: dict[str, NodeReport] | None = None,
    problems: tuple[Problem, ...] = (),
    planned: tuple[str, ...] = (),
) -> list[tuple[str, str, str]]:
    found = one.update_history(reports or {}, problems, planned, holds=holds, now=now)
    return [(each.former, each.to, each.code) for each in found]


def test_the_first_holder_took_it_from_nobody(start: Start) -> None:
    assert see(start("a"), True, 1.0) == []


def test_the_new_holder_says_from_whom_and_why_as_soon_as_it_is_known(start: Start) -> None:
    b = start("b")
    assert see(b, False, 1.0, reports={"a": NodeReport(holds=True)}) == []
    assert see(b, True, 6.0) == [("a", "b", "")]
    assert see(b, True, 11.0, problems=(AWAY,)) == [("a", "b", "node-away")]
    assert see(b, True, 16.0) == [("a", "b", "node-away")]


def test_what_comes_a_minute_later_is_not_the_cause(start: Start) -> None:
    b = start("b")
    see(b, False, 1.0, reports={"a": NodeReport(holds=True)})
    see(b, True, 6.0)
    assert see(b, True, 70.0, problems=(AWAY,)) == [("a", "b", "")]


@pytest.mark.parametrize(
    ("reports", "planned", "code"),
    [({"a": NodeReport((DATABASE,))}, (), "database"), ({"a": NodeReport((DATABASE,))}, ("a",), "planned")],
)
def test_the_cause_is_what_the_former_holder_says_of_itself(
    start: Start, reports: dict[str, NodeReport], planned: tuple[str, ...], code: str
) -> None:
    b = start("b")
    see(b, False, 1.0, reports={"a": NodeReport(holds=True)})
    assert see(b, True, 6.0, reports=reports, planned=planned) == [("a", "b", code)]


def test_the_others_learn_it_and_keep_it_over_a_boot(start: Start) -> None:
    told = Failover(5.0, "b", "a", "node-away", "a is not in the cluster")
    c = start("c")
    assert see(c, False, 10.0, reports={"b": NodeReport(holds=True, failovers=(told,))}) == [("a", "b", "node-away")]
    assert FailoverHistory("c").entries == (told,)
    # It was off while the address went to c: whoever holds it after a boot knows from whom it came.
    assert see(FailoverHistory("c"), True, 99.0) == [("a", "b", "node-away"), ("b", "c", "")]


def test_an_address_that_stays_where_it_was_is_no_failover(start: Start) -> None:
    b = start("b")
    see(b, False, 1.0, reports={"a": NodeReport(holds=True)})
    see(b, True, 6.0)
    see(b, False, 11.0)  # no majority for a while
    assert len(see(b, True, 16.0)) == 1


def test_of_two_copies_the_one_that_knows_why_counts_and_few_are_kept() -> None:
    known, unknown = Failover(5.0, "b", "a", "node-away"), Failover(5.0, "b", "a")
    assert merge_failovers([known], [unknown]) == merge_failovers([unknown], [known]) == (known,)
    many = [Failover(float(at), "b", "a") for at in range(9)]
    assert merge_failovers(many[5:], many[:5]) == tuple(many[-failovers.MAX_FAILOVERS :])


@pytest.mark.parametrize("text", ["{", "5", '[{"x": 1}]', "[5]"])
def test_a_file_of_another_kind_is_passed_over(start: Start, text: str) -> None:
    start("a")
    failovers.HISTORY_PATH.parent.mkdir()
    failovers.HISTORY_PATH.write_text(text)
    one = FailoverHistory("a")
    assert one.entries == ()
    see(one, False, 1.0, reports={"b": NodeReport(failovers=(Failover(1.0, "b", "a"),))})
    assert len(json.loads(failovers.HISTORY_PATH.read_text())) == 1
