"""Polling a node during planned work must leave it CPU time."""

import time

import pytest

from webha.upkeep import work


@pytest.mark.parametrize(("poll_seconds", "pause"), [(0.1, 1), (4, 4), (60, work.MAX_PAUSE)])
def test_a_slow_poll_is_followed_by_as_long_a_pause_within_limits(monkeypatch, poll_seconds, pause):
    pauses = []
    monkeypatch.setattr(time, "monotonic", lambda: poll_seconds)
    monkeypatch.setattr(work.gevent, "sleep", pauses.append)
    work.pause_after_poll(0, 1)
    assert pauses == [pause]
