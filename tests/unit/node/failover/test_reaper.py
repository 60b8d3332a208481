"""Which nodes count as lost, so that the TCP connections to them are destroyed."""

import os

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover.reaper import (
    MAX_LOSS_AGE_SECONDS,
    NODE_STATE_DEAD,
    NODE_STATE_LEAVING,
    NODE_STATE_MEMBER,
    LostNodeTracker,
    destroy_connections,
)

NODES = ("nodoha", "nodoha2", "nodoha3")
CONFIRM_SECONDS = 0.15
ALL_MEMBERS, ONE_LOST, ONE_LEAVING = (
    {"nodoha": NODE_STATE_MEMBER, "nodoha2": NODE_STATE_MEMBER, "nodoha3": state}
    for state in (NODE_STATE_MEMBER, NODE_STATE_DEAD, NODE_STATE_LEAVING)
)


def detect_lost(*observations, quorate=True):
    """Return the nodes that are declared lost after ``observations`` (states, time)."""
    tracker = LostNodeTracker(NODES, CONFIRM_SECONDS)
    return [name for states, now in observations for name in tracker.detect_lost_nodes(states, quorate, now)]


def test_dead_node_is_reported_as_lost_only_once_and_only_after_a_confirmation_delay():
    assert detect_lost((ALL_MEMBERS, 0.0), (ONE_LOST, 1.0), (ONE_LOST, 1.0 + CONFIRM_SECONDS / 2)) == []
    assert detect_lost(
        (ALL_MEMBERS, 0.0), (ONE_LOST, 1.0), (ONE_LOST, 1.01 + CONFIRM_SECONDS), (ONE_LOST, 2.0), (ONE_LOST, 9.0)
    ) == ["nodoha3"]


def test_node_without_quorum_does_not_declare_other_nodes_lost():
    tracker = LostNodeTracker(NODES, CONFIRM_SECONDS)
    tracker.detect_lost_nodes(ALL_MEMBERS, True, 0.0)
    assert tracker.detect_lost_nodes(ONE_LOST, True, 1.0) == []  # the loss is seen before quorum goes
    for second in (1.2, 5.0, 99.0):
        assert tracker.detect_lost_nodes(ONE_LOST, False, second) == []


@pytest.mark.parametrize(("quorate_at", "lost"), [(2.0, ["nodoha3"]), (1.0 + MAX_LOSS_AGE_SECONDS + 1, [])])
def test_node_that_died_during_a_quorum_loss_is_declared_lost_only_if_quorum_returns_soon(quorate_at, lost):
    """This node is briefly alone, then in a membership of two. The third node is dead throughout."""
    tracker = LostNodeTracker(NODES, CONFIRM_SECONDS)
    tracker.detect_lost_nodes(ALL_MEMBERS, True, 0.0)
    tracker.detect_lost_nodes(
        {"nodoha": NODE_STATE_MEMBER, "nodoha2": NODE_STATE_DEAD, "nodoha3": NODE_STATE_DEAD}, False, 1.0
    )
    assert tracker.detect_lost_nodes(ONE_LOST, False, 1.5) == []
    assert tracker.detect_lost_nodes(ONE_LOST, True, quorate_at) == lost
    assert tracker.detect_lost_nodes(ONE_LOST, True, quorate_at + 1) == []


def test_two_dead_nodes_are_both_declared_lost():
    states = {"nodoha": NODE_STATE_DEAD, "nodoha2": NODE_STATE_DEAD, "nodoha3": NODE_STATE_MEMBER}
    assert detect_lost((ALL_MEMBERS, 0.0), (states, 1.0), (states, 2.0)) == ["nodoha", "nodoha2"]


def test_node_that_leaves_corosync_cleanly_is_not_declared_lost():
    """Only its Corosync stops, for a planned restart for example. Galera and Gluster keep running there."""
    assert detect_lost((ALL_MEMBERS, 0.0), (ONE_LEAVING, 1.0), (ONE_LOST, 1.1), (ONE_LOST, 9.0)) == []


def test_node_that_rejoins_and_dies_again_is_declared_lost_again():
    observations = [
        (ALL_MEMBERS, 0.0),
        (ONE_LOST, 1.0),
        (ONE_LOST, 2.0),
        (ALL_MEMBERS, 3.0),
        (ONE_LOST, 5.0),
        (ONE_LOST, 6.0),
    ]
    assert detect_lost(*observations) == ["nodoha3", "nodoha3"]


def test_node_that_rejoins_quickly_is_not_declared_lost():
    assert (
        detect_lost((ALL_MEMBERS, 0.0), (ONE_LOST, 1.0), (ALL_MEMBERS, 1.01 + CONFIRM_SECONDS), (ALL_MEMBERS, 9.0))
        == []
    )


@pytest.mark.parametrize("unknown", [{}, {"nodoha3": 0}, {"nodoha3": NODE_STATE_LEAVING}, {"nodoha4": NODE_STATE_DEAD}])
def test_node_whose_corosync_state_is_unknown_or_leaving_is_not_declared_lost(unknown):
    states = {"nodoha": NODE_STATE_MEMBER, "nodoha2": NODE_STATE_MEMBER} | unknown
    assert detect_lost((ALL_MEMBERS, 0.0), (states, 1.0), (states, 9.0)) == []


def test_node_that_was_never_a_corosync_member_is_not_declared_lost():
    assert detect_lost((ONE_LOST, 0.0), (ONE_LOST, 1.0), (ONE_LOST, 9.0)) == []


def test_tcp_connections_to_a_lost_node_are_destroyed_and_their_count_is_logged(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    output = 'printf "ESTAB 0 0 a b\\nESTAB 0 0 a c\\n"'
    fake_program(tmp_path, "ss", f'echo "$*" >> {tmp_path}/done\n{output}')
    destroy_connections("nodoha3", "10.0.0.135")
    assert (tmp_path / "done").read_text() == "-H -t -K dst 10.0.0.135 and sport != :694 and dport != :694\n"
    assert capsys.readouterr().out == "nodoha3 (10.0.0.135) is lost: 2 connections to it destroyed\n"


def test_failure_of_ss_to_destroy_connections_to_a_lost_node_is_logged(tmp_path, monkeypatch, capsys):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    fake_program(tmp_path, "ss", "echo no right >&2; exit 2")
    destroy_connections("nodoha3", "10.0.0.135")
    assert capsys.readouterr().out == "nodoha3 (10.0.0.135) is lost: the connections to it stay: ss says no right\n"
