"""One file after the other: what a look makes of what it sees."""

import json
import os
from dataclasses import replace

import pytest

from tests.unit.stubs import fake_program
from webha_node.monitor import state
from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.alerts.peers import encode_report
from webha_node.monitor.page import live
from webha_node.monitor.watch import failovers, program
from webha_node.monitor.watch.program import NodeMonitor, Values
from webha_node.system import maintenance, readiness
from webha_node.system.readiness import ReadinessReport
from webha_node.system.votequorum import NODE_STATE_MEMBER, MembershipView

NODES = {"nodoha": "10.0.0.133", "nodoha2": "10.0.0.134", "nodoha3": "10.0.0.135"}
VALUES = Values(
    "nodoha", NODES, "10.0.0.250", "/var/www/html/drupal", "/gluster", "fs_ha", "www.example.org", 1, 48, "hacloud", 0
)


@pytest.fixture
def watch(tmp_path, monkeypatch):
    monkeypatch.setattr(readiness, "REPORT_PATH", tmp_path / "ready.json")
    monkeypatch.setattr(state, "STATE_PATH", tmp_path / "state.json")
    monkeypatch.setattr(failovers, "HISTORY_PATH", tmp_path / "failovers")
    monkeypatch.setattr(live, "STATUS_PAGE_PATH", tmp_path / "status.html")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    fake_program(tmp_path, "attrd_updater", f"cat {tmp_path}/said 2>/dev/null")
    monkeypatch.setattr(program, "Votequorum", lambda _names: type("Silent", (), {"membership": None}))
    return NodeMonitor(VALUES)


def see(watch, **what):
    for name, value in what.items():
        look = getattr(watch, name)
        look.probe = lambda value=value: value
        look.run_once()


def test_before_anything_was_seen_nothing_is_claimed(watch):
    facts = watch.collect_snapshot(1000.0)
    assert (facts.seen.ready, facts.seen.quorum, facts.seen.galera_size, facts.seen.files_to_heal) == (None,) * 4
    assert [one.code for one in watch.update_problems(facts, 1000.0)] == ["readiness"]


def test_what_the_looks_found_is_put_together(watch):
    readiness.write_report(
        ReadinessReport(1000, {}, {"wsrep_cluster_size": "3", "wsrep_local_state_comment": "Synced"})
    )
    see(
        watch,
        members=MembershipView(True, "nodoha", {"nodoha3": NODE_STATE_MEMBER}),
        bricks=(2, 3),
        heal=4,
        disks={"/": 0.63},
        restore_points={"last": {"when": 400.0}, "drill": {"at": 100.0, "why": ""}},
        certificate_expiry=5000.0,
    )
    found = json.loads(state.serialize_state("nodoha", 1000.0, [], watch.collect_snapshot(1000.0).seen))["values"]
    assert found["nodes_online"] == 2
    assert found["ready"] is found["quorum"] is True
    assert (found["galera_state"], found["galera_size"], found["bricks_up"], found["files_to_heal"]) == (
        "Synced",
        3,
        2,
        4,
    )
    assert (found["restore_point_age"], found["drill_age"], found["certificate_expires"]) == (600.0, 900.0, 5000.0)


@pytest.mark.parametrize(
    ("others", "own", "served"),
    [
        ({"nodoha2": (True, True), "nodoha3": (False, True)}, ReadinessReport(0, {"database": "gone"}, {}), True),
        ({"nodoha2": (True, False), "nodoha3": (False, True)}, ReadinessReport(1000, {}, {}), False),
        ({"nodoha2": (False, True), "nodoha3": (False, True)}, ReadinessReport(1000, {}, {}), False),
        ({"nodoha2": (True, None), "nodoha3": (False, True)}, ReadinessReport(1000, {}, {}), None),
        ({"nodoha2": (False, True)}, ReadinessReport(1000, {}, {}), None),  # nodoha3 says nothing, and may serve
    ],
)
def test_the_site_is_served_where_the_addresss_holder_serves(watch, monkeypatch, others, own, served):
    monkeypatch.setattr(program.vip, "is_vip_local", lambda _vip: False)
    reports = {name: NodeReport(holds=holds, ready=ready) for name, (holds, ready) in others.items()}
    monkeypatch.setattr(watch.notifier, "collect_reports", lambda _members: reports)
    readiness.write_report(own)
    see(watch, members=MembershipView(True, "nodoha", dict.fromkeys(NODES, NODE_STATE_MEMBER)))
    assert watch.collect_snapshot(1000.0).served is served


