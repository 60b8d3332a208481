"""Decide why a site was slow or failed (pure functions).

Each minute is judged alone, so that a short incident does not vanish in a long period. A cause is named once it has
affected enough requests.
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from webha_node.monitor.traffic import cpu_use, php_logs
from webha_node.monitor.traffic.redaction import BROWSER
from webha_node.monitor.traffic.tally import (
    HIT,
    MISS,
    OVERLOADED,
    PAGE_RESULTS,
    SEPARATOR,
    SLOW_SECONDS,
    Entry,
    Subject,
    Tally,
)


class Kind(StrEnum):
    """A kind of cause. The names appear in the JSON report."""

    ERRORS = "errors"
    OUTSIDE_SERVICE = "outside-service"
    CODE = "code"
    QUERY = "query"
    DISK = "disk"
    CRON = "cron"
    OTHER_LOAD = "other-load"
    COOKIE = "cookie"
    UNCACHEABLE = "uncacheable"
    AGENT = "agent"
    CLIENT = "client"
    BUSY_URL = "busy-url"
    TRAFFIC = "traffic"
    URL = "url"


class Blame(NamedTuple):
    """The requests that one cause affected in one minute, and its harm."""

    kind: Kind
    name: str
    requests: int
    harm: float  # about the seconds that it cost visitors or the server


MAJORITY, LARGE_SHARE, _FREQUENT_SHARE = 0.5, 0.3, 0.15
# An incident ends after the shorter pause only if enough requests have worked meanwhile.
MIN_GAP_SECONDS, MAX_GAP_SECONDS, _CONVINCING_RENDERS = 300, 1800, 50
RECENT_SECONDS = 120
# The requests that a cause must affect, and their share of those that ran the application meanwhile.
_THRESHOLDS = {
    Kind.CRON: (0, 0.0),
    Kind.COOKIE: (20, LARGE_SHARE),
    Kind.UNCACHEABLE: (50, MAJORITY),
    Kind.AGENT: (30, 0.1),
    Kind.CLIENT: (30, 0.1),
    Kind.BUSY_URL: (100, MAJORITY),
    Kind.OTHER_LOAD: (5, 0.05),
    Kind.TRAFFIC: (20, 0.1),
    Kind.URL: (10, 0.1),
}
_DEFAULT_THRESHOLD = (3, 0.01)
_FAILURE_HARM, _VAGUE_WEIGHT = 5.0, 0.3
_HEAVY_CRON_SECONDS, _HEAVY_URL_SECONDS, _HEAVY_CLIENT_SECONDS = 30, 15, 6  # in a minute
_SLOW_DISK_SECONDS, _MIN_SAMPLES, _LOW_HIT_RATE = 0.15, 3, 0.15
_COOKIE_REASON_PATTERN = re.compile(r"(?:sets the )?cookie (.+)")
# Each with the share of the pages that must have it. The page store finds the last two only after some requests.
_UNCACHEABLE_REASONS = {
    **dict.fromkeys(("DONOTCACHEPAGE", "not public", "excluded", "streamed"), MAJORITY),
    **dict.fromkeys(("its data change with each request", "differs between visitors"), 0.05),
}


class Trace(NamedTuple):
    component: str
    activity: str
    file: str


def parse_trace(key: str) -> Trace:
    return Trace(*key.split(SEPARATOR))


def rank_traces(tally: Tally) -> list[Entry]:
    """Return the samples of requests that were at work. The others only waited for those."""
    return [entry for entry in tally.rank(Subject.TRACES) if parse_trace(entry.key).activity != php_logs.QUEUE]


def blame_minute(tally: Tally, site: str) -> Iterator[Blame]:
    if failures := tally.count(Subject.FAILURES):
        yield Blame(Kind.ERRORS, tally.find_top(Subject.FATAL_ERRORS).key, failures, _FAILURE_HARM * failures)
    refused = tally.count(Subject.RESULTS, [OVERLOADED])
    slow = Entry("", tally.count(Subject.SLOW) + refused, tally.sum_seconds(Subject.SLOW) + _FAILURE_HARM * refused)
    if slow.number and (blame := _blame_waiting(tally, slow) or _blame_other_load(tally, site, slow)):
        yield blame
    elif waste := _blame_cron(tally, site) or _blame_cache(tally) or _blame_client(tally) or _blame_url(tally):
        yield waste._replace(harm=waste.harm + slow.seconds)
    elif slow.number:
        kind = Kind.TRAFFIC if _is_busy(tally) or refused else Kind.URL
        yield _blame_frequent_place(tally, slow) or Blame(kind, "", slow.number, _VAGUE_WEIGHT * slow.seconds)


def _blame_waiting(tally: Tally, slow: Entry) -> Blame | None:
    """Return the one place in which the slow requests have spent their time, if there is one."""
    traces = rank_traces(tally)
    has_hot_spot = bool(traces) and traces[0].number >= MAJORITY * sum(entry.number for entry in traces)
    spot = parse_trace(traces[0].key) if has_hot_spot else Trace(php_logs.CORE, "", "")
    code = Blame(Kind.CODE, traces[0].key, traces[0].number, slow.seconds) if spot.component != php_logs.CORE else None
    host, query, disk = map(tally.find_top, (Subject.HOSTS, Subject.QUERIES, Subject.DISKS))
    if host.number and (spot.activity == php_logs.NETWORK or host.seconds >= LARGE_SHARE * slow.seconds):
        return Blame(Kind.OUTSIDE_SERVICE, host.key, min(host.number, slow.number), slow.seconds)
    if code and spot.activity in (php_logs.NETWORK, php_logs.SLEEP):
        return code
    if disk.seconds >= _SLOW_DISK_SECONDS and not (code and spot.activity == php_logs.CODE):
        return Blame(Kind.DISK, disk.key, slow.number, slow.seconds)
    if query.number and (spot.activity == php_logs.DATABASE or query.seconds >= LARGE_SHARE * slow.seconds):
        return Blame(Kind.QUERY, query.key, min(query.number, slow.number), slow.seconds)
    # When the CPUs are busy, every request is slow, and one sample says nothing.
    return code if code and (code.requests >= _MIN_SAMPLES or not _is_busy(tally)) else None


def _blame_frequent_place(tally: Tally, slow: Entry) -> Blame | None:
    """Return an add-on's file that has many samples, though not most.

    Code that overloads the CPUs slows all other code down too, so many requests are sampled before they reach it.
    """
    traces = rank_traces(tally)
    needed = max(_MIN_SAMPLES, _FREQUENT_SHARE * sum(entry.number for entry in traces))
    for entry in traces:
        if entry.number >= needed and parse_trace(entry.key).component not in (php_logs.CORE, php_logs.PLATFORM):
            return Blame(Kind.CODE, entry.key, entry.number, slow.seconds)
    return None


def _is_busy(tally: Tally) -> bool:
    busy, capacity = (tally.get_entry(Subject.CPU, name).seconds for name in (cpu_use.BUSY, cpu_use.CAPACITY))
    return busy > cpu_use.BUSY_SHARE * capacity


def _blame_other_load(tally: Tally, site: str, slow: Entry) -> Blame | None:
    """Return what has taken the CPUs from the site's pages."""
    if not _is_busy(tally):
        return None
    own = (cpu_use.BUSY, cpu_use.CAPACITY, cpu_use.name_site_consumer(site), "mariadb.service")
    top = next((entry for entry in tally.rank(Subject.CPU) if entry.key not in own), None)
    if top is None or top.seconds < LARGE_SHARE * tally.get_entry(Subject.CPU, cpu_use.BUSY).seconds:
        return None
    if top.key == cpu_use.name_cron_consumer(site):
        return Blame(Kind.CRON, "", slow.number, slow.seconds + top.seconds)
    return Blame(Kind.OTHER_LOAD, top.key, slow.number, slow.seconds)


