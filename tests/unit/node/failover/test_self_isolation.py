"""When a node with a partly broken network isolates itself from the cluster, and when it rejoins."""

import os
import socket
from dataclasses import replace
from types import SimpleNamespace

import pytest

from webha_node.failover import self_isolation
from webha_node.system import commands, corosync_log, maintenance, reachability

NODES = {f"nodoha{n}": f"127.0.0.{n}" for n in (1, 2, 3)}
VALUES = self_isolation.Values("nodoha2", NODES, 10.0)


@pytest.fixture
def isolation(tmp_path, monkeypatch):
    """The self-isolation module, with its PATH, marker file, log and CIB in the test's directory."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(self_isolation, "ISOLATION_MARKER_PATH", tmp_path / "run/stepped-aside")
    monkeypatch.setattr(corosync_log, "COROSYNC_LOG_PATH", tmp_path / "corosync.log")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    return self_isolation


MEMBERS = {1: "2", 2: "2 3", 3: "1 2 3"}


def log_memberships(*memberships):
    """Append memberships to Corosync's log. Each is a number of nodes or a string of node IDs."""
    with corosync_log.COROSYNC_LOG_PATH.open("a") as log:
        for membership in memberships:
            members = MEMBERS.get(membership, membership)
            count = len(members.split())
            log.write(f"Nov 24 17:59:15 [81] nodoha2 corosync info    [QUORUM] Sync members[{count}]: {members}\n")
            log.write(f"Nov 24 17:59:15 [81] nodoha2 corosync notice  [QUORUM] Members[{count}]: {members}\n")


@pytest.mark.parametrize(
    ("counts", "is_flapping"),
    [
        ((), False),
        ((1,), False),  # cut off, or the last one left
        ((2, 1), False),
        ((1, 1), True),
        ((2, 1, 1), True),
        ((1, 1, 3), False),  # together again
        ((2, 2, 2), False),  # the two that are disturbed
        ((1, 2, 1), False),
    ],
)
def test_two_consecutive_corosync_memberships_without_a_majority_count_as_flapping(isolation, counts, is_flapping):
    history = isolation.MembershipHistory(VALUES)
    for now, count in enumerate(counts):
        log_memberships(count)
        history.update_from_log(float(now))
    assert history.is_flapping() is is_flapping


def test_corosync_flapping_detection_ignores_log_lines_from_before_its_own_start(isolation):
    log_memberships(1, 1, 1)
    history = isolation.MembershipHistory(VALUES)
    history.update_from_log(1.0)
    assert history.is_flapping() is False
    assert history.has_recently_lost_majority(99.0) is False


@pytest.mark.parametrize(
    ("before", "counts", "has_lost"),
    [
        ((3,), (1,), True),
        ((3,), (2,), False),
        ((3,), (1, 2), False),  # only briefly
        ((3,), (1, 2, 1), True),
        ((), (1,), False),  # a boot: it was never with the others
        ((1,), (1,), False),
        ((), (3, 1), True),
    ],
)
def test_loss_of_the_corosync_majority_counts_only_if_the_node_had_it_recently(isolation, before, counts, has_lost):
    log_memberships(*before)
    history = isolation.MembershipHistory(VALUES)
    for count in counts:
        log_memberships(count)
        history.update_from_log(5.0)
    assert history.has_recently_lost_majority(5.5) is False  # too early to tell
    assert history.has_recently_lost_majority(6.0) is has_lost
    assert (
        history.has_recently_lost_majority(16.0) is False
    )  # long ago: the last one of three stays where the first of the others boots


@pytest.mark.parametrize("node_name", ["nodoha2", "nodoha3"])
def test_node_does_not_leave_the_cluster_over_an_unreachable_peer_that_was_already_down(
    isolation, monkeypatch, node_name
):
    """One node has been down for days. Another node's Corosync is restarted, and its kernel still answers."""
    clock = Clock(monkeypatch, isolation)
    monkeypatch.setattr(reachability, "is_reachable", lambda address: address != NODES["nodoha1"])
    log_memberships(3, "2 3")
    history = isolation.MembershipHistory(replace(VALUES, name=node_name))
    log_memberships(node_name[-1])
    history.update_from_log(clock.now - 2)
    assert history.has_recently_lost_majority(clock.now) is True
    assert isolation.needs_isolation_for_broken_link(history) is False


