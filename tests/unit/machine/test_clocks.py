"""A slow answer is no wrong clock, and a wrong clock is one however slow the answer."""

import time
from types import SimpleNamespace

import pytest

from webha.machine import clocks

from .test_machines import machine

SEEN = {"a": machine(1), "b": machine(2, clock_offset=-2.3), "c": machine(3)}


@pytest.fixture
def nodes(monkeypatch):
    """Return a function that sets by how much each node's clock is ahead, and how long its answer takes."""

    def they(**named):
        monkeypatch.setattr(clocks, "inventory", SimpleNamespace(get_host=lambda name: name))

        def said(name, _command, _seconds):
            ahead, slow = named[name]
            time.sleep(slow)
            return [f"{time.time() + ahead:.9f}"]

        monkeypatch.setattr(clocks, "run_or_none", said)
        return {
            name: one.clock_offset
            for name, one in clocks.refine_clock_offsets({name: SEEN[name] for name in named}, 1.0).items()
        }

    return they


def test_slow_answer_from_a_node_is_not_mistaken_for_clock_skew(nodes):
    found = nodes(a=(0.0, 0.0), b=(0.0, 0.4), c=(0.0, 0.0))
    assert abs(found["a"] - found["b"]) < 0.1


@pytest.mark.parametrize("slow", [0.0, 0.3])
def test_clock_skew_is_detected_even_if_the_node_answers_slowly(nodes, slow):
    found = nodes(a=(0.0, 0.0), b=(-2.0, slow))
    assert 1.5 < found["a"] - found["b"] < 2.1


def test_node_clocks_are_not_measured_again_if_they_agree(monkeypatch):
    monkeypatch.setattr(clocks, "run_or_none", None)
    same = {"a": SEEN["a"], "b": SEEN["a"], "c": None}
    assert clocks.refine_clock_offsets(same, 1.0) == same
