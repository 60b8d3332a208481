"""When the guard releases the VIP, and that it removes no other address."""

import ctypes
import os
import subprocess
import threading
import time
from types import SimpleNamespace

import pytest

from lab.patience import scale_timeout
from tests.unit.stubs import fake_program
from webha_node.failover import guard, reaper
from webha_node.system import votequorum

VIP = "10.0.0.250"
NODES = {"nodoha": "10.0.0.133", "nodoha2": "10.0.0.134", "nodoha3": "10.0.0.135"}
VALUES = guard.Values("nodoha", NODES, VIP, patience=1.5, detection=2.2, confirm=0.15)


@pytest.mark.parametrize(
    ("gap", "silence", "lost", "expected"),
    [
        (0.1, 0.1, False, None),
        (2.2, 1.5, False, None),
        (2.3, 0.1, False, "this node was frozen for 2.3 s"),
        (2.3, 9.9, True, "this node was frozen for 2.3 s"),
        (0.1, 0.1, True, "no longer in the majority"),
        (0.1, 1.6, False, "no quorum reported by Corosync for 1.6 s"),
    ],
)
def test_reason_for_giving_up_the_vip_names_a_node_freeze_a_lost_majority_or_an_unresponsive_corosync(
    gap, silence, lost, expected
):
    reason = guard.find_release_reason(gap, silence, lost, VALUES)
    assert (reason is None) is (expected is None)
    assert expected is None or expected in reason


def format_ip_output(*addresses):
    """`ip -4 -o address show` of a node; eth0 and eth1 in turn."""
    lines = [
        f"{i}: eth{i % 2}    inet {address} brd 10.0.0.255 scope global eth{i % 2}\\       valid_lft forever "
        "preferred_lft forever"
        for i, address in enumerate(addresses, 2)
    ]
    return "1: lo    inet 127.0.0.1/8 scope host lo\\       valid_lft forever\n" + "\n".join(lines)


