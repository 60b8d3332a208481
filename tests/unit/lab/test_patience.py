"""Scaling the lab's timeouts to the machine's speed."""

from functools import cache

import pytest

from lab import patience


@pytest.mark.parametrize(
    ("seconds", "slowness", "factor"),
    [([0.1], 0.4, 1.0), ([0.25], 1.0, 1.0), ([0.9, 0.2], 0.8, 1.0), ([1.0, 1.5], 4.0, 4.0)],
    ids=["a faster one", "the usual one", "busy for a moment", "a quarter of it"],
)
def test_integration_test_timeouts_are_extended_only_if_two_cpu_speed_measurements_are_both_slow(
    monkeypatch, seconds, slowness, factor
):
    monkeypatch.delenv("WEBHA_PATIENCE", raising=False)
    monkeypatch.setattr(patience, "_time_cpu_benchmark", iter(seconds).__next__)
    monkeypatch.setattr(patience, "measure_slowdown", cache(patience.measure_slowdown.__wrapped__))
    assert (patience.measure_slowdown(), patience.get_timeout_factor()) == (slowness, factor)
