"""A slow node is evicted automatically only if all others agree, and nothing else explains its slowness."""

import subprocess
from dataclasses import replace

import pytest

from webha_node.gluster.verification import format_heal_report
from webha_node.upkeep import sideline

from .test_evict import STATUS, VALUES

NOW = 1000
USUAL = {
    "vote": "web3@990",
    "active": "web1",
    "galera": "Synced",
    "evicted": "",
    "work": "",
    "units": "",
    "heals": 20,
    "slow": "web3",
    "needed": [],
}


@pytest.mark.parametrize(
    "change",
    [
        {},
        {"vote": ""},
        {"vote": "web1@990"},
        {"vote": "web3@900"},
        {"active": "web3"},
        {"galera": "Donor/Desynced"},
        {"evicted": "web4"},
        {"work": "a run"},
        {"units": "webha-backup.service loaded activating start"},
        {"heals": 5000},
        {"slow": "web1", "vote": "web1@990", "active": "web2"},
        {"needed": ["the brick of web2 lacks 3 files"]},
    ],
    ids=str,
)
def test_slow_node_is_evicted_only_by_a_unanimous_vote_without_obstacles(monkeypatch, change):
    world, blocked = USUAL | change, []
    votes = {"web2": world["vote"]}
    status = replace(STATUS, active={sideline.VIP_RESOURCE: frozenset({world["active"]})})
    rows = f"status\tPrimary\nready\tON\nstate\t{world['galera']}\nwsrep_cluster_size\t3\n"
    monkeypatch.setattr(sideline.slow_node, "read_slow_node", lambda: world["slow"])
    monkeypatch.setattr(sideline.evict, "list_obstacles", lambda *_: list(world["needed"]))
    monkeypatch.setattr(sideline.health.sql, "run_query", lambda *_: subprocess.CompletedProcess((), 0, rows))
    monkeypatch.setattr(sideline.eviction, "read_evicted_node", lambda: world["evicted"])
    monkeypatch.setattr(sideline.eviction, "block_node", lambda name, _address: blocked.append(name))
    monkeypatch.setattr(sideline.lock, "describe_current_holder", lambda: world["work"])
    monkeypatch.setattr(sideline.pacemaker, "query_status", lambda: status)
    monkeypatch.setattr(sideline, "run", lambda *_: subprocess.CompletedProcess((), 0, world["units"]))
    monkeypatch.setattr(
        sideline.verification, "read_heal_report", lambda: format_heal_report(NOW, {"web3": world["heals"]})
    )
    monkeypatch.setattr(sideline.attributes, "set_private_attribute", lambda _name, vote: votes.update(web1=vote))
    monkeypatch.setattr(sideline.attributes, "query_all_nodes", lambda _name: votes)
    monkeypatch.setattr(sideline.time, "time", lambda: NOW)
    monkeypatch.setattr(sideline, "COUNT_SECONDS", 0)
    monkeypatch.setattr(sideline, "DELIVERY_SECONDS", 0)
    sideline.main(VALUES)
    assert blocked == ([] if change else ["web3"])
