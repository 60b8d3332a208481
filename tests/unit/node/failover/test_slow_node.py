"""A node is named as slow only if it alone answers slowly, and keeps doing so."""

import os
import socket
import time
from threading import Timer

import pytest

from webha_node.failover import slow_node
from webha_node.monitor.problems import MonitorSnapshot, find_problems
from webha_node.monitor.state import Measurements


def test_slow_node_probe_times_the_daemons_response_and_not_the_tcp_handshake():
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        started_at = time.monotonic()

        def close_connection():
            server.accept()[0].close()

        Timer(0.3, close_connection).start()
        head_start = time.monotonic() - started_at
        assert slow_node.measure_response("127.0.0.1", port) > 0.25 - head_start
    assert slow_node.measure_response("127.0.0.1", port) is None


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
    ],
    ids=["one slow", "one slow and one dead", "merely busy", "two slow", "all slow", "one dead", "nothing to compare"],
)
def test_node_is_a_latency_outlier_only_if_it_alone_is_slow(seconds, outlier):
    assert slow_node.find_outlier(dict(zip(("web1", "web2", "web3"), seconds, strict=True))) == outlier


def test_node_is_flagged_as_slow_only_after_sustained_latency_and_stays_flagged_during_a_brief_recovery():
    tracker, named = slow_node.SlowNodeTracker(), []
    for outlier in [*["web2", "web3", None] * 10, *[None] * 15, *["web3"] * 10, *[None] * 11]:
        tracker.record_round(outlier)
        named.append(tracker.named)
    assert named == [*[None] * 54, *["web3"] * 11, None]


def test_stale_slow_node_report_is_ignored(tmp_path, monkeypatch):
    monkeypatch.setattr(slow_node, "REPORT_PATH", tmp_path / "slow-node")
    slow_node.REPORT_PATH.write_text("web3\n")
    assert slow_node.read_slow_node() == "web3"
    os.utime(slow_node.REPORT_PATH, (0, time.time() - 120))
    assert slow_node.read_slow_node() == ""


@pytest.mark.parametrize(
    ("state", "code", "task"),
    [
        ({"slow_node": "web3"}, "node-slow", "evict"),
        ({"slow_node": "web3", "evicted_node": "web3", "away": ("web3",)}, "node-away", "back"),
    ],
)
def test_slow_node_alert_names_the_node_and_the_task_to_run(state, code, task):
    (problem,) = (problem for problem in find_problems(MonitorSnapshot(Measurements(), **state), 0) if problem.about)
    assert (problem.code, problem.about) == (code, "web3")
    assert problem.help.endswith(f"tasks/{task}.py --data node=web3")
