"""The rotation of the lab tests that do not fit into one run.

A round lasts for several runs on the same machine. Each run continues with the modules that have not passed in this
round. When none is left, the next round begins. A module is never split, because its tests may build on each other.
"""

import subprocess
from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path

from lab.layout import STATE_DIR
from tests.lab.change_distance import ROOT

ROUND_FILE = STATE_DIR / "round"  # the tests that have passed in this round, one per line


def read_passed_tests() -> frozenset[str]:
    return frozenset(ROUND_FILE.read_text().splitlines()) if ROUND_FILE.exists() else frozenset()


@dataclass
class Turn:
    """One module's run."""

    module: Path
    is_late: bool
    has_failed: bool = False
    tests: list[str] = field(default_factory=list)

    def finish(self) -> None:
        """Record the module's tests if they have all passed."""
        if not (self.is_late or self.has_failed):
            ROUND_FILE.parent.mkdir(parents=True, exist_ok=True)
            with ROUND_FILE.open("a") as file:
                file.writelines(f"{test_id}\n" for test_id in self.tests)


def begin_round() -> None:
    ROUND_FILE.unlink(missing_ok=True)


@cache
def count_commits() -> int:
    """Return the number of commits. It selects the first module, so that runs on new machines differ too."""
    command = ["git", "rev-list", "--count", "HEAD"]
    return int(subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False).stdout or 0)


def summarize_tests(test_ids: Iterable[str]) -> str:
    """Return the tests' modules, each with its Debian release and its number of tests."""
    counts = Counter(f"{test_id.partition('::')[0]} on {test_id.rpartition(' on ')[2]}" for test_id in test_ids)
    return ", ".join(f"{module} ({count})" for module, count in counts.items())
