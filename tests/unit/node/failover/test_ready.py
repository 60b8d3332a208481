"""Whether a node could serve the site: what is believed of each thing, and what each look finds."""

import contextlib
import os
import socket
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import ready as module


def ready(root="/var/www/html/drupal", health_port=8081, interval=1, patience=8):
    return module.ReadinessChecks(module.Values(socket.gethostname(), 3, str(root), health_port, interval, patience))


SCRIPT = ready()
BAD = "galera: Primary, Donor/Desynced, ON"


def opinion(*looks, confirm=2):
    """An opinion after looks (began, ended, problem); a patience of 8 s."""
    made = module.CheckStatus(timeout=8, confirm=confirm)
    for began, ended, problem in looks:
        made.record_start(began)
        made.record_result(ended, problem)
    return made


GOOD = ((0, 1, None), (2, 3, None))
WELL, ILL = (4, 5, None), (4, 5, BAD)


def test_nothing_is_believed_before_two_looks_agree():
    assert opinion().is_healthy(0) is None
    assert [opinion((0, 1, problem)).is_healthy(1) for problem in (None, BAD)] == [None, None]
    assert opinion((0, 1, None), (2, 3, BAD), (4, 5, None)).is_healthy(5) is None


def test_two_good_looks_are_good_and_two_bad_ones_are_bad_from_the_start():
    assert opinion(*GOOD).is_healthy(3) is True
    bad = opinion(ILL, ILL)
    assert bad.is_healthy(5) is False
    assert bad.problem == BAD


def test_one_bad_look_moves_nothing_and_a_second_one_does():
    assert (opinion(*GOOD, ILL).is_healthy(5), opinion(*GOOD, ILL).problem) == (True, None)
    assert opinion(*GOOD, ILL, ILL).is_healthy(5) is False


def test_bad_looks_count_only_in_a_row():
    assert opinion(*GOOD, ILL, WELL, ILL).is_healthy(5) is True
    assert opinion(*GOOD, ILL, WELL, ILL, ILL).is_healthy(5) is False


def test_two_good_looks_bring_it_back_and_one_does_not():
    assert opinion(ILL, ILL, WELL).is_healthy(5) is False
    assert opinion(ILL, ILL, WELL, ILL, WELL).is_healthy(5) is False
    back = opinion(ILL, ILL, WELL, WELL)
    assert (back.is_healthy(5), back.problem) == (True, None)


def test_one_slow_look_that_ended_well_moves_nothing():
    slow = (4, 13, None)
    assert opinion(*GOOD, slow).is_healthy(14) is True
    assert opinion((0, 1, None), slow).is_healthy(14) is None
    assert opinion(ILL, ILL, WELL, slow).is_healthy(14) is False
    assert opinion(*GOOD, slow, slow, slow).is_healthy(14) is True


def test_a_look_under_way_for_longer_than_patience_is_bad_and_says_since_when():
    waits = opinion(*GOOD)
    waits.record_start(10)
    assert waits.is_healthy(18) is True
    assert waits.is_healthy(19) is False
    assert waits.problem == "no answer since 9 s"


def test_after_such_a_look_two_good_ones_are_needed():
    waits = opinion(*GOOD)
    waits.record_start(10)
    waits.is_healthy(19)
    waits.record_result(20, None)
    assert waits.is_healthy(20) is False
    for began, known in ((21, False), (23, True)):
        waits.record_start(began)
        waits.record_result(began + 1, None)
        assert waits.is_healthy(began + 1) is known


