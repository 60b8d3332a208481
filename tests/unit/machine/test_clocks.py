"""Measuring clock skew between nodes independently of how fast they answer."""

import time
from types import SimpleNamespace

import pytest

from webha.machine import clocks

from .test_machines import build_machine

MACHINES = {"a": build_machine(1), "b": build_machine(2, clock_offset=-2.3), "c": build_machine(3)}


@pytest.fixture
def measure_offsets(monkeypatch):
    """Return a function that measures the offsets, given each node's real offset and the delay of its answer."""

    def measure(**clocks_by_node):
        monkeypatch.setattr(clocks, "inventory", SimpleNamespace(get_host=lambda name: name))

        def read_clock(name, _command, _seconds):
            ahead, delay = clocks_by_node[name]
            time.sleep(delay)
            return [f"{time.time() + ahead:.9f}"]

        monkeypatch.setattr(clocks, "run_or_none", read_clock)
        return {
            name: machine_state.clock_offset
            for name, machine_state in clocks.refine_clock_offsets(
                {name: MACHINES[name] for name in clocks_by_node}, 1.0
            ).items()
        }

    return measure


def test_slow_answer_from_a_node_is_not_mistaken_for_clock_skew(measure_offsets):
    offsets = measure_offsets(a=(0.0, 0.0), b=(0.0, 0.4), c=(0.0, 0.0))
    assert abs(offsets["a"] - offsets["b"]) < 0.1


@pytest.mark.parametrize("delay", [0.0, 0.3])
def test_clock_skew_is_detected_even_if_the_node_answers_slowly(measure_offsets, delay):
    offsets = measure_offsets(a=(0.0, 0.0), b=(-2.0, delay))
    assert 1.5 < offsets["a"] - offsets["b"] < 2.1


def test_node_clocks_are_not_measured_again_if_they_agree(monkeypatch):
    monkeypatch.setattr(clocks, "run_or_none", None)
    agreeing = {"a": MACHINES["a"], "b": MACHINES["a"], "c": None}
    assert clocks.refine_clock_offsets(agreeing, 1.0) == agreeing
