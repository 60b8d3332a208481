"""A slow node is evicted only if the other copies are complete."""

import json
import subprocess
from dataclasses import replace

import pytest

from webha_node.upkeep import evict
from webha_node.upkeep.pacemaker import PacemakerStatus
from webha_node.upkeep.values import Values

NODES = {"web1": "10.0.0.1", "web2": "10.0.0.2", "web3": "10.0.0.3"}
VALUES = Values("web1", NODES, "10.0.0.250", "fs_ha", "/gluster", "/srv/site", "srv-site.mount", 8081, "example.org")
STATUS = PacemakerStatus(quorate=True, online=frozenset(NODES), standby=frozenset(), active={})
HEALTHY = {"status": STATUS, "galera": "Synced", "pending": {}, "connections": [], "is_unfilled": False}


@pytest.mark.parametrize(
    ("change", "obstacle"),
    [
        ({}, None),
        ({"pending": {"web3": 500}, "status": replace(STATUS, online=frozenset({"web1", "web2"}))}, None),
        ({"galera": "Donor/Desynced"}, None),
        ({"pending": {"web2": 3}}, "the brick of web2 lacks 3 files"),
        ({"is_unfilled": True}, "the brick of web1 is not filled yet"),
        ({"connections": ["the brick of web1 does not run"]}, "the brick of web1 does not run"),
        ({"galera": "Joined"}, "MariaDB on web1 is not Synced: Primary, Joined"),
        ({"status": replace(STATUS, online=frozenset({"web1", "web3"}))}, "web2 is not online"),
        ({"status": replace(STATUS, standby=frozenset({"web2"}))}, None),
        ({"status": replace(STATUS, standby=frozenset({"web1", "web2"}))}, "no other node may take the virtual IP"),
        ({"status": None}, "Pacemaker does not answer on web1"),
    ],
)
def test_evicting_a_slow_node_is_blocked_only_by_problems_on_the_remaining_nodes(
    monkeypatch, tmp_path, change, obstacle
):
    world = HEALTHY | change
    rows = f"wsrep_cluster_status\tPrimary\nwsrep_local_state_comment\t{world['galera']}\n"
    monkeypatch.setattr(evict.pacemaker, "query_status", lambda: world["status"])
    monkeypatch.setattr(evict.sql, "run_query", lambda *_: subprocess.CompletedProcess((), 0, rows))
    monkeypatch.setattr(evict.heal_report, "read_brick_nodes", lambda _dir: dict(enumerate(NODES)))
    monkeypatch.setattr(evict.heal_report, "count_pending_heals", lambda *_: world["pending"])
    monkeypatch.setattr(evict.health, "find_brick_connection_problems", lambda *_: (set(), world["connections"]))
    monkeypatch.setattr(evict.verification, "UNFILLED_MARKER_PATH", tmp_path / ("" if world["is_unfilled"] else "no"))
    assert json.loads(evict.report_obstacles(VALUES, "web3")) == ([obstacle] if obstacle else [])
