"""The totals of one site for some period: for each subject, a count and a sum of seconds by key."""

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum
from typing import NamedTuple

SLOT_SECONDS = 20  # the period of one stored record
SLOW_SECONDS = 1  # for a request. PHP-FPM's slow log has no lower threshold.
SEPARATOR = "\t"  # between the parts of a key, which have no control characters
OTHERS = "others"  # the key of the entries that were too small to keep
HIT, MISS, BYPASS, FILE, OVERLOADED, CLOSED = "hit", "miss", "bypass", "file", "overloaded", "closed"
PAGE_RESULTS = (HIT, MISS, BYPASS, OVERLOADED)


class Subject(StrEnum):
    """A table of a tally. The names are stored."""

    RESULTS = "results"  # all requests, by how they were answered
    STATUSES = "statuses"  # all requests, by the first digit of the status
    DURATIONS = "durations"  # pages, by milliseconds with two significant digits
    URLS = "urls"  # requests that ran the application
    CLIENTS = "clients"  # those of them that had no session, by address
    AGENTS = "agents"  # the same by user agent
    REASONS = "reasons"  # those that the page cache did not answer
    SLOW = "slow"  # those that were slow, by URL
    FAILURES = "failures"  # requests with a server error, a fatal error or an empty page, by URL
    FAILED_VISITORS = "failed_visitors"  # those of them that came from no known crawler, by address
    FAILED_PAGES = "failed_pages"  # the same by a checksum of the page's real URL
    FATAL_ERRORS = "fatal_errors"  # by component, message and place
    TRACES = "traces"  # the slow log's samples, by component, activity and file
    HOSTS = "hosts"  # slow requests to other servers
    QUERIES = "queries"
    CRON_JOBS = "cron_jobs"
    CPU = "cpu"  # CPU seconds by consumer, while the node is busy or cron runs
    DISKS = "disks"  # slow test writes, by node
    UPDATES = "updates"  # changes of the release


class Entry(NamedTuple):
    key: str
    number: int
    seconds: float


_COMPLETE_SUBJECTS = (Subject.RESULTS, Subject.STATUSES, Subject.DURATIONS)
_URL_SUBJECTS = (Subject.URLS, Subject.SLOW, Subject.FAILURES)


def get_section(url: str) -> str:
    """Return the pattern for all URLs in the same top-level folder."""
    folder, _, rest = url.partition("?")[0][1:].partition("/")
    return f"/{folder}/*" if rest else "/*"


class Tally:
    """Counts and seconds, by subject and key."""

    def __init__(self) -> None:
        self.tables: dict[str, dict[str, list[float]]] = defaultdict(dict)

    def add(self, subject: str, key: str, seconds: float = 0, count: float = 1) -> None:
        totals = self.tables[subject].setdefault(key, [0, 0])
        totals[0] += count
        totals[1] += seconds

    def merge(self, tables: Mapping[str, Mapping[str, Sequence[float]]]) -> None:
        for subject, table in tables.items():
            for key, (count, seconds) in table.items():
                self.add(subject, key, seconds, count)

    def get_entry(self, subject: Subject, key: str) -> Entry:
        count, seconds = self.tables[subject].get(key, (0, 0))
        return Entry(key, int(count), seconds)

    def count(self, subject: Subject, keys: Iterable[str] | None = None) -> int:
        return sum(self.get_entry(subject, key).number for key in keys or self.tables[subject])

    def sum_seconds(self, subject: Subject) -> float:
        return sum(seconds for _, seconds in self.tables[subject].values())

    def rank(self, subject: Subject) -> list[Entry]:
        """Return the entries, with the most seconds or else the highest count first."""
        entries = (self.get_entry(subject, key) for key in self.tables[subject] if key != OTHERS)
        return sorted(entries, key=lambda entry: (-entry.seconds, -entry.number, entry.key))

    def find_top(self, subject: Subject) -> Entry:
        return next(iter(self.rank(subject)), Entry("", 0, 0))

    def rank_urls(self, subject: Subject) -> list[Entry]:
        """Like :meth:`rank`, but three or more URLs of one folder become one entry, except one that dominates it."""
        sections: dict[str, list[Entry]] = defaultdict(list)
        for entry in self.rank(subject):
            sections[get_section(entry.key)].append(entry)
        grouped = Tally()
        for section, entries in sections.items():
            half = sum(entry.seconds or entry.number for entry in entries) / 2
            for entry in entries:
                is_named = not entries[2:] or (entry.seconds or entry.number) > half
                grouped.add(subject, entry.key if is_named else section, entry.seconds, entry.number)
        return grouped.rank(subject)

    def prune(self, size: int) -> None:
        """Keep about ``size`` keys of each subject. The totals stay the same."""
        for subject in Subject:
            if subject in _URL_SUBJECTS:
                self._fold_small_entries(subject, size, is_by_section=True)
            if subject not in _COMPLETE_SUBJECTS:
                self._fold_small_entries(subject, 2 * size if subject in _URL_SUBJECTS else size, is_by_section=False)

    def _fold_small_entries(self, subject: Subject, size: int, *, is_by_section: bool) -> None:
        small = self.rank(subject)[size:] if len(self.tables[subject]) > size else []
        for entry in small:
            del self.tables[subject][entry.key]
        for entry in small:
            self.add(subject, get_section(entry.key) if is_by_section else OTHERS, entry.seconds, entry.number)

    def compute_percentile(self, share: float) -> int | None:
        """Return the milliseconds within which this share of the pages was answered."""
        remaining = share * self.count(Subject.DURATIONS)
        for milliseconds in sorted(self.tables[Subject.DURATIONS], key=int):
            remaining -= self.get_entry(Subject.DURATIONS, milliseconds).number
            if remaining <= 0:
                return int(milliseconds)
        return None

    def compute_hit_rate(self) -> float | None:
        pages = self.count(Subject.RESULTS, PAGE_RESULTS)
        return round(self.count(Subject.RESULTS, [HIT]) / pages, 3) if pages else None
