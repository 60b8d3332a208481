"""How the monitor turns its checks' results into a snapshot, problems and a status page."""

import json
import os
from dataclasses import replace

import pytest

from tests.unit.stubs import fake_program
from webha_node.monitor import state
from webha_node.monitor.alerts.events import NodeReport
from webha_node.monitor.alerts.peers import decode_report, encode_report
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
def monitor(tmp_path, monkeypatch):
    monkeypatch.setattr(readiness, "REPORT_PATH", tmp_path / "ready.json")
    monkeypatch.setattr(state, "STATE_PATH", tmp_path / "state.json")
    monkeypatch.setattr(failovers, "HISTORY_PATH", tmp_path / "failovers")
    monkeypatch.setattr(live, "STATUS_PAGE_PATH", tmp_path / "status.html")
    monkeypatch.setattr(program.notices, "NOTICES_DIR", tmp_path / "notices")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    fake_program(tmp_path, "attrd_updater", f"cat {tmp_path}/said 2>/dev/null")
    monkeypatch.setattr(program, "Votequorum", lambda _names: type("Silent", (), {"membership": None}))
    return NodeMonitor(VALUES)


def set_results(monitor, **results):
    for name, value in results.items():
        check = getattr(monitor, name)
        check.probe = lambda value=value: value
        check.run_once()


def test_monitor_reports_unknown_values_before_its_first_checks(monitor):
    snapshot = monitor.collect_snapshot(1000.0)
    assert (snapshot.seen.ready, snapshot.seen.quorum, snapshot.seen.galera_size, snapshot.seen.files_to_heal) == (
        None,
    ) * 4
    assert [problem.code for problem in monitor.update_problems(snapshot, 1000.0)] == ["readiness"]


def test_monitor_snapshot_combines_the_results_of_all_checks(monitor):
    readiness.write_report(
        ReadinessReport(1000, {}, {"wsrep_cluster_size": "3", "wsrep_local_state_comment": "Synced"})
    )
    set_results(
        monitor,
        members=MembershipView(True, "nodoha", {"nodoha3": NODE_STATE_MEMBER}),
        bricks=(2, 3),
        heal=4,
        disks={"/": 0.63},
        restore_points={"last": {"when": 400.0}, "drill": {"at": 100.0, "why": ""}},
        certificate_expiry=5000.0,
    )
    values = json.loads(state.serialize_state("nodoha", 1000.0, [], monitor.collect_snapshot(1000.0).seen))["values"]
    assert values["nodes_online"] == 2
    assert values["ready"] is values["quorum"] is True
    assert (values["galera_state"], values["galera_size"], values["bricks_up"], values["files_to_heal"]) == (
        "Synced",
        3,
        2,
        4,
    )
    assert (values["restore_point_age"], values["drill_age"], values["certificate_expires"]) == (600.0, 900.0, 5000.0)


@pytest.mark.parametrize(
    ("others", "own", "served"),
    [
        ({"nodoha2": (True, True), "nodoha3": (False, True)}, ReadinessReport(0, {"database": "gone"}, {}), True),
        ({"nodoha2": (True, False), "nodoha3": (False, True)}, ReadinessReport(1000, {}, {}), False),
        ({"nodoha2": (False, True), "nodoha3": (False, True)}, ReadinessReport(1000, {}, {}), False),
        ({"nodoha2": (True, None), "nodoha3": (False, True)}, ReadinessReport(1000, {}, {}), None),
        (
            {"nodoha2": (False, True)},
            ReadinessReport(1000, {}, {}),
            None,
        ),  # nodoha3 sends no report, and may be serving
    ],
)
def test_site_counts_as_served_only_if_the_active_node_is_ready(monitor, monkeypatch, others, own, served):
    monkeypatch.setattr(program.vip, "is_vip_local", lambda _vip: False)
    reports = {name: NodeReport(holds=holds, ready=ready) for name, (holds, ready) in others.items()}
    monkeypatch.setattr(monitor.notifier, "collect_reports", lambda _members: reports)
    readiness.write_report(own)
    set_results(monitor, members=MembershipView(True, "nodoha", dict.fromkeys(NODES, NODE_STATE_MEMBER)))
    assert monitor.collect_snapshot(1000.0).served is served


def test_failed_trial_restore_of_a_backup_does_not_count_as_a_recent_restore_test(monitor):
    set_results(monitor, restore_points={"drill": {"at": 100.0, "why": "5 files differ"}})
    assert monitor.collect_snapshot(1000.0).seen.drill_age is None


def test_ongoing_problem_keeps_its_start_time_and_text_until_it_is_resolved(monitor):
    readiness.write_report(ReadinessReport(1000, {}, {}))
    set_results(monitor, heal=4)
    (first,) = monitor.update_problems(monitor.collect_snapshot(1000.0), 1000.0)
    set_results(monitor, heal=9)
    assert monitor.update_problems(monitor.collect_snapshot(1060.0), 1060.0) == [first]
    assert first.since == 1000.0
    set_results(monitor, heal=0)
    assert monitor.update_problems(monitor.collect_snapshot(1120.0), 1120.0) == []
    set_results(monitor, heal=9)
    assert monitor.update_problems(monitor.collect_snapshot(1180.0), 1180.0)[0].since == 1180.0


