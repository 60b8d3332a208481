"""Measurement of the offset between a node's clock and the control machine's.

It allows for the round-trip time, so that a slow answer is not mistaken for a wrong clock.
"""

import time
from collections.abc import Mapping
from dataclasses import replace
from statistics import median

from pyinfra.api.command import StringCommand
from pyinfra.context import inventory

from webha.machine.state import Machine
from webha.run import fact_cache
from webha.run.remote import run_or_none

MAX_ATTEMPTS = 3
FAST_ROUND_TRIP_SECONDS = 0.2  # an answer this fast is precise enough to need no further attempt
CLOCK_TIMEOUT_SECONDS = 20


def refine_clock_offsets(machines: Mapping[str, Machine | None], max_skew: float) -> dict[str, Machine | None]:
    """Return ``machines``, with their clock offsets measured again if they differ by over ``max_skew``.

    Each new offset is the value within its measured range that is closest to the median of all nodes.
    """
    offsets = [machine.clock_offset for machine in machines.values() if machine is not None]
    if not offsets or max(offsets) - min(offsets) <= max_skew:
        return dict(machines)
    offset_ranges = {name: measure_offset_range(name) for name, machine in machines.items() if machine is not None}
    midpoints = [sum(bounds) / 2 for bounds in offset_ranges.values() if bounds is not None]
    median_offset = median(midpoints) if midpoints else 0.0
    return {
        name: replace(machine, clock_offset=min(max(median_offset, offset_range[0]), offset_range[1]))
        if machine is not None and (offset_range := offset_ranges[name]) is not None
        else machine
        for name, machine in machines.items()
    }


def measure_offset_range(name: str) -> tuple[float, float] | None:
    """Return the lower and upper bound of a node's clock offset in seconds, or None without an answer.

    A positive offset means that the node is ahead of the control machine.
    """
    bounds: tuple[float, float] | None = None
    for _ in range(MAX_ATTEMPTS):
        start = time.time()
        with fact_cache.read_only():
            lines = run_or_none(inventory.get_host(name), StringCommand("date", "+%s.%N"), CLOCK_TIMEOUT_SECONDS)
        end = time.time()
        try:
            node_time = float((lines or [""])[-1])
        except ValueError:
            continue
        low, high = node_time - end, node_time - start
        bounds = (low, high) if bounds is None else (max(low, bounds[0]), min(high, bounds[1]))
        if end - start <= FAST_ROUND_TRIP_SECONDS:
            break
    return bounds