@pytest.fixture
def run_release(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    processes = []
    monkeypatch.setattr(
        subprocess,
        "Popen",
        lambda *args, real=subprocess.Popen, **kwargs: processes.append(real(*args, **kwargs)) or processes[-1],
    )

    def release_vip(addresses, vip=VIP, body=":"):
        (tmp_path / "shown").write_text(format_ip_output(*addresses))
        for name in ("done", "told"):
            (tmp_path / name).unlink(missing_ok=True)
        (tmp_path / "done").touch()
        fake_program(
            tmp_path, "ip", f'case $* in *show) cat {tmp_path}/shown ;; *) echo "$*" >> {tmp_path}/done ;; esac\n{body}'
        )
        fake_program(tmp_path, "attrd_updater", f'echo "$*" > {tmp_path}/told')
        guard.release_vip(vip, "because")
        for process in processes:
            process.wait(timeout=10)
        update_file = tmp_path / "told"
        return (tmp_path / "done").read_text().splitlines(), update_file.read_text() if update_file.exists() else ""

    return release_vip


def test_releasing_the_vip_removes_only_that_address_from_its_interface(run_release, capfd):
    commands, _ = run_release(["10.0.0.133/24", "10.0.0.250/24", "10.0.0.25/24"])
    assert commands == ["address del 10.0.0.250/24 dev eth1"]
    assert capfd.readouterr().out == "released 10.0.0.250: because\n"


@pytest.mark.parametrize(
    ("vip", "addresses"),
    [
        ("10.0.0.25", ["10.0.0.250/24"]),
        ("10.0.0.250", ["10.0.0.25/24", "110.0.0.250/24", "10.0.0.1 peer 10.0.0.250/32"]),
        ("10.0.0.250", []),
    ],
)
def test_releasing_the_vip_leaves_similar_looking_addresses_alone(run_release, capfd, vip, addresses):
    assert run_release(addresses, vip) == ([], "")
    assert capfd.readouterr().out == ""


def test_releasing_the_vip_removes_it_with_every_prefix_length_it_was_added_with(run_release):
    assert run_release(["10.0.0.250/32", "10.0.0.250/24"])[0] == [
        "address del 10.0.0.250/32 dev eth0",
        "address del 10.0.0.250/24 dev eth1",
    ]


def test_releasing_the_vip_removes_it_from_both_of_two_interfaces(run_release):
    assert run_release(["10.0.0.250/24", "10.0.0.250/24"])[0] == [
        "address del 10.0.0.250/24 dev eth0",
        "address del 10.0.0.250/24 dev eth1",
    ]


def test_giving_up_the_vip_sets_the_nodes_health_score_in_pacemaker_to_zero(run_release):
    assert run_release(["10.0.0.250/24"])[1] == "-n webha-ready -U 0 -d 0\n"


def test_releasing_the_vip_does_not_wait_for_a_hung_pacemaker_and_limits_the_call(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    (tmp_path / "shown").write_text(format_ip_output("10.0.0.250/24"))
    fake_program(tmp_path, "ip", f"case $* in *show) cat {tmp_path}/shown ;; esac")
    fake_program(
        tmp_path,
        "timeout",
        f'echo "$*" > {tmp_path}/told.new; mv {tmp_path}/told.new {tmp_path}/told; exec sleep {scale_timeout(3)}',
    )
    started_at = time.monotonic()
    guard.release_vip(VIP, "because")
    assert time.monotonic() - started_at < scale_timeout(2)
    while not (tmp_path / "told").exists():
        assert time.monotonic() - started_at < scale_timeout(10)
        time.sleep(0.01)
    assert (tmp_path / "told").read_text() == "-k 1 8 attrd_updater -n webha-ready -U 0 -d 0\n"


class StopLoopError(BaseException):
    """Ends an endless loop."""


class FakeCorosync:
    """A fake libvotequorum.

    Each connection is a list of answers (1 for quorate, 0 for not), and breaks after the last one.
    """

    def __init__(self, *connections):
        self.connections, self.answers = list(connections), []
        self.peers, self.states = [], {}  # for each answer: the other nodes' states by ID
        self.finished, self.number = 0, 1

    def votequorum_initialize(self, _handle, callbacks):
        assert callbacks is None
        if not self.connections:
            raise StopLoopError
        self.answers = self.connections.pop(0)
        if self.answers is None:
            return 2  # CS_ERR_LIBRARY: corosync does not run
        self.answers = list(self.answers)
        return votequorum.CS_OK

    def votequorum_getinfo(self, _handle, node, info):
        if node:
            info._obj.state = self.states.get(node, 0)
            return votequorum.CS_OK if node in self.states else 12  # CS_ERR_NOT_EXIST
        if not self.answers:
            return 2
        self.states = self.peers.pop(0) if self.peers else self.states
        info._obj.node = self.number
        info._obj.votes[votequorum.TOTAL_VOTES_INDEX] = 1 + sum(
            state == votequorum.NODE_STATE_MEMBER for number, state in self.states.items() if number != self.number
        )
        info._obj.flags = 0b1101 | self.answers.pop(0) << 1  # the other flags mean other things
        return votequorum.CS_OK

    def votequorum_finalize(self, _handle):
        self.finished += 1


def run_quorum_monitor(monkeypatch, *connections, peers=(), number=1, departed=()):
    """Poll these connections. Return the monitor, and its ``quorum_lost`` after each answer."""
    quorum, lost_flags = guard.QuorumMonitor.__new__(guard.QuorumMonitor), []
    quorum.last_quorate_at, quorum.quorum_lost, quorum.loss_event = 0.0, False, threading.Event()
    library = FakeCorosync(*connections)
    monkeypatch.setattr(votequorum.ctypes, "CDLL", lambda _name: library)
    quorum.values, quorum.departures = VALUES, SimpleNamespace(update_from_log=lambda: None, names=set(departed))
    library.peers, library.number = list(peers), number
    clock = iter(range(1, 1000))
    monkeypatch.setattr(guard.time, "monotonic", lambda: next(clock))
    monkeypatch.setattr(
        guard.time,
        "sleep",
        lambda seconds: lost_flags.append(quorum.quorum_lost) if seconds < guard.POLL_SECONDS else None,
    )
    with pytest.raises(StopLoopError):
        quorum.poll_forever()
    quorum.finished = library.finished
    return quorum, lost_flags


def test_quorum_monitor_records_when_corosync_last_reported_quorum(monkeypatch):
    quorum, lost_flags = run_quorum_monitor(monkeypatch, [1, 1, 1])
    assert lost_flags == [False, False, False]
    assert quorum.last_quorate_at == 3
    assert not quorum.loss_event.is_set()


def test_saved_corosync_exit_status_is_deleted_once_the_node_has_quorum(monkeypatch, tmp_path):
    monkeypatch.setattr(guard, "COROSYNC_RESULT_PATH", tmp_path / "corosync.ended")
    for answers, exists in (([0, 0], True), ([0, 1], False)):
        guard.COROSYNC_RESULT_PATH.write_text("success")
        run_quorum_monitor(monkeypatch, answers)
        assert guard.COROSYNC_RESULT_PATH.exists() is exists


def test_quorum_monitor_reports_lost_quorum_immediately_and_until_it_returns(monkeypatch):
    quorum, lost_flags = run_quorum_monitor(monkeypatch, [1, 0, 0, 1])
    assert lost_flags == [False, True, True, False]
    assert quorum.last_quorate_at == 4
    assert quorum.loss_event.is_set()


def test_quorum_monitor_reports_no_loss_if_corosync_never_had_quorum(monkeypatch):
    quorum, lost_flags = run_quorum_monitor(monkeypatch, [0, 0, 0])
    assert lost_flags == [False, False, False]
    assert quorum.last_quorate_at == 0
    assert not quorum.loss_event.is_set()


def test_quorum_monitor_does_not_treat_a_corosync_restart_as_lost_quorum(monkeypatch):
    quorum, lost_flags = run_quorum_monitor(monkeypatch, [1, 0], [0, 0], [0, 1, 0])
    assert lost_flags == [False, True, False, False, False, False, True]
    assert quorum.quorum_lost is False  # the connection broke: the timeout applies from here on
    assert quorum.finished == 3


def test_quorum_monitor_keeps_reconnecting_while_corosync_is_not_running(monkeypatch):
    quorum, lost_flags = run_quorum_monitor(monkeypatch, None, None)
    assert (lost_flags, quorum.last_quorate_at, quorum.quorum_lost) == ([], 0, False)
    assert quorum.finished == 0


ALL_MEMBERS = {2: reaper.NODE_STATE_MEMBER, 3: reaper.NODE_STATE_MEMBER}
ONE_LOST = {2: reaper.NODE_STATE_MEMBER, 3: reaper.NODE_STATE_DEAD}


@pytest.mark.parametrize(
    ("quorate", "peers", "reaped"),
    [
        ([1, 1, 1, 1], [ALL_MEMBERS, ONE_LOST, ONE_LOST, ONE_LOST], [("nodoha3", "10.0.0.135")]),
        ([1, 1, 0, 0], [ALL_MEMBERS, ONE_LOST, ONE_LOST, ONE_LOST], []),  # it is this node that is lost
        ([1, 1, 1, 1], [ALL_MEMBERS, ONE_LOST, ALL_MEMBERS, ALL_MEMBERS], []),  # a member again
        ([1, 1, 1, 1], [{2: reaper.NODE_STATE_MEMBER}, ONE_LOST, ONE_LOST, ONE_LOST], []),  # never seen as a member
    ],
)
def test_tcp_connections_to_a_node_that_corosync_lost_are_destroyed_once(monkeypatch, quorate, peers, reaped):
    destroyed = []
    monkeypatch.setattr(reaper, "destroy_connections", lambda *args: destroyed.append(args))
    before = {*threading.enumerate()}
    run_quorum_monitor(monkeypatch, quorate, peers=peers)
    for thread in {*threading.enumerate()} - before:
        thread.join(timeout=5)
    assert destroyed == reaped


def test_tcp_connections_to_a_node_that_left_cleanly_are_kept(monkeypatch):
    destroyed = []
    monkeypatch.setattr(reaper, "destroy_connections", lambda *args: destroyed.append(args))
    quorum, _ = run_quorum_monitor(
        monkeypatch, [1, 1, 1, 1], peers=[ALL_MEMBERS, ONE_LOST, ONE_LOST, ONE_LOST], departed={"nodoha3"}
    )
    assert destroyed == []
    assert quorum.get_missing_and_departed_nodes() == ({"nodoha3"}, {"nodoha3"})


def test_connections_to_a_dead_node_are_kept_if_corosync_node_ids_differ_from_the_configured_ones(monkeypatch):
    """Corosync's configuration is older than these values, so ID 3 may be another node."""
    destroyed = []
    monkeypatch.setattr(reaper, "destroy_connections", lambda *args: destroyed.append(args))
    run_quorum_monitor(monkeypatch, [1, 1, 1, 1], peers=[ALL_MEMBERS, ONE_LOST, ONE_LOST, ONE_LOST], number=2)
    assert destroyed == []


def test_votequorum_info_struct_layout_matches_the_corosync_header():
    """corosync/votequorum.h: struct votequorum_info."""
    assert (
        votequorum.VotequorumInfo.node.offset,
        votequorum.VotequorumInfo.state.offset,
        votequorum.VotequorumInfo.flags.offset,
    ) == (0, 4, 28)
    assert ctypes.sizeof(votequorum.VotequorumInfo) == 292


def test_service_that_removes_the_vip_on_quorum_loss_exits_if_its_quorum_polling_crashes(monkeypatch):
    exit_codes = []
    quorum = guard.QuorumMonitor.__new__(guard.QuorumMonitor)
    monkeypatch.setattr(guard.os, "_exit", exit_codes.append)
    guard.run_or_exit(quorum.poll_forever)  # it has no values
    assert exit_codes == [1]


@pytest.mark.parametrize("body", ["exit 1", "exec sleep 9"], ids=["fails", "hangs"])
@pytest.mark.parametrize("subcommand", ["show", "del"])
def test_vip_removal_logs_an_error_and_does_not_update_pacemaker_if_the_ip_command_fails_or_hangs(
    tmp_path, monkeypatch, capfd, body, subcommand
):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(guard, "IP_COMMAND_TIMEOUT_SECONDS", 0.3)
    (tmp_path / "shown").write_text(format_ip_output("10.0.0.250/24"))
    fake_program(tmp_path, "ip", f"case $* in *{subcommand}*) {body} ;; esac; cat {tmp_path}/shown")
    fake_program(tmp_path, "attrd_updater", f"touch {tmp_path}/told")
    guard.release_vip(VIP, "because")
    assert capfd.readouterr().out.startswith("cannot release 10.0.0.250 yet: ip says ")
    assert not (tmp_path / "told").exists()
