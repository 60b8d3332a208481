"""The history of the test modules: how long each takes, and at which commit each lab module last passed.

A test run appends to a file in the user's cache directory, so the checkout stays clean. ``script/test --save-history``
merges that file into tests/history.jsonl, from which other machines start.
"""

import json
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import pytest

from webha.ground.cache_dir import CACHE_DIR

ROOT = Path(__file__).parents[1]
SAVED_FILE = ROOT / "tests/history.jsonl"
LOCAL_FILE = CACHE_DIR.with_name("pyinfra-webha-tests") / "history.jsonl"
NO_TIME_LEFT = "no time left"  # the reason for a skip that does not count as a pass


@dataclass(frozen=True)
class Entry:
    """The last complete run of a unit test module, or of one part of a lab module on one Debian release."""

    name: str
    seconds: float = 0
    at: int = 0  # Unix time
    commit: str = ""  # the last one at which the tests passed without uncommitted changes
    has_failed: bool = False


def read_entries() -> dict[str, Entry]:
    """Return the newest entry for each name."""
    entries = []
    for file in filter(Path.exists, (SAVED_FILE, LOCAL_FILE)):
        for line in file.read_text().splitlines():
            with suppress(ValueError, TypeError):  # a killed run can leave half a line
                entries.append(Entry(**json.loads(line)))
    newest: dict[str, Entry] = {}
    for entry in sorted(entries, key=lambda entry: entry.at):
        newest[entry.name] = replace(entry, commit=entry.commit or newest.get(entry.name, entry).commit)
    return newest


def save_entries() -> None:
    """Write the entries of the modules that still exist into the repository's file."""
    entries = [entry for name, entry in sorted(read_entries().items()) if (ROOT / name.split()[0]).exists()]
    SAVED_FILE.write_text("".join(map(_format_entry, entries)))


def _format_entry(entry: Entry) -> str:
    return json.dumps({key: value for key, value in asdict(entry).items() if value}) + "\n"


def run_git(*arguments: str) -> str | None:
    """Return git's output, or None if it fails."""
    result = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, text=True, check=False)
    return None if result.returncode else result.stdout.strip()


def find_clean_commit() -> str:
    """Return the current commit, or an empty string if there are uncommitted changes."""
    return "" if run_git("status", "--porcelain") else run_git("rev-parse", "--short=12", "HEAD") or ""


def get_module_name(item: pytest.Item) -> str:
    return item.nodeid.partition("::")[0]


class Recorder:
    """A pytest plugin that adds an entry when all tests with the same name have run, or when one of them fails.

    ``get_name`` returns a test's name in the history. Only the tests in ``folder`` are recorded.
    """

    def __init__(self, folder: Path, get_name: Callable[[pytest.Item], str], *, records_commit: bool = False) -> None:
        self._folder, self._get_name = folder, get_name
        self._commit = find_clean_commit() if records_commit else ""
        self._names: dict[str, str] = {}  # by test ID
        self._outstanding: Counter[str] = Counter()
        self._seconds: Counter[str] = Counter()
        self._incomplete: set[str] = set()
        self._executed: set[str] = set()  # the names with at least one test that did not skip itself

    @pytest.hookimpl(wrapper=True)  # so that it sees the tests that -k and -m leave out
    def pytest_collection_modifyitems(self, config: pytest.Config, items: Iterable[pytest.Item]) -> Iterator[None]:
        self._names = {item.nodeid: self._get_name(item) for item in items if item.path.is_relative_to(self._folder)}
        self._outstanding = Counter(self._names.values())
        # With these arguments, pytest collects only a part of a module, or runs only the fixtures.
        if "::" in " ".join(config.args) or config.getoption("lf", default=False) or config.getoption("setuponly"):
            self._incomplete.update(self._outstanding)
        return (yield)

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        name = self._names.get(report.nodeid)
        if name is None or name in self._incomplete:
            return
        self._seconds[name] += report.duration
        if report.failed:
            self._incomplete.add(name)
            _append_entry(replace(read_entries().get(name, Entry(name)), has_failed=True))
        elif report.skipped and NO_TIME_LEFT in report.longreprtext:
            self._incomplete.add(name)
        elif report.when == "call" and report.passed:
            self._executed.add(name)
        elif report.when == "teardown":
            self._outstanding[name] -= 1
            if not self._outstanding[name]:
                is_pass = name in self._executed and self._commit and self._commit == find_clean_commit()
                _append_entry(Entry(name, round(self._seconds[name], 1), commit=self._commit if is_pass else ""))


def _append_entry(entry: Entry) -> None:
    with suppress(OSError):  # the tests also run without a writable home directory
        LOCAL_FILE.parent.mkdir(parents=True, exist_ok=True)
        with LOCAL_FILE.open("a") as file:
            file.write(_format_entry(replace(entry, at=int(time.time()))))