@pytest.mark.parametrize(
    ("node_name", "unreachable", "expected"),
    [
        ("nodoha2", ["nodoha1"], "at once"),
        ("nodoha1", ["nodoha2"], "later"),  # the node that comes first waits for the other one to isolate itself
        ("nodoha2", ["nodoha1", "nodoha3"], "nothing"),  # cut off, or the last one left
        ("nodoha2", [], "nothing"),
    ],
)
def test_node_that_reaches_only_one_of_its_two_peers_takes_itself_out_of_the_cluster(
    isolation, monkeypatch, node_name, unreachable, expected
):
    clock = Clock(monkeypatch, isolation)
    lost = [NODES[name] for name in unreachable]
    monkeypatch.setattr(reachability, "is_reachable", lambda address: address not in lost)
    log_memberships(3)
    history = isolation.MembershipHistory(replace(VALUES, name=node_name))
    log_memberships(1)
    history.update_from_log(clock.now - 2)
    started_at = clock.now
    assert isolation.needs_isolation_for_broken_link(history) is (expected != "nothing")
    assert (clock.now > started_at) is (expected == "later")


def test_earlier_listed_node_of_a_broken_network_link_stays_in_the_cluster_if_the_other_end_has_left(
    isolation, monkeypatch
):
    clock = Clock(monkeypatch, isolation)
    monkeypatch.setattr(reachability, "is_reachable", lambda address: address != NODES["nodoha2"])
    log_memberships(3)
    history = isolation.MembershipHistory(replace(VALUES, name="nodoha1"))
    log_memberships(1)
    history.update_from_log(clock.now)
    log_memberships(2)
    assert isolation.needs_isolation_for_broken_link(history) is False


def test_earlier_listed_node_of_a_broken_network_link_leaves_at_once_if_corosync_membership_flaps(
    isolation, monkeypatch
):
    clock = Clock(monkeypatch, isolation)
    monkeypatch.setattr(reachability, "is_reachable", lambda address: address != NODES["nodoha2"])
    log_memberships(3)
    history, started_at = isolation.MembershipHistory(replace(VALUES, name="nodoha1")), clock.now
    log_memberships(1)
    history.update_from_log(clock.now - 1)
    log_memberships(1)
    assert isolation.needs_isolation_for_broken_link(history) is True
    assert clock.now == started_at


def test_two_corosync_memberships_without_a_majority_11_seconds_apart_do_not_count_as_flapping(isolation):
    history = isolation.MembershipHistory(VALUES)
    log_memberships(1)
    history.update_from_log(0.0)
    log_memberships(1)
    history.update_from_log(11.0)
    assert history.is_flapping() is False


def test_flapping_detection_reads_a_rotated_corosync_log_from_the_start(isolation):
    log_memberships(3, 3, 3)
    history = isolation.MembershipHistory(VALUES)
    corosync_log.COROSYNC_LOG_PATH.unlink()
    history.update_from_log(0.0)
    log_memberships(1, 1)
    history.update_from_log(1.0)
    assert history.is_flapping() is True


def test_node_is_reachable_if_it_accepts_or_refuses_a_connection_but_not_on_timeout(monkeypatch):
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        server.listen()
        monkeypatch.setattr(reachability, "GLUSTERD_PORT", server.getsockname()[1])
        assert reachability.is_reachable("127.0.0.1") is True
    assert reachability.is_reachable("127.0.0.1") is True  # refused now

    def time_out(*_args, **_kwargs):
        raise TimeoutError

    monkeypatch.setattr(reachability.socket, "create_connection", time_out)
    assert reachability.is_reachable("127.0.0.1") is False


class Clock:
    """A clock that advances only in ``sleep``."""

    def __init__(self, monkeypatch, isolation):
        self.now = 100.0
        for module in (isolation, commands):
            monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: self.now, sleep=self.sleep))

    def sleep(self, seconds):
        self.now += seconds


def record_commands(isolation, monkeypatch, state="inactive\ninactive\n"):
    commands_run = []

    def run(*args, seconds=2):  # noqa: ARG001 (the real function's name for it)
        commands_run.append(args)
        return SimpleNamespace(stdout=state)

    monkeypatch.setattr(isolation, "run", run)
    return commands_run


def test_isolated_node_rejoins_as_soon_as_all_nodes_are_reachable(isolation, monkeypatch, capsys):
    clock, commands_run = Clock(monkeypatch, isolation), record_commands(isolation, monkeypatch)
    monkeypatch.setattr(reachability, "is_reachable", lambda address: address != "127.0.0.2" or clock.now > 105)
    isolation.wait_and_rejoin(VALUES, 0)
    assert commands_run == [("systemctl", "start", "corosync.service", "pacemaker.service")]
    assert "back after 6 s" in capsys.readouterr().out