def test_a_drill_that_failed_is_no_proof(watch):
    see(watch, restore_points={"drill": {"at": 100.0, "why": "5 files differ"}})
    assert watch.collect_snapshot(1000.0).seen.drill_age is None


def test_a_problem_keeps_its_beginning_and_its_words(watch):
    readiness.write_report(ReadinessReport(1000, {}, {}))
    see(watch, heal=4)
    (first,) = watch.update_problems(watch.collect_snapshot(1000.0), 1000.0)
    see(watch, heal=9)
    assert watch.update_problems(watch.collect_snapshot(1060.0), 1060.0) == [first]
    assert first.since == 1000.0
    see(watch, heal=0)
    assert watch.update_problems(watch.collect_snapshot(1120.0), 1120.0) == []
    see(watch, heal=9)
    assert watch.update_problems(watch.collect_snapshot(1180.0), 1180.0)[0].since == 1180.0


@pytest.mark.parametrize(
    ("look", "bad", "good", "code"),
    [
        ("disks", {"/": 0.01}, {"/": 0.5}, "disk-full"),
        ("units", ("x.service",), (), "unit-failed"),
        ("heal", 4, 0, "gluster-heal"),
        ("bricks", (2, 3), (3, 3), "brick-away"),
        ("certificate_expiry", 2000.0, 9e9, "certificate"),
        ("restore_points", {"failed": {"why": "no room"}}, {"last": {"when": 1000.0}}, "backup-failed"),
    ],
)
def test_what_cannot_be_seen_any_more_is_not_over(watch, look, bad, good, code):
    readiness.write_report(ReadinessReport(1000, {}, {}))
    for seen, codes in ((bad, [code]), (None, [code]), (good, [])):
        see(watch, **{look: seen})
        assert [one.code for one in watch.update_problems(watch.collect_snapshot(1000.0), 1000.0)] == codes


def test_a_certificate_that_is_not_wanted_any_more_is_no_problem(watch):
    readiness.write_report(ReadinessReport(1000, {}, {}))
    see(watch, certificate_expiry=2000.0)
    assert watch.update_problems(watch.collect_snapshot(1000.0), 1000.0)
    watch.values = replace(VALUES, https=0)
    see(watch, certificate_expiry=None)
    assert watch.update_problems(watch.collect_snapshot(1000.0), 1000.0) == []


def test_the_part_of_time_that_writes_stood_still_is_that_since_the_last_look(watch, monkeypatch):
    clock = iter((10.0, 20.0, 30.0, 40.0))
    monkeypatch.setattr(program.time, "monotonic", lambda: next(clock))
    assert watch._measure_flow_control_pause("5000000000") is None
    assert watch._measure_flow_control_pause("7500000000") == 0.25
    assert watch._measure_flow_control_pause("0") is None  # MariaDB was restarted
    assert watch._measure_flow_control_pause("") is None
    assert watch._measure_flow_control_pause("10") is None


def look(watch, now):
    facts = watch.collect_snapshot(now)
    watch.report_status(facts, watch.update_problems(facts, now), now)


@pytest.mark.parametrize("wanted", [0, 1])
def test_a_node_that_takes_the_address_over_says_so_on_its_page_where_one_is_wanted(
    watch, tmp_path, monkeypatch, wanted
):
    watch.values = replace(VALUES, page=wanted)
    readiness.write_report(ReadinessReport(1000, {}, {}))
    monkeypatch.setattr(program.vip, "is_vip_local", lambda _vip: False)
    see(watch, members=MembershipView(True, "nodoha", dict.fromkeys(NODES, NODE_STATE_MEMBER)))
    (tmp_path / "said").write_text(
        "".join(
            f'name="webha-watch" host="{name}" '
            f'value="{encode_report(NodeReport(holds=name == "nodoha2", ready=True))}"\n'
            for name in ("nodoha2", "nodoha3")
        )
    )
    look(watch, 1000.0)
    monkeypatch.setattr(program.vip, "is_vip_local", lambda _vip: True)
    see(watch, members=MembershipView(True, "nodoha", {"nodoha3": NODE_STATE_MEMBER}))
    look(watch, 1005.0)
    assert [(one.former, one.to, one.code) for one in watch.failovers.entries] == [("nodoha2", "nodoha", "node-away")]
    assert live.STATUS_PAGE_PATH.exists() == bool(wanted)
    if wanted:
        assert "The site is served by nodoha<" in live.STATUS_PAGE_PATH.read_text()
        assert "from nodoha2 to nodoha, off or not reached" in live.STATUS_PAGE_PATH.read_text()
        assert live.STATUS_PAGE_PATH.stat().st_mode & 0o777 == 0o644
