"""The guard queries Corosync less while the cluster is calm."""

from dataclasses import replace

import pytest

from webha_node.failover import guard
from webha_node.system import votequorum

from .test_guard import VALUES, FakeCorosync, StopLoopError


def test_corosync_is_queried_about_other_nodes_only_when_the_vote_total_changes(monkeypatch):
    library, queried = FakeCorosync([1] * 4), []
    both, one_lost = (
        {2: votequorum.NODE_STATE_MEMBER, 3: votequorum.NODE_STATE_MEMBER},
        {2: votequorum.NODE_STATE_MEMBER, 3: votequorum.NODE_STATE_DEAD},
    )
    library.peers, library.number, getinfo = [both, both, one_lost, both], 1, library.votequorum_getinfo

    def count_queries(handle, node, info):
        queried.append(node)
        info._obj.state = votequorum.NODE_STATE_MEMBER
        return getinfo(handle, node, info)

    library.votequorum_getinfo = count_queries
    monkeypatch.setattr(votequorum.ctypes, "CDLL", lambda _name: library)
    corosync = votequorum.Votequorum(VALUES.nodes)
    assert [len(corosync.query_membership().members) for _ in range(4)] == [3, 3, 2, 3]
    assert queried == [0, 2, 3, 0, 0, 2, 3, 0, 2, 3]


def test_quorum_is_polled_less_often_only_while_all_nodes_are_up_and_corosync_logs_no_change(monkeypatch):
    both, one_lost = (
        {2: votequorum.NODE_STATE_MEMBER, 3: votequorum.NODE_STATE_MEMBER},
        {2: votequorum.NODE_STATE_MEMBER, 3: votequorum.NODE_STATE_DEAD},
    )
    library, sleeps = FakeCorosync([1] * 5), []
    library.peers, library.number = [both, both, both, both, one_lost], 1
    monkeypatch.setattr(votequorum.ctypes, "CDLL", lambda _name: library)
    quorum = guard.QuorumMonitor(replace(VALUES, detection=8.0))
    quorum.departures.update_from_log = iter([False, True, False, False, False]).__next__
    quorum._start_connection_cleanup = lambda _: None
    monkeypatch.setattr(guard.time, "monotonic", iter([1, 2, 3, 100, 101, 102, 103]).__next__)
    monkeypatch.setattr(guard.time, "sleep", sleeps.append)
    with pytest.raises(StopLoopError):
        quorum.poll_forever()
    assert sleeps[:5] == [0.5, 0.05, 0.05, 0.5, 0.05]
