"""A node is named as slow only if it alone answers slowly, and keeps doing so."""

import os
import time

import pytest

from webha_node.failover import eviction, slow_node
from webha_node.failover.eviction import FaultyNode
from webha_node.monitor.problems import MonitorSnapshot, find_problems
from webha_node.monitor.state import Measurements


def format_latency(kind: str, count: int, seconds: float) -> str:
    """Return a line of a client's profile, as Gluster 11 writes it."""
    return f"fs_ha-client-0.latency.{kind} = AVG:1.000000 CNT:{count} TOTAL:{seconds * 1e9:.0f} MIN:1 MAX:1\n"


def test_slow_disk_shows_among_many_fast_requests_and_waiting_for_a_lock_does_not():
    fast = format_latency("LOOKUP", 1000, 1) + format_latency("FINODELK", 1, 30)
    assert slow_node.compute_response_time([fast]) == pytest.approx(0.001)
    assert slow_node.compute_response_time([fast + format_latency("FSYNC", 1, 3), format_latency("FSYNC", 1, 1)]) == 2
    assert slow_node.compute_response_time(["[fs_ha-client-0.latency]"]) is None


@pytest.mark.parametrize(
    ("seconds", "outlier"),
    [
        ((0.001, 0.002, 0.3), "web3"),
        ((0.001, None, 0.3), "web3"),
        ((0.001, 0.001, 0.02), None),
        ((0.001, 0.2, 0.3), None),
        ((0.2, 0.3, 0.4), None),
        ((0.001, 0.002, None), None),
        ((0.3, None, None), None),
        ((0.001, 0.4, 9), None),
    ],
    ids=[
        "one slow",
        "one slow and one dead",
        "merely busy",
        "two slow",
        "all slow",
        "one dead",
        "nothing to compare",
        "one slow and one slower",
    ],
)
def test_node_is_a_latency_outlier_only_if_it_alone_is_slow(seconds, outlier):
    assert slow_node.find_outlier(dict(zip(("web1", "web2", "web3"), seconds, strict=True))) == outlier


def test_outlier_keeps_its_start_time_during_a_brief_recovery_but_not_when_another_node_takes_its_place():
    tracker, found = slow_node.SlowNodeTracker(), []
    for number, outlier in enumerate(["web2", "web3", None, "web3", None, None, None, None]):
        tracker.record_round(outlier, number * 2.0)
        found.append(tracker.outliers)
    assert found == [{"web2": 0}, *[{"web3": 2}] * 6, {}]


def test_stale_slow_node_report_is_ignored(tmp_path, monkeypatch):
    monkeypatch.setattr(eviction, "SUSPECT_PATH", tmp_path / "slow-node")
    FaultyNode("web3", "its disk hangs").write(eviction.SUSPECT_PATH)
    assert eviction.read_suspect() == ("web3", "its disk hangs", "")
    os.utime(eviction.SUSPECT_PATH, (0, time.time() - 120))
    assert eviction.read_suspect().name == ""


@pytest.mark.parametrize(
    ("state", "code", "task"),
    [
        ({"slow_node": FaultyNode("web3")}, "node-slow", "evict"),
        ({"slow_node": FaultyNode("web3"), "evicted_node": FaultyNode("web3"), "away": ("web3",)}, "node-away", "back"),
    ],
)
def test_slow_node_alert_names_the_node_and_the_task_to_run(state, code, task):
    (problem,) = (problem for problem in find_problems(MonitorSnapshot(Measurements(), **state), 0) if problem.about)
    assert (problem.code, problem.about) == (code, "web3")
    assert problem.help.endswith(f"tasks/{task}.py --data node=web3")
