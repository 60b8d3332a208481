"""Polling a node during planned work must leave it CPU time."""

import time

import pytest

from webha.upkeep import jobs


@pytest.mark.parametrize(("poll_seconds", "pause"), [(0.1, 1), (4, 4), (60, jobs.MAX_POLL_PAUSE_SECONDS)])
def test_polling_a_node_pauses_as_long_as_the_last_poll_took_between_a_minimum_and_a_maximum(
    monkeypatch, poll_seconds, pause
):
    pauses = []
    monkeypatch.setattr(time, "monotonic", lambda: poll_seconds)
    monkeypatch.setattr(jobs.concurrency, "sleep", pauses.append)
    jobs.pause_after_poll(0, 1)
    assert pauses == [pause]