@pytest.mark.parametrize(
    ("serving", "room", "value"),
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
def test_the_score_is_whole_or_by_parts_or_not_known_yet(serving, room, value):
    assert module.compute_score(serving, room) == value


def test_a_node_that_lacks_one_thing_is_worth_less_than_ready_by_more_than_the_stickiness():
    assert module.compute_score([True] * 3, True) - module.compute_score([True] * 3, False) > 100


@pytest.mark.parametrize(("free", "problem"), [(200, None), (199, "199 MB free in /var/lib/mysql, but 200 are needed")])
def test_a_database_without_room_is_no_place_for_the_address(monkeypatch, free, problem):
    disk = SimpleNamespace(f_bavail=free * 1_000_000 // 500, f_frsize=500, f_bfree=10**9)
    monkeypatch.setattr(module.os, "statvfs", {"/var/lib/mysql": disk}.get)
    if problem is None:
        SCRIPT.check_free_space()
    else:
        with pytest.raises(module.CheckFailedError) as broken:
            SCRIPT.check_free_space()
        assert str(broken.value) == problem


@pytest.fixture
def mariadb(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def says(body):
        fake_program(tmp_path, "mariadb", f'echo "$*" > {tmp_path}/asked\n{body}')
        return SCRIPT.check_database

    says.asked = lambda: Path(tmp_path / "asked").read_text()
    return says


def galera(status="Primary", state="Synced", is_ready="ON"):
    lines = f"wsrep_local_state_comment\\t{state}\\nwsrep_cluster_status\\t{status}\\nwsrep_ready\\t{is_ready}\\n"
    return f"printf '{lines}'"


def test_a_synced_member_of_the_primary_component_is_well(mariadb):
    mariadb(galera())()
    assert "--connect-timeout=" in mariadb.asked()


@pytest.mark.parametrize(
    ("body", "words"),
    [
        (galera(state="Donor/Desynced"), "galera: Donor/Desynced, Primary, ON"),
        (galera(state="Joining"), "Joining"),
        (galera("non-Primary", "Initialized", "OFF"), "galera: Initialized, non-Primary, OFF"),
        (galera(is_ready="OFF"), "OFF"),
        (":", "galera: "),
        ('echo first >&2; echo "ERROR 2002: Can\'t connect" >&2; exit 1', "ERROR 2002: Can't connect"),
        ("exit 1", "mariadbd does not answer"),
    ],
)
def test_any_other_database_is_broken_and_says_how(mariadb, body, words):
    with pytest.raises(module.CheckFailedError) as broken:
        mariadb(body)()
    assert words in str(broken.value)


def counted(size):
    return f"{galera()}; printf 'wsrep_cluster_size\\t{size}\\n'"


@pytest.fixture
def sizes(mariadb, monkeypatch):
    """What a readiness of so many nodes says of the component at a second, after looks (second, what the database
    answers).
    """

    def said(nodes, *looks, at):
        mariadb(":")
        script = module.ReadinessChecks(module.Values("nodoha", nodes, "/srv", 8081, interval=1, patience=8))
        for second, body in looks:
            monkeypatch.setattr(module.time, "monotonic", lambda second=second: second)
            mariadb(body)
            with contextlib.suppress(module.CheckFailedError):
                script.check_database()
        return script.describe_galera_minority(at)

    return said


@pytest.mark.parametrize(
    ("size", "nodes", "few"), [(1, 3, True), (2, 3, False), (3, 3, False), (2, 4, True), (3, 4, False), (2, 5, True)]
)
def test_a_component_without_most_of_the_nodes_is_said_once_it_lasts(sizes, size, nodes, few):
    assert sizes(nodes, (100, counted(size)), at=110) is None
    expected = f"{size} of {nodes} nodes in its component" if few else None
    assert sizes(nodes, (100, counted(size)), (105, counted(size)), at=110.1) == expected


@pytest.mark.parametrize(
    "body", [counted(2), galera(), galera("non-Primary", "Initialized", "OFF"), 'echo "ERROR 2002: no" >&2; exit 1']
)
def test_one_that_comes_back_and_one_that_does_not_say_are_no_minority_at_once(sizes, body):
    assert sizes(3, (100, counted(1)), (111, body), at=111) is None
    assert sizes(3, (100, counted(1)), (111, body), (112, counted(1)), at=113) is None


def test_a_minority_serves_where_nobody_is_better_and_gives_way_to_the_majority():
    lonely, without_database = module.compute_score([True] * 3, False), module.compute_score([True, False, True], True)
    assert without_database < lonely < module.compute_score([True] * 3, True) - 100


class EnoughError(BaseException):
    """Ends an endless loop."""


@pytest.mark.parametrize(
    ("error", "problem"),
    [
        (module.CheckFailedError("not mounted"), "not mounted"),
        (OSError(107, "Transport endpoint is not connected"), "Transport endpoint is not connected"),
        (ValueError("a line without a tab"), "a line without a tab"),
        (TimeoutError(), "TimeoutError"),
    ],
)
def test_what_a_look_raises_is_its_problem(monkeypatch, error, problem):
    monkeypatch.setattr(module.time, "sleep", lambda _: (_ for _ in ()).throw(EnoughError))
    ended = []

    def look():
        raise error

    seen = SimpleNamespace(record_start=lambda _: None, record_result=lambda _, problem: ended.append(problem))
    with pytest.raises(EnoughError):
        module.run_check_forever(look, seen, 1)
    assert problem in ended[0]


def test_a_node_without_its_public_link_ranks_below_every_node_that_serves_at_all():
    without_link = module.compute_score([True] * 3, True, has_link=False)
    assert 0 < without_link < module.compute_score([True, False, False], False)
    assert module.compute_score([True] * 3, True, has_link=None) is None
