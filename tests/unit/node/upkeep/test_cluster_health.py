"""The health checks for planned maintenance: Pacemaker's status, Apache's scoreboard and brick connections."""

import pytest

from webha_node.upkeep import drain, health, pacemaker
from webha_node.upkeep.pacemaker import parse_status_xml
from webha_node.upkeep.values import UpkeepError, Values

from ...captured_facts import CONVERGED, read_capture
from ...stubs import NAMES

A, B, C = NAMES
VALUES = Values(
    A,
    dict.fromkeys(NAMES, "10.0.0.1"),
    "10.0.0.250",
    "fs_ha",
    "/gluster",
    "/srv/site",
    "srv-site.mount",
    8081,
    "www.example.org",
)
READY = dict.fromkeys(NAMES, "1000")


def read_crm_mon_xml(suite="trixie"):
    output = read_capture(suite, "cluster").partition("@@webha-begin status\n")[2].partition("\n@@webha-end")[0]
    return "\n".join(line.removeprefix("|") for line in output.splitlines())


@pytest.mark.parametrize("suite", CONVERGED)
def test_maintenance_health_check_finds_no_problem_in_crm_mon_output_of_a_healthy_cluster(suite):
    status = pacemaker.parse_status_xml(read_crm_mon_xml(suite))
    assert status.quorate
    assert status.online == set(NAMES)
    assert status.standby == set()
    assert status.active["WebServer"] == set(NAMES)
    assert len(status.active["HA_VIP"]) == 1
    assert "WebServer" in status.list_active_resources(B)
    assert health.find_node_problems(VALUES, status, READY, ()) == []


def test_maintenance_health_check_reports_a_standby_node_unless_that_node_is_excluded():
    standby = read_crm_mon_xml().replace(
        f'<node name="{B}" id="2" online="true" standby="false"',
        f'<node name="{B}" id="2" online="true" standby="true"',
    )
    status = pacemaker.parse_status_xml(standby)
    assert status.standby == {B}
    assert health.find_node_problems(VALUES, status, READY, ()) == [f"{B} is in standby"]
    assert health.find_node_problems(VALUES, status, READY, (B,)) == []
    assert health.find_node_problems(VALUES, status, None, ()) == []
    assert health.find_node_problems(VALUES, status, {A: "1000", B: "1000", C: "500"}, (B,)) == [
        f"{C} is not ready to serve"
    ]


def build_scoreboard(scores):
    return f"Total Accesses: 12\nBusyWorkers: 1\nScoreboard: {scores}\n"


def test_busy_apache_worker_count_excludes_the_status_request_and_idle_connections():
    assert drain.count_busy_workers(build_scoreboard("__W_....")) == 0
    assert drain.count_busy_workers(build_scoreboard("KKWR....")) == 0
    assert drain.count_busy_workers(build_scoreboard("KWWG....")) == 2
    assert drain.count_busy_workers(build_scoreboard("KWWR....")) == 1
    assert drain.count_busy_workers(build_scoreboard("KWWR...."), "RWGLC") == 2
    assert drain.count_busy_workers("<html>") == 0


def test_wait_for_cluster_health_prints_the_problems_and_ends_after_two_clean_checks_in_a_row(monkeypatch, capsys):
    monkeypatch.setattr(health.time, "sleep", lambda _: None)
    check_results = iter([["7 files need healing"], ["5 files need healing"], [], ["x"], [], []])
    health.wait_until_no_problems(lambda: next(check_results), 60, "it")
    assert capsys.readouterr().out == "waiting: 7 files need healing\nwaiting: x\n"
    with pytest.raises(UpkeepError, match="timed out after 0 s waiting for it: y"):
        health.wait_until_no_problems(lambda: ["y"], 0, "it")


SOCKETS = """\
0      0      10.0.0.133:55297 10.0.0.134:49138 users:(("glusterfsd",pid=7731,fd=272))
0      0      10.0.0.133:55297 10.0.0.133:49131 users:(("glusterfsd",pid=7731,fd=280))
0      0      10.0.0.133:55297 10.0.0.134:49140 users:(("glusterfsd",pid=7731,fd=10))
0      0      10.0.0.133:49133 10.0.0.133:24007 users:(("glusterfsd",pid=7731,fd=9))
0      0      10.0.0.133:49129 10.0.0.135:55297 users:(("glusterfs",pid=7800,fd=9))
"""


@pytest.mark.parametrize(("address", "client_count"), [("10.0.0.133", 1), ("10.0.0.134", 2), ("10.0.0.135", 0)])
def test_gluster_brick_clients_are_counted_per_node_address(address, client_count):
    assert health.count_brick_clients(SOCKETS, "7731", address) == client_count


def test_error_that_crm_mon_logs_after_its_complete_xml_is_ignored():
    text = '<pacemaker-result><nodes><node name="web1" online="true"/></nodes></pacemaker-result>\nerror: no STONITH'
    assert parse_status_xml(text).online == {"web1"}
