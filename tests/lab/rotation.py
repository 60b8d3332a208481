"""The rotation of the lab tests that do not fit into one run, derived from tests/history.py.

A module that has failed comes first. The others follow by the time since their last pass, which counts more if they are
close to the files that have changed since. A module is never split, because its tests may build on each other.
It starts only if it is likely to end in time.
"""

import time
from collections import Counter
from collections.abc import Iterable, Mapping
from functools import cache
from pathlib import Path

import pytest

from lab import saves
from tests import history
from tests.lab import change_distance, priority
from tests.lab.states import BARE

# The assumed duration of a module's tests that have never run. Its tests marked "long" count separately.
UNKNOWN_SECONDS, UNKNOWN_LONG_SECONDS = 300, 900
FIRST_DEPLOY_SECONDS = 600
_list_changed_files = cache(change_distance.changed_since)
_compute_save_name = cache(saves.compute_save_name)


def format_history_name(item: pytest.Item) -> str:
    """Return the test's name in the history: its module, the markers by which runs select it, and the release."""
    parts = ["core"] if priority.is_core(item) else []
    parts += filter(item.get_closest_marker, ("long", "any_release"))
    return " ".join((history.get_module_name(item), *parts, "on", item.config.getoption("--suite")))


def find_entry(item: pytest.Item, entries: Mapping[str, history.Entry]) -> history.Entry:
    name = format_history_name(item)
    return entries.get(name, history.Entry(name))


def sort_by_urgency(items: list[pytest.Item]) -> list[pytest.Item]:
    """Return the tests in the order of their modules' turns."""
    entries, now = history.read_entries(), time.time()
    urgencies: dict[Path, float] = {}
    for item in items:
        urgency = compute_urgency(item.path, find_entry(item, entries), now)
        urgencies[item.path] = max(urgency, urgencies.get(item.path, 0))
    return sorted(items, key=lambda item: (-urgencies[item.path], item.path))


def compute_urgency(module: Path, entry: history.Entry, now: float) -> float:
    if entry.has_failed:
        return float("inf")
    changed = _list_changed_files(entry.commit) if entry.commit else frozenset()
    return (now - entry.at) / (1 + change_distance.distance(module, changed))


def estimate_seconds(module: Path, items: Iterable[pytest.Item]) -> float:
    """Return how long the module's tests among ``items`` took in their last run, plus a first deploy if one is due."""
    entries, seconds_by_name = history.read_entries(), {}
    for item in items:
        if item.path == module:
            entry = find_entry(item, entries)
            guess = UNKNOWN_LONG_SECONDS if item.get_closest_marker("long") else UNKNOWN_SECONDS
            seconds_by_name[entry.name] = entry.seconds or guess
            if _needs_first_deploy(item):
                seconds_by_name["first deploy"] = FIRST_DEPLOY_SECONDS
    return sum(seconds_by_name.values())


def _needs_first_deploy(item: pytest.Item) -> bool:
    needs = item.get_closest_marker("needs")
    if needs is None or needs.args[0] == BARE:
        return False
    return _compute_save_name(*map(item.config.getoption, ("--suite", "--variant"))) not in saves.list_saves()


def describe_modules_not_passed(items: Iterable[pytest.Item], commit: str) -> list[str]:
    """Return a line for each module with tests that have passed neither at ``commit`` nor at a descendant of it."""
    entries, lines = history.read_entries(), {}
    is_recent = cache(lambda passed: history.run_git("merge-base", "--is-ancestor", commit, passed) is not None)
    for item in items:
        entry = find_entry(item, entries)
        if is_recent(entry.commit) and not entry.has_failed:
            continue
        remarks = [f"last passed at {entry.commit}" if entry.commit else "no pass recorded"]
        if entry.has_failed:
            remarks.append("its last run failed")
        if item.get_closest_marker("very_long"):
            remarks.append("very_long")
        lines[item.path] = f"{history.get_module_name(item)}: {', '.join(remarks)}"
    return sorted(lines.values())


def summarize_tests(test_ids: Iterable[str]) -> str:
    """Return the tests' modules, each with its Debian release and its number of tests."""
    counts = Counter(f"{test_id.partition('::')[0]} on {test_id.rpartition(' on ')[2]}" for test_id in test_ids)
    return ", ".join(f"{module} ({count})" for module, count in counts.items())