def _blame_cron(tally: Tally, site: str) -> Blame | None:
    cpu_seconds = tally.get_entry(Subject.CPU, cpu_use.name_cron_consumer(site)).seconds
    seconds = max(cpu_seconds, tally.sum_seconds(Subject.CRON_JOBS))
    needed = _HEAVY_CRON_SECONDS / (2 if tally.count(Subject.SLOW) >= _MIN_SAMPLES else 1)
    is_heavy = seconds >= max(needed, LARGE_SHARE * tally.sum_seconds(Subject.URLS))
    return Blame(Kind.CRON, "", tally.count(Subject.SLOW), _VAGUE_WEIGHT * seconds) if is_heavy else None


def _blame_cache(tally: Tally) -> Blame | None:
    """Return why the page cache has answered few requests, unless the reason is an ordinary one."""
    cookies, pages = Tally(), tally.count(Subject.RESULTS, PAGE_RESULTS)
    for entry in tally.rank(Subject.REASONS):
        if cookie := _COOKIE_REASON_PATTERN.fullmatch(entry.key):
            cookies.add(Subject.REASONS, cookie[1], entry.seconds, entry.number)
    for entry in cookies.rank(Subject.REASONS):
        if entry.number >= LARGE_SHARE * pages:
            return Blame(Kind.COOKIE, entry.key, entry.number, _VAGUE_WEIGHT * entry.seconds)
    hits, misses = (tally.get_entry(Subject.RESULTS, result) for result in (HIT, MISS))
    is_rate_low = misses.number > MAJORITY * pages and hits.number < _LOW_HIT_RATE * pages
    for reason, share in _UNCACHEABLE_REASONS.items() if is_rate_low else ():
        if tally.count(Subject.REASONS, [reason]) >= share * pages:
            return Blame(Kind.UNCACHEABLE, reason, misses.number, _VAGUE_WEIGHT * misses.seconds)
    return None