@pytest.mark.parametrize(("times", "seconds"), [(0, 30), (1, 60), (3, 300), (99, 300)])
def test_isolated_node_rejoins_after_a_growing_delay_if_nodes_stay_unreachable(
    isolation, monkeypatch, capsys, times, seconds
):
    Clock(monkeypatch, isolation)
    record_commands(isolation, monkeypatch)
    monkeypatch.setattr(reachability, "is_reachable", lambda _: False)
    isolation.wait_and_rejoin(VALUES, times)
    assert f"back after {seconds} s" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("state", "killed"),
    [
        ("inactive\ninactive\n", []),
        ("deactivating\ndeactivating\n", ["pacemaker.service", "corosync.service"]),
        ("", ["pacemaker.service", "corosync.service"]),  # systemd did not answer: unknown is not stopped
    ],
)
def test_node_that_isolates_itself_kills_pacemaker_and_corosync_if_they_do_not_stop(
    isolation, monkeypatch, state, killed
):
    Clock(monkeypatch, isolation)
    commands_run = record_commands(isolation, monkeypatch, state)
    isolation.stop_cluster_daemons()
    assert commands_run[0] == ("systemctl", "--no-block", "stop", "pacemaker.service", "corosync.service")
    assert [args[-1] for args in commands_run if args[1] == "kill"] == killed


class StopLoopError(Exception):
    """Ends an endless loop."""


def run_main_loop(isolation, monkeypatch, *counts):
    """Run ``main`` while Corosync forms these memberships, one per round. Return the systemctl actions."""
    clock, commands_run = Clock(monkeypatch, isolation), record_commands(isolation, monkeypatch)
    pending = list(counts)

    def sleep(seconds):
        clock.now += seconds
        if not commands_run:
            if not pending:
                raise StopLoopError
            log_memberships(*filter(None, [pending.pop(0)]))
        elif commands_run and commands_run[-1][1] == "start":
            raise StopLoopError

    clock.sleep = sleep
    for module in (isolation, commands):
        monkeypatch.setattr(module, "time", SimpleNamespace(monotonic=lambda: clock.now, sleep=sleep))
    monkeypatch.setattr(reachability, "is_reachable", lambda _: True)
    with pytest.raises(StopLoopError):
        isolation.main(VALUES)
    return [args[1] for args in commands_run if args[1] in ("--no-block", "start", "kill")]


def test_node_with_flapping_membership_stops_and_restarts_its_cluster_daemons(isolation, monkeypatch):
    assert run_main_loop(isolation, monkeypatch, 1, 1) == ["--no-block", "start"]


@pytest.mark.parametrize("counts", [(3, 2, 2, 2), (1,), (2, 1), (1, 3)])
def test_node_without_flapping_membership_does_not_isolate_itself(isolation, monkeypatch, counts):
    assert run_main_loop(isolation, monkeypatch, *counts) == []


def test_restarted_self_isolation_service_starts_corosync_and_pacemaker_if_it_had_left_them_stopped(
    isolation, monkeypatch
):
    isolation.ISOLATION_MARKER_PATH.parent.mkdir(parents=True)
    isolation.ISOLATION_MARKER_PATH.touch()
    assert run_main_loop(isolation, monkeypatch, 3) == ["start"]
    assert not isolation.ISOLATION_MARKER_PATH.exists()


def test_node_with_a_broken_network_link_to_a_peer_restarts_corosync_and_pacemaker(isolation, monkeypatch):
    monkeypatch.setattr(isolation, "needs_isolation_for_broken_link", lambda _: True)
    assert run_main_loop(isolation, monkeypatch, 3, 1, None, None, None) == ["--no-block", "start"]


def test_flapping_node_does_not_isolate_itself_in_maintenance_mode(isolation, monkeypatch):
    monkeypatch.setattr(maintenance, "is_enabled", lambda: True)
    assert run_main_loop(isolation, monkeypatch, 1, 1) == []


@pytest.mark.parametrize(("members", "is_frozen"), [(3, True), (1, False)])
def test_node_isolating_itself_with_sbd_sends_corosync_sigstop_only_if_it_had_been_in_the_majority(
    isolation, monkeypatch, members, is_frozen
):
    commands_run = []

    def run(*args, seconds):  # noqa: ARG001 (the real function's name for it)
        commands_run.append(args)
        if "--no-block" in args:
            raise StopLoopError
        return SimpleNamespace(stdout="active\n")

    Clock(monkeypatch, isolation)
    monkeypatch.setattr(isolation, "run", run)
    log_memberships(members)
    memberships = isolation.MembershipHistory(VALUES)
    monkeypatch.setattr(isolation, "MembershipHistory", lambda _: memberships)
    log_memberships(1, 1)
    with pytest.raises(StopLoopError):
        isolation.main(VALUES)
    assert any("STOP" in args for args in commands_run) == is_frozen
