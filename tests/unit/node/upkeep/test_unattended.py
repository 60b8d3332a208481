"""Unattended upgrades that keep being postponed are reported."""

import os

import pytest

from webha_node.monitor.problems import DAY_SECONDS, MonitorSnapshot, find_problems
from webha_node.monitor.state import Measurements
from webha_node.system.readiness import ReadinessReport
from webha_node.upkeep import postponed_upgrades, unattended


@pytest.fixture(autouse=True)
def record_file(tmp_path, monkeypatch):
    monkeypatch.setattr(postponed_upgrades, "RECORD_FILE", tmp_path / "webha/upgrades-wait")
    monkeypatch.setattr(unattended, "RETRY_INTERVAL_SECONDS", 0)


def test_unattended_upgrades_that_are_postponed_for_days_are_reported_as_a_problem(monkeypatch):
    reasons = iter(("nodoha2 is away", "a run holds the lock", ""))
    monkeypatch.setattr(unattended, "_try_run_in_turn", lambda _values, _work: next(reasons))
    monkeypatch.setattr(postponed_upgrades.time, "time", lambda: 1000.0)
    assert postponed_upgrades.read_postponement() is None
    assert unattended.run_in_turn(None, None, 0, lambda: False) == "nodoha2 is away"
    assert unattended.run_in_turn(None, None, 0, lambda: False) == "a run holds the lock"
    postponement = postponed_upgrades.read_postponement()
    assert postponement == (1000.0, "a run holds the lock")  # since the first day
    facts = MonitorSnapshot(Measurements(), findings=ReadinessReport(1000, {}, {}), upgrades=postponement)
    assert list(find_problems(facts, 1000.0 + 2 * DAY_SECONDS)) == []
    (problem,) = find_problems(facts, 1000.0 + 4 * DAY_SECONDS)
    assert problem.text == "Debian's own upgrades have waited for 4 days: a run holds the lock"
    assert unattended.run_in_turn(None, None, 0) == ""
    assert postponed_upgrades.read_postponement() is None


def test_record_of_a_postponed_upgrade_expires_if_no_further_attempt_is_made():
    postponed_upgrades.record_postponement("nodoha2 is away")
    assert postponed_upgrades.read_postponement()
    os.utime(postponed_upgrades.RECORD_FILE, (0, postponed_upgrades.RECORD_FILE.stat().st_mtime - 3 * DAY_SECONDS))
    assert postponed_upgrades.read_postponement() is None


@pytest.mark.parametrize("text", ["", "[]", '{"since": "x"}', "{"])
def test_malformed_record_of_a_postponed_upgrade_is_ignored(text):
    postponed_upgrades.RECORD_FILE.parent.mkdir()
    postponed_upgrades.RECORD_FILE.write_text(text)
    assert postponed_upgrades.read_postponement() is None
