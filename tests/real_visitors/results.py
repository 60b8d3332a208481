"""Summarize the judged answers of a period."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from statistics import mean, median, quantiles
from typing import Any

from tests.real_visitors.judge import PROBLEMS
from tests.real_visitors.servers import CLUSTER

type Result = dict[str, Any]
_COMPARED = ("mean_ms", "median_ms", "p95_ms", "php_cpu_s")


@dataclass(frozen=True)
class Sample:
    """A judged answer. ``problem`` is one of PROBLEMS, or empty."""

    server: str
    is_person: bool
    is_hit: bool
    first_byte_seconds: float
    problem: str


def summarize_speed(samples: Sequence[Sample]) -> Result:
    """Return the share of hits, and the times to the first byte of the requests that did not fail."""
    times = [1000 * sample.first_byte_seconds for sample in samples if sample.problem != "failed"]
    if not times:
        return {"pages": len(samples)}
    return {
        "pages": len(samples),
        "hits": round(mean(sample.is_hit for sample in samples), 3),
        "mean_ms": round(mean(times), 1),
        "median_ms": round(median(times), 1),
        "p95_ms": round(quantiles(times, n=20, method="inclusive")[-1], 1),
    }


def summarize_period(samples: Sequence[Sample], cpu_seconds: Mapping[str, float]) -> Result:
    """Return each server's figures, and the cluster's ratios to each peer. Problems include the crawler's."""
    result: Result = {}
    for server, seconds in cpu_seconds.items():
        own = [sample for sample in samples if sample.server == server]
        result[server] = summarize_speed([sample for sample in own if sample.is_person])
        result[server] |= {problem: sum(sample.problem == problem for sample in own) for problem in PROBLEMS}
        result[server]["php_cpu_s"] = round(seconds, 1)
        result[server]["crawler"] = summarize_speed([sample for sample in own if not sample.is_person])
    if cluster := result.get(CLUSTER):
        for peer in [server for server in cpu_seconds if server != CLUSTER]:
            names = [name for name in _COMPARED if name in cluster and result[peer].get(name)]
            result[f"{CLUSTER} / {peer}"] = {name: round(cluster[name] / result[peer][name], 2) for name in names}
    return result


def format_progress(result: Result) -> str:
    return "; ".join(
        f"{server} {figures.get('hits', 0):.0%} hits, mean {figures.get('mean_ms')} ms, CPU {figures['php_cpu_s']} s, "
        + ", ".join(f"{figures[problem]} {problem}" for problem in PROBLEMS)
        for server, figures in result.items()
        if "pages" in figures
    )