def _blame_url(tally: Tally) -> Blame | None:
    """Return a quick URL that so many visitors request that it has used most of PHP's time."""
    top = tally.find_top(Subject.URLS)
    is_heavy = top.seconds >= max(_HEAVY_URL_SECONDS, MAJORITY * tally.sum_seconds(Subject.URLS))
    if is_heavy and top.seconds < SLOW_SECONDS * top.number and not top.key.endswith("/*"):
        return Blame(Kind.BUSY_URL, top.key, top.number, _VAGUE_WEIGHT * top.seconds)
    return None


def _blame_client(tally: Tally) -> Blame | None:
    """Return the crawler that has used most of PHP's time. Its name is a better handle than one of its addresses."""
    for kind, subject in ((Kind.AGENT, Subject.AGENTS), (Kind.CLIENT, Subject.CLIENTS)):
        top = tally.find_top(subject)
        is_heavy = top.seconds >= max(_HEAVY_CLIENT_SECONDS, MAJORITY * tally.sum_seconds(Subject.URLS))
        if is_heavy and top.key not in (BROWSER, "-"):
            return Blame(kind, top.key, top.number, _VAGUE_WEIGHT * top.seconds)
    return None


@dataclass
class Incident:
    """The minutes in which one cause was at work."""

    kind: Kind
    name: str
    earlier_renders: int  # of the site, before the first minute
    renders: int = 0  # from the first minute to the last
    requests: int = 0
    harm: dict[int, float] = field(default_factory=dict)  # by the minute's Unix time
    evidence: Tally = field(default_factory=Tally)

    @property
    def is_significant(self) -> bool:
        requests, share = _THRESHOLDS.get(self.kind, _DEFAULT_THRESHOLD)
        return self.requests >= max(requests, share * self.renders)


class IncidentFinder:
    """The incidents of one site. It must get the minutes in order."""

    def __init__(self, site: str) -> None:
        self._site, self._renders = site, 0
        self._open: dict[tuple[Kind, str], Incident] = {}
        self._ended: list[Incident] = []

    def add_minute(self, at: int, tally: Tally) -> None:
        for key, incident in list(self._open.items()):
            good_renders = self._renders - incident.earlier_renders - incident.renders
            gap = MIN_GAP_SECONDS if good_renders >= _CONVINCING_RENDERS else MAX_GAP_SECONDS
            if at - next(reversed(incident.harm)) > gap:
                self._ended += [self._open.pop(key)] * incident.is_significant
        earlier_renders, self._renders = self._renders, self._renders + tally.count(Subject.URLS)
        for blame in blame_minute(tally, self._site):
            incident = self._open.setdefault(
                (blame.kind, blame.name), Incident(blame.kind, blame.name, earlier_renders)
            )
            incident.harm[at] = blame.harm
            incident.requests += blame.requests
            incident.renders = self._renders - incident.earlier_renders
            incident.evidence.merge(tally.tables)
            if len(incident.harm) % 10 == 0:
                incident.evidence.prune(50)

    def rank_incidents(self, until: float) -> list[Incident]:
        """Return first what still does harm at ``until``, and then what has done the most. Each cause counts once."""
        incidents = [*self._ended, *(incident for incident in self._open.values() if incident.is_significant)]
        worst: dict[tuple[Kind, str], Incident] = {}
        for incident in sorted(incidents, key=lambda incident: measure_harm(incident, until), reverse=True):
            worst.setdefault((incident.kind, incident.name), incident)
        return list(worst.values())


def measure_harm(incident: Incident, until: float) -> tuple[float, float]:
    """Return an incident's harm in the last minutes before ``until``, and in total."""
    return sum(harm for at, harm in incident.harm.items() if at >= until - RECENT_SECONDS), sum(incident.harm.values())
