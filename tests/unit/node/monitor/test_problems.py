"""Which measurements the monitor reports as problems."""

import pytest

from webha_node.monitor.problems import MonitorSnapshot, find_problems
from webha_node.monitor.state import Failover, Measurements
from webha_node.monitor.watch.program import can_serve_site
from webha_node.system.readiness import ReadinessReport

NOW = 1_800_000_000.0
DAY = 86400.0
HEALTHY_MEASUREMENTS = Measurements(
    ready=True,
    holds_vip=False,
    quorum=True,
    nodes_online=3,
    nodes=3,
    galera_state="Synced",
    galera_size=3,
    galera_flow_control_paused=0.0,
    volume_mounted=True,
    bricks_up=3,
    bricks=3,
    files_to_heal=0,
    restore_point_age=3600.0,
    drill_age=DAY,
    certificate_expires=NOW + 90 * DAY,
    disk_free={"/": 0.5},
)
READY_REPORT = ReadinessReport(1000, {}, {"wsrep_local_state_comment": "Synced"})


def build_failovers(times, code="database", interval=60):
    return tuple(Failover(NOW - interval * number, "a", "b", code) for number in range(times))


def find_codes(measurements=None, **fields):
    values = {**vars(HEALTHY_MEASUREMENTS), **(measurements or {})}
    snapshot = MonitorSnapshot(
        **{
            "seen": Measurements(**values),
            "volume": "fs_ha",
            "findings": READY_REPORT,
            "point_age": 48 * 3600.0,
            **fields,
        }
    )
    return [problem.code for problem in find_problems(snapshot, NOW)]


def test_monitor_finds_no_problem_in_a_healthy_cluster():
    assert find_codes() == []


def test_monitor_ignores_unknown_measurements_but_reports_missing_health_check_results_as_a_problem():
    assert list(find_problems(MonitorSnapshot(Measurements(), findings=READY_REPORT), NOW)) == []
    assert [problem.code for problem in find_problems(MonitorSnapshot(Measurements()), NOW)] == ["readiness"]


@pytest.mark.parametrize(
    ("measurements", "fields", "code"),
    [
        ({}, {"away": ("nodoha2",)}, "node-away"),
        ({"quorum": False}, {}, "no-quorum"),
        ({}, {"findings": ReadinessReport(750, {"database": "gone"}, {})}, "database"),
        ({}, {"findings": ReadinessReport(750, {"volume": "not mounted"}, {})}, "volume"),
        ({}, {"findings": ReadinessReport(750, {"web server": "403"}, {})}, "web-server"),
        ({}, {"findings": ReadinessReport(750, {"disk": "3 MB"}, {})}, "database-disk"),
        ({"disk_free": {"/": 0.5, "/gluster": 0.04}}, {}, "disk-full"),
        ({}, {"failed": ("some.service",)}, "unit-failed"),
        ({"bricks_up": 2}, {}, "brick-away"),
        ({"files_to_heal": 7}, {}, "gluster-heal"),
        ({"certificate_expires": NOW + 13 * DAY}, {}, "certificate"),
        ({"certificate_expires": NOW - 1}, {}, "certificate"),
        ({}, {"points": {"last": {"when": NOW - 49 * 3600}}}, "backup-old"),
        ({}, {"points": {"failed": {"why": "disk full"}}}, "backup-failed"),
        ({}, {"points": {"drill": {"why": "5 files differ"}}}, "drill-failed"),
        ({}, {"points": {"drill": {"at": NOW - 9 * DAY}}}, "drill-old"),
        ({}, {"points": {"begun": "/srv/backup"}}, "backup-none"),
        ({}, {"silent": ("nodoha2",)}, "node-silent"),
        ({}, {"failovers": build_failovers(4)}, "address-restless"),
        ({}, {"answering": ("02:00:00:00:00:01", "02:00:00:00:00:09")}, "address-shared"),
        ({}, {"maintenance": True}, "maintenance"),
    ],
)
def test_monitor_reports_each_kind_of_failure_with_its_own_problem_code(measurements, fields, code):
    assert find_codes(measurements, **fields) == [code]


def test_occasional_or_planned_failovers_are_not_a_problem():
    assert (
        find_codes(failovers=build_failovers(3))
        == find_codes(failovers=build_failovers(5, "planned"))
        == find_codes(failovers=build_failovers(5, interval=1500))
        == []
    )


@pytest.mark.parametrize("answering", [None, (), ("02:00:00:00:00:01",)])
def test_at_most_one_mac_address_answering_for_the_vip_is_not_a_problem(answering):
    """A cloud's switch may answer in the node's place."""
    assert find_codes(answering=answering) == []


@pytest.mark.parametrize(
    ("state", "code", "serving"),
    [
        ("Donor/Desynced, Primary, ON", "galera-donor", True),
        ("Primary, ON, Donor/Desynced", "galera-donor", True),
        ("Donor/Desynced, non-Primary, OFF", "database", False),
        ("Joining, Primary, OFF", "database", False),
    ],
)
def test_galera_donor_in_the_primary_component_still_counts_as_serving_the_site(state, code, serving):
    findings = ReadinessReport(500, {"database": f"galera: {state}"}, {})
    assert (find_codes(findings=findings), can_serve_site(findings)) == ([code], serving)


def test_missing_node_is_reported_without_a_separate_problem_for_its_brick():
    assert find_codes({"bricks_up": 2}, away=("nodoha2",)) == ["node-away"]


def test_monitor_reports_no_backup_problems_if_backups_are_disabled():
    assert find_codes({"restore_point_age": 1e9}, point_age=0.0, points={"failed": {"why": "x"}}) == []


@pytest.mark.parametrize("value", [None, 5, "x", [], {}, {"why": 5}, {"at": "x", "when": None}])
@pytest.mark.parametrize("key", ["last", "failed", "drill"])
def test_malformed_backup_record_does_not_crash_the_monitor(key, value):
    assert all(code.startswith(("backup", "drill")) for code in find_codes(points={key: value}))
