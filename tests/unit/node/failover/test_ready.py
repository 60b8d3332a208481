"""Whether a node can serve the site: the individual checks, their confirmation, and the resulting score."""

import contextlib
import os
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import ready


def build_checks(root="/var/www/html/drupal", health_port=8081, interval=1, patience=8):
    return ready.ReadinessChecks(ready.Values(socket.gethostname(), 3, str(root), health_port, interval, patience))


CHECKS = build_checks()
PROBLEM = "galera: Primary, Donor/Desynced, ON"


def build_status(*results, confirm=2):
    """Return a check's status after ``results`` (start, end, problem), with a timeout of 8 s."""
    status = ready.CheckStatus(timeout=8, confirm=confirm)
    for started_at, ended_at, problem in results:
        status.record_start(started_at)
        status.record_result(ended_at, problem)
    return status


TWO_PASSES = ((0, 1, None), (2, 3, None))
PASSED, FAILED = (4, 5, None), (4, 5, PROBLEM)


def test_node_health_is_unknown_until_two_consecutive_check_results_agree():
    assert build_status().is_healthy(0) is None
    assert [build_status((0, 1, problem)).is_healthy(1) for problem in (None, PROBLEM)] == [None, None]
    assert build_status((0, 1, None), (2, 3, PROBLEM), (4, 5, None)).is_healthy(5) is None


def test_new_health_check_becomes_healthy_after_two_passes_and_unhealthy_after_two_failures():
    assert build_status(*TWO_PASSES).is_healthy(3) is True
    status = build_status(FAILED, FAILED)
    assert status.is_healthy(5) is False
    assert status.problem == PROBLEM


def test_node_stays_healthy_after_one_failed_check_and_turns_unhealthy_after_two():
    assert (build_status(*TWO_PASSES, FAILED).is_healthy(5), build_status(*TWO_PASSES, FAILED).problem) == (True, None)
    assert build_status(*TWO_PASSES, FAILED, FAILED).is_healthy(5) is False


def test_only_consecutive_health_check_failures_make_a_node_unhealthy():
    assert build_status(*TWO_PASSES, FAILED, PASSED, FAILED).is_healthy(5) is True
    assert build_status(*TWO_PASSES, FAILED, PASSED, FAILED, FAILED).is_healthy(5) is False


def test_unhealthy_node_becomes_healthy_after_two_consecutive_passed_checks():
    assert build_status(FAILED, FAILED, PASSED).is_healthy(5) is False
    assert build_status(FAILED, FAILED, PASSED, FAILED, PASSED).is_healthy(5) is False
    status = build_status(FAILED, FAILED, PASSED, PASSED)
    assert (status.is_healthy(5), status.problem) == (True, None)


def test_health_check_that_passes_slowly_leaves_the_node_healthy_or_unhealthy_as_before():
    slow = (4, 13, None)
    assert build_status(*TWO_PASSES, slow).is_healthy(14) is True
    assert build_status((0, 1, None), slow).is_healthy(14) is None
    assert build_status(FAILED, FAILED, PASSED, slow).is_healthy(14) is False
    assert build_status(*TWO_PASSES, slow, slow, slow).is_healthy(14) is True


def test_health_check_that_exceeds_its_timeout_fails_and_reports_how_long_it_has_waited():
    status = build_status(*TWO_PASSES)
    status.record_start(10)
    assert status.is_healthy(18) is True
    assert status.is_healthy(19) is False
    assert status.problem == "no answer since 9 s"


def test_timed_out_health_check_must_pass_twice_before_the_node_is_healthy_again():
    status = build_status(*TWO_PASSES)
    status.record_start(10)
    status.is_healthy(19)
    status.record_result(20, None)
    assert status.is_healthy(20) is False
    for started_at, is_healthy in ((21, False), (23, True)):
        status.record_start(started_at)
        status.record_result(started_at + 1, None)
        assert status.is_healthy(started_at + 1) is is_healthy


@pytest.mark.parametrize(
    ("serving", "has_space", "value"),
    [
        ([True, True, True], True, 1000),
        ([True, True, True], False, 750),
        ([True, True, False], True, 500),
        ([True, True, False], False, 500),
        ([False, True, False], True, 250),
        ([False, False, False], True, 0),
        ([True, None, True], True, None),
        ([False, None, True], False, None),
        ([True, True, True], None, None),
    ],
)
def test_node_health_score_drops_with_each_failed_check_and_is_unknown_while_results_are_pending(
    serving, has_space, value
):
    assert ready.compute_score(serving, has_space) == value


def test_low_disk_space_lowers_a_nodes_health_score_enough_to_move_the_vip():
    assert ready.compute_score([True] * 3, True) - ready.compute_score([True] * 3, False) > 100