@pytest.mark.parametrize(
    ("check", "bad", "good", "code"),
    [
        ("disks", {"/": 0.01}, {"/": 0.5}, "disk-full"),
        ("units", ("x.service",), (), "unit-failed"),
        ("heal", 4, 0, "gluster-heal"),
        ("bricks", (2, 3), (3, 3), "brick-away"),
        ("certificate_expiry", 2000.0, 9e9, "certificate"),
        ("restore_points", {"failed": {"why": "no room"}}, {"last": {"when": 1000.0}}, "backup-failed"),
    ],
)
def test_monitor_keeps_reporting_a_problem_while_the_check_that_found_it_returns_no_result(
    monitor, check, bad, good, code
):
    readiness.write_report(ReadinessReport(1000, {}, {}))
    set_results(monitor, further_restore_points={})
    for result, codes in ((bad, [code]), (None, [code]), (good, [])):
        set_results(monitor, **{check: result})
        assert [problem.code for problem in monitor.update_problems(monitor.collect_snapshot(1000.0), 1000.0)] == codes


def test_certificate_problem_clears_when_https_is_disabled(monitor):
    readiness.write_report(ReadinessReport(1000, {}, {}))
    set_results(monitor, certificate_expiry=2000.0)
    assert monitor.update_problems(monitor.collect_snapshot(1000.0), 1000.0)
    monitor.values = replace(VALUES, https=0)
    set_results(monitor, certificate_expiry=None)
    assert monitor.update_problems(monitor.collect_snapshot(1000.0), 1000.0) == []


def test_monitor_computes_the_share_of_time_galera_was_paused_by_flow_control_since_the_last_check(
    monitor, monkeypatch
):
    clock = iter((10.0, 20.0, 30.0, 40.0))
    monkeypatch.setattr(program.time, "monotonic", lambda: next(clock))
    assert monitor._measure_flow_control_pause("5000000000") is None
    assert monitor._measure_flow_control_pause("7500000000") == 0.25
    assert monitor._measure_flow_control_pause("0") is None  # MariaDB was restarted
    assert monitor._measure_flow_control_pause("") is None
    assert monitor._measure_flow_control_pause("10") is None


def run_round(monitor, now):
    snapshot = monitor.collect_snapshot(now)
    monitor.report_status(snapshot, monitor.update_problems(snapshot, now), now)


@pytest.mark.parametrize("page_enabled", [0, 1])
def test_vip_takeover_is_recorded_and_shown_on_the_status_page_if_enabled(monitor, tmp_path, monkeypatch, page_enabled):
    monitor.values = replace(VALUES, page=page_enabled)
    readiness.write_report(ReadinessReport(1000, {}, {}))
    monkeypatch.setattr(program.vip, "is_vip_local", lambda _vip: False)
    set_results(monitor, members=MembershipView(True, "nodoha", dict.fromkeys(NODES, NODE_STATE_MEMBER)))
    (tmp_path / "said").write_text(
        "".join(
            f'name="webha-watch" host="{name}" '
            f'value="{encode_report(NodeReport(holds=name == "nodoha2", ready=True))}"\n'
            for name in ("nodoha2", "nodoha3")
        )
    )
    run_round(monitor, 1000.0)
    monkeypatch.setattr(program.vip, "is_vip_local", lambda _vip: True)
    set_results(monitor, members=MembershipView(True, "nodoha", {"nodoha3": NODE_STATE_MEMBER}))
    run_round(monitor, 1005.0)
    assert [(entry.former, entry.to, entry.code) for entry in monitor.failovers.entries] == [
        ("nodoha2", "nodoha", "node-away")
    ]
    assert live.STATUS_PAGE_PATH.exists() == bool(page_enabled)
    if page_enabled:
        assert "The site is served by nodoha<" in live.STATUS_PAGE_PATH.read_text()
        assert "from nodoha2 to nodoha, off or not reached" in live.STATUS_PAGE_PATH.read_text()
        assert live.STATUS_PAGE_PATH.stat().st_mode & 0o777 == 0o644


def test_monitor_tells_the_other_nodes_that_it_has_no_inspection_result_yet(monitor, monkeypatch):
    published = []
    monkeypatch.setattr("webha_node.system.attributes.set_private_attribute", lambda _, value: published.append(value))
    set_results(monitor, members=MembershipView(True, "nodoha", {"nodoha3": NODE_STATE_MEMBER}))
    monitor.report_status(monitor.collect_snapshot(1000.0), [], 1000.0)
    assert "unit-disabled" in decode_report(published[0]).unverified
