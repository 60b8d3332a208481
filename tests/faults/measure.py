"""Compute outage figures from a client's requests."""

import bisect
import itertools
import math
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any


@dataclass(frozen=True)
class Request:
    """One request of the client. ``status`` is 0 if it got no response in time. Times are in seconds."""

    kind: str
    number: int
    begin: float
    end: float
    status: int
    node: str
    operation: str = ""  # what a write did to the file ``name``, besides adding its row and its numbered file
    name: str = ""

    @property
    def good(self) -> bool:
        """Whether the request succeeded."""
        return self.status == 200


def compute_longest_gap(requests: Iterable[Request], start: float, stop: float) -> float:
    """Return the longest time between two successful responses. ``start`` and ``stop`` count as responses."""
    ends = sorted(request.end for request in requests if request.good and start <= request.end <= stop)
    times = [start, *ends, stop]
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def summarize_requests(requests: list[Request], start: float, stop: float) -> dict[str, Any]:
    """Return the outage, error and latency figures between ``start`` (the fault) and ``stop``."""
    reads = [request for request in requests if request.kind == "read"]
    writes = [request for request in requests if request.kind == "write"]
    during = [request for request in requests if start <= request.begin <= stop]
    good = sorted(request.end - request.begin for request in during if request.good)
    return {
        "gap_s": round(compute_longest_gap(requests, start, stop), 2),
        "read_gap_s": round(compute_longest_gap(reads, start, stop), 2),
        "write_gap_s": round(compute_longest_gap(writes, start, stop), 2),
        "requests": len(during),
        "errors": sum(not request.good for request in during),
        "p99_ms": round(1000 * good[int(len(good) * 0.99)]) if good else None,
        "acknowledged_writes": sum(request.good for request in writes),
    }


def compute_error_percent(requests: Iterable[Request], start: float, stop: float) -> float | None:
    """Return the percentage of failed requests among those sent between ``start`` and ``stop``; None if none was."""
    failed = [not request.good for request in requests if start <= request.begin <= stop]
    return round(100 * sum(failed) / len(failed), 2) if failed else None


Span = tuple[float, float]
BACK_AND_FORTH = 2.0  # seconds; a virtual IP that comes back later has moved twice


def subtract_spans(spans: Iterable[Span], holes: Iterable[Span]) -> list[Span]:
    """Return the parts of ``spans`` that are in no hole."""
    remaining = sorted(spans)
    for start, stop in holes:
        remaining = [
            part
            for begin, end in remaining
            for part in ((begin, min(end, start)), (max(begin, stop), end))
            if part[0] < part[1]
        ]
    return remaining


def compute_overlap(spans: Mapping[str, Iterable[Span]]) -> float:
    """Return the total time in which two or more spans overlap."""
    changes = sorted(
        (moment, step)
        for node_spans in spans.values()
        for span in node_spans
        for moment, step in zip(span, (1, -1), strict=True)
    )
    total, depth, since = 0.0, 0, 0.0
    for moment, step in changes:
        if depth > 1:
            total += moment - since
        depth, since = depth + step, moment
    return total


def compute_covered_time(spans: Iterable[Span]) -> float:
    """Return how much time the spans cover."""
    total, covered = 0.0, float("-inf")
    for begin, end in sorted(spans):
        total += max(0.0, end - max(begin, covered))
        covered = max(covered, end)
    return total


def compute_dual_serving_time(requests: Iterable[Request]) -> float:
    """Return how long two nodes served requests at the same time.

    If node A responds, then B, and then A responds to a request that started after that, both served from B's response
    until that request. This counts only within two seconds, because the virtual IP may move and move back.
    """
    good = sorted((request for request in requests if request.good and request.node), key=lambda request: request.begin)
    begins = [request.begin for request in good]
    spans = []
    for index, current in enumerate(good):
        recent = good[bisect.bisect_right(begins, current.begin - BACK_AND_FORTH) : index]
        first = min((request.end for request in recent if request.node == current.node), default=None)
        between = [
            request.end
            for request in recent
            if request.node != current.node
            and request.end <= current.begin
            and first is not None
            and first <= request.begin
        ]
        if between:
            spans.append((min(between), current.begin))
    return compute_covered_time(spans)


def find_detection_time(journal: str, fault_time: float) -> float | None:
    """Return the seconds from the fault until Corosync logged a lost node. The journal has monotonic timestamps."""
    # Corosync's notice when the token timed out, as journalctl -o short-monotonic prints it: "[  123.456789] host
    # corosync[…".
    times = re.findall(r"^\[ *([\d.]+)\] .*A processor failed, forming new configuration", journal, re.MULTILINE)
    return next((round(float(moment) - fault_time, 2) for moment in times if float(moment) >= fault_time), None)


def count_per_second(requests: Iterable[Request], zero: float, start: float, stop: float) -> dict[str, Any]:
    """Count successes (by response time) and failures (by request time) per second, relative to ``zero``."""
    first, last = math.floor(start - zero), math.ceil(stop - zero)
    good, errors = [0] * (last - first), [0] * (last - first)
    for request in requests:
        counted, moment = (good, request.end) if request.good else (errors, request.begin)
        second = math.floor(moment - zero) - first
        if 0 <= second < len(counted):
            counted[second] += 1
    return {"from": first, "good": good, "errors": errors}