@pytest.mark.parametrize(("free", "problem"), [(200, None), (199, "199 MB free in /var/lib/mysql, but 200 are needed")])
def test_health_check_fails_below_200_mb_free_in_the_database_directory(monkeypatch, free, problem):
    disk = SimpleNamespace(f_bavail=free * 1_000_000 // 500, f_frsize=500, f_bfree=10**9, f_files=0)
    monkeypatch.setattr(ready.os, "statvfs", {"/var/lib/mysql": disk}.get)
    if problem is None:
        CHECKS.check_free_space()
    else:
        with pytest.raises(ready.CheckFailedError) as failure:
            CHECKS.check_free_space()
        assert str(failure.value) == problem


@pytest.fixture
def mariadb(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def set_reply(body):
        fake_program(tmp_path, "mariadb", f'echo "$*" > {tmp_path}/asked\n{body}')
        return CHECKS.check_database

    set_reply.read_arguments = lambda: Path(tmp_path / "asked").read_text()
    return set_reply


def build_galera_reply(status="Primary", state="Synced", is_ready="ON"):
    lines = f"wsrep_local_state_comment\\t{state}\\nwsrep_cluster_status\\t{status}\\nwsrep_ready\\t{is_ready}\\n"
    return f"printf '{lines}'"


def test_database_health_check_passes_on_a_synced_member_of_galeras_primary_component(mariadb):
    mariadb(build_galera_reply())()
    assert "--connect-timeout=" in mariadb.read_arguments()


@pytest.mark.parametrize(
    ("body", "message"),
    [
        (build_galera_reply(state="Donor/Desynced"), "galera: Donor/Desynced, Primary, ON"),
        (build_galera_reply(state="Joining"), "Joining"),
        (build_galera_reply("non-Primary", "Initialized", "OFF"), "galera: Initialized, non-Primary, OFF"),
        (build_galera_reply(is_ready="OFF"), "OFF"),
        (":", "galera: "),
        ('echo first >&2; echo "ERROR 2002: Can\'t connect" >&2; exit 1', "ERROR 2002: Can't connect"),
        ("exit 1", "mariadbd does not answer"),
    ],
)
def test_database_health_check_fails_with_the_reason_if_galera_is_not_synced_or_is_down(mariadb, body, message):
    with pytest.raises(ready.CheckFailedError) as failure:
        mariadb(body)()
    assert message in str(failure.value)


def build_size_reply(size):
    return f"{build_galera_reply()}; printf 'wsrep_cluster_size\\t{size}\\n'"


@pytest.fixture
def describe_minority(mariadb, monkeypatch):
    """Return the minority problem at the time ``at``, after ``replies`` (time, the database's reply)."""

    def describe(nodes, *replies, at):
        mariadb(":")
        checks = ready.ReadinessChecks(ready.Values("nodoha", nodes, "/srv", 8081, interval=1, patience=8))
        for second, body in replies:
            monkeypatch.setattr(ready.time, "monotonic", lambda second=second: second)
            mariadb(body)
            with contextlib.suppress(ready.CheckFailedError):
                checks.check_database()
        return checks.describe_galera_minority(at)

    return describe


@pytest.mark.parametrize(
    ("size", "nodes", "is_minority"),
    [(1, 3, True), (2, 3, False), (3, 3, False), (2, 4, True), (3, 4, False), (2, 5, True)],
)
def test_health_check_reports_a_node_in_a_galera_minority_only_after_ten_seconds(
    describe_minority, size, nodes, is_minority
):
    assert describe_minority(nodes, (100, build_size_reply(size)), at=110) is None
    expected = f"{size} of {nodes} nodes in its component" if is_minority else None
    assert describe_minority(nodes, (100, build_size_reply(size)), (105, build_size_reply(size)), at=110.1) == expected


@pytest.mark.parametrize(
    "body",
    [
        build_size_reply(2),
        build_galera_reply(),
        build_galera_reply("non-Primary", "Initialized", "OFF"),
        'echo "ERROR 2002: no" >&2; exit 1',
    ],
)
def test_time_spent_in_a_galera_minority_is_reset_when_the_cluster_size_is_a_majority_or_unknown(
    describe_minority, body
):
    assert describe_minority(3, (100, build_size_reply(1)), (111, body), at=111) is None
    assert describe_minority(3, (100, build_size_reply(1)), (111, body), (112, build_size_reply(1)), at=113) is None


def test_node_in_a_galera_minority_ranks_for_the_vip_below_a_healthy_node_and_above_one_without_mariadb():
    minority, without_database = ready.compute_score([True] * 3, False), ready.compute_score([True, False, True], True)
    assert without_database < minority < ready.compute_score([True] * 3, True) - 100


class StopLoopError(BaseException):
    """Ends an endless loop."""


@pytest.mark.parametrize(
    ("error", "problem"),
    [
        (ready.CheckFailedError("not mounted"), "not mounted"),
        (OSError(107, "Transport endpoint is not connected"), "Transport endpoint is not connected"),
        (ValueError("a line without a tab"), "a line without a tab"),
        (TimeoutError(), "TimeoutError"),
    ],
)
def test_exception_in_a_health_check_is_recorded_as_the_reason_for_its_failure(monkeypatch, error, problem):
    monkeypatch.setattr(ready.time, "sleep", lambda _: (_ for _ in ()).throw(StopLoopError))
    problems = []

    def check():
        raise error

    status = SimpleNamespace(record_start=lambda _: None, record_result=lambda _, problem: problems.append(problem))
    with pytest.raises(StopLoopError):
        ready.run_check_forever(check, status, 1)
    assert problem in problems[0]


def test_node_without_its_public_link_ranks_below_any_node_with_a_working_service():
    without_link = ready.compute_score([True] * 3, True, has_link=False)
    assert 0 < without_link < ready.compute_score([True, False, False], False)
    assert ready.compute_score([True] * 3, True, has_link=None) is None
