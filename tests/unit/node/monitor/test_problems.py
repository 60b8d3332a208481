"""What of all that is seen a person should know of."""

import pytest

from webha_node.monitor.problems import MonitorSnapshot, find_problems
from webha_node.monitor.state import Failover, Measurements
from webha_node.monitor.watch.program import can_serve_site
from webha_node.system.readiness import ReadinessReport

NOW = 1_800_000_000.0
DAY = 86400.0
WELL = Measurements(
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
FINE = ReadinessReport(1000, {}, {"wsrep_local_state_comment": "Synced"})


def moved(times, code="database", before=60):
    return tuple(Failover(NOW - before * number, "a", "b", code) for number in range(times))


def codes(seen=None, **more):
    values = {**vars(WELL), **(seen or {})}
    facts = MonitorSnapshot(
        **{"seen": Measurements(**values), "volume": "fs_ha", "findings": FINE, "point_age": 48 * 3600.0, **more}
    )
    return [one.code for one in find_problems(facts, NOW)]


def test_a_cluster_that_is_well_has_no_problem():
    assert codes() == []


def test_what_is_not_known_is_no_problem():
    assert list(find_problems(MonitorSnapshot(Measurements(), findings=FINE), NOW)) == []
    assert [one.code for one in find_problems(MonitorSnapshot(Measurements()), NOW)] == ["readiness"]


@pytest.mark.parametrize(
    ("seen", "more", "code"),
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
        ({"restore_point_age": 49 * 3600.0}, {}, "backup-old"),
        ({}, {"points": {"failed": {"why": "disk full"}}}, "backup-failed"),
        ({}, {"points": {"drill": {"why": "5 files differ"}}}, "drill-failed"),
        ({"drill_age": 9 * DAY}, {}, "drill-old"),
        ({}, {"points": {"begun": "/srv/backup"}}, "backup-none"),
        ({}, {"silent": ("nodoha2",)}, "node-silent"),
        ({}, {"failovers": moved(4)}, "address-restless"),
        ({}, {"answering": ("02:00:00:00:00:01", "02:00:00:00:00:09")}, "address-shared"),
        ({}, {"maintenance": True}, "maintenance"),
    ],
)
def test_each_trouble_has_its_code(seen, more, code):
    assert codes(seen, **more) == [code]


def test_an_address_that_moves_now_and_then_or_by_a_persons_wish_is_well():
    assert (
        codes(failovers=moved(3))
        == codes(failovers=moved(5, "planned"))
        == codes(failovers=moved(5, before=1500))
        == []
    )


@pytest.mark.parametrize("answering", [None, (), ("02:00:00:00:00:01",)])
def test_one_answer_for_the_address_is_well_whoever_gives_it(answering):
    """A cloud's switch may answer in the node's place."""
    assert codes(answering=answering) == []


@pytest.mark.parametrize(
    ("state", "code", "serving"),
    [
        ("Donor/Desynced, Primary, ON", "galera-donor", True),
        ("Primary, ON, Donor/Desynced", "galera-donor", True),
        ("Donor/Desynced, non-Primary, OFF", "database", False),
        ("Joining, Primary, OFF", "database", False),
    ],
)
def test_a_node_whose_database_gives_a_copy_still_serves(state, code, serving):
    findings = ReadinessReport(500, {"database": f"galera: {state}"}, {})
    assert (codes(findings=findings), can_serve_site(findings)) == ([code], serving)


def test_a_node_that_is_away_explains_its_brick():
    assert codes({"bricks_up": 2}, away=("nodoha2",)) == ["node-away"]


def test_where_no_restore_points_are_wanted_none_is_missed():
    assert codes({"restore_point_age": 1e9}, point_age=0.0, points={"failed": {"why": "x"}}) == []


@pytest.mark.parametrize("value", [None, 5, "x", [], {}, {"why": 5}, {"at": "x", "when": None}])
@pytest.mark.parametrize("which", ["last", "failed", "drill"])
def test_a_record_of_any_kind_ends_no_look(which, value):
    assert all(one.startswith(("backup", "drill")) for one in codes(points={which: value}))
