"""The node program behind ``webha traffic``. It prints the reports that docs/site-slow.md describes, as JSON."""

import json
import sys
import time
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby
from typing import Any

from webha_node.bricks.model import Values
from webha_node.monitor.traffic import store
from webha_node.monitor.traffic.advice import describe_incident
from webha_node.monitor.traffic.causes import RECENT_SECONDS, Incident, IncidentFinder, Kind, measure_harm
from webha_node.monitor.traffic.tally import (
    BYPASS,
    CLOSED,
    FILE,
    HIT,
    MISS,
    OVERLOADED,
    PAGE_RESULTS,
    SEPARATOR,
    SLOT_SECONDS,
    Entry,
    Subject,
    Tally,
)
from webha_node.protocol import ReadTraffic
from webha_node.system import sites

__all__ = ["Values", "build_reports", "main"]

PLOT_STEP_SECONDS = 900
_LISTED_ENTRIES, _KEPT_KEYS = 10, 500
_KINDS_IN_CODE = (Kind.ERRORS, Kind.CODE, Kind.QUERY, Kind.URL, Kind.COOKIE, Kind.UNCACHEABLE)
_PLOTTED_SUBJECTS = (Subject.RESULTS, Subject.DURATIONS, Subject.FAILURES)
# The report's lists, each with the names of its keys' parts.
_LISTS: dict[str, tuple[Subject, *tuple[str, ...]]] = {
    "clients": (Subject.CLIENTS, "address"),
    "agents": (Subject.AGENTS, "agent"),
    "uncached": (Subject.REASONS, "reason"),
    "waits": (Subject.TRACES, "component", "activity", "file"),
    "hosts": (Subject.HOSTS, "host"),
    "queries": (Subject.QUERIES, "query"),
    "cron_jobs": (Subject.CRON_JOBS, "job"),
    "fatal_errors": (Subject.FATAL_ERRORS, "component", "message", "place"),
}
_URL_LISTS = {"urls": Subject.URLS, "slow_urls": Subject.SLOW, "failed_urls": Subject.FAILURES}


def _sum_minutes(records: Iterable[store.Record]) -> Iterator[tuple[int, Tally]]:
    for at, minute in groupby(records, key=lambda record: record.at // 60 * 60):
        tally = Tally()
        for record in minute:
            tally.merge(record.tables)
        yield at, tally


def _list_entries(entries: Iterable[Entry], *names: str) -> list[dict[str, Any]]:
    return [
        dict(zip(names, entry.key.split(SEPARATOR), strict=True), count=entry.number, seconds=round(entry.seconds, 1))
        for entry in list(entries)[:_LISTED_ENTRIES]
    ]


def _summarize(tally: Tally) -> dict[str, Any]:
    return {
        "requests": tally.count(Subject.RESULTS),
        "pages": tally.count(Subject.RESULTS, PAGE_RESULTS),
        "errors": tally.count(Subject.FAILURES) + tally.count(Subject.RESULTS, [OVERLOADED]),
        "median_ms": tally.compute_percentile(0.5),
        "p95_ms": tally.compute_percentile(0.95),
        "hit_rate": tally.compute_hit_rate(),
    }


def _describe_cause(incident: Incident, label: str, updates: Sequence[int], until: float) -> dict[str, Any]:
    cause, step = describe_incident(incident, label)
    since = min(incident.harm)
    return {
        "kind": incident.kind,
        "cause": cause,
        "step": step,
        "since": since,
        "until": min(max(incident.harm) + 60, round(until)),
        "has_ended": not measure_harm(incident, until)[0],
        "requests": incident.requests,
        "follows_update": incident.kind in _KINDS_IN_CODE and any(0 <= since - at <= RECENT_SECONDS for at in updates),
    }


def _build_report(brick: str, site: str, request: ReadTraffic) -> tuple[tuple[float, ...], dict[str, Any]]:
    """Return how much the site needs attention, and its report."""
    total, finder, updates = Tally(), IncidentFinder(site), []
    steps: dict[int, Tally] = defaultdict(Tally)
    records = store.read_records(brick, site, request.since // SLOT_SECONDS * SLOT_SECONDS, request.until)
    for index, (at, minute) in enumerate(_sum_minutes(records), 1):
        if not minute.count(Subject.SLOW) + minute.count(Subject.RESULTS, [OVERLOADED]):
            minute.tables[Subject.TRACES].clear()  # they are from the nodes' own checks and the page store
        finder.add_minute(at, minute)
        total.merge(minute.tables)
        steps[at - at % PLOT_STEP_SECONDS].merge({subject: minute.tables[subject] for subject in _PLOTTED_SUBJECTS})
        updates += [at] * minute.count(Subject.UPDATES)
        if index % 60 == 0:
            total.prune(_KEPT_KEYS)
    until = min(request.until, time.time())
    incidents, label = finder.rank_incidents(until)[:_LISTED_ENTRIES], site if sites.list_sites_if_several() else ""
    report = {
        "site": site,
        "causes": [_describe_cause(incident, label, updates, until) for incident in incidents],
        **_summarize(total),
        "slow": total.count(Subject.SLOW),
        "php_seconds": round(total.sum_seconds(Subject.URLS), 1),
        "results": {
            name: total.count(Subject.RESULTS, [name]) for name in (HIT, MISS, BYPASS, FILE, OVERLOADED, CLOSED)
        },
        "statuses": {entry.key: entry.number for entry in sorted(total.rank(Subject.STATUSES))},
        **{name: _list_entries(total.rank_urls(subject), "url") for name, subject in _URL_LISTS.items()},
        **{name: _list_entries(total.rank(subject), *parts) for name, (subject, *parts) in _LISTS.items()},
        "updates": updates,
        "timeline": [{"at": at, **_summarize(tally)} for at, tally in steps.items()],
    }
    harm = measure_harm(incidents[0], until) if incidents else (0, 0)
    return (*harm, total.count(Subject.RESULTS)), report


def build_reports(brick: str, request: ReadTraffic) -> list[dict[str, Any]]:
    """Return the sites' reports, beginning with the one that has the worst cause, or else the most requests."""
    names = [request.site] if request.site else sites.list_sites_if_several() or [sites.FIRST_SITE]
    ranked = sorted((_build_report(brick, name, request) for name in names), key=lambda pair: pair[0], reverse=True)
    return [report for _, report in ranked]


def main(values: Values) -> None:
    print(json.dumps(build_reports(values.brick, ReadTraffic(**json.load(sys.stdin)))))
