"""The checks that need no lab: the linters, the type checker, and all unit tests or only the fast ones."""

import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests import history
from tests.lab import change_distance

BIN = Path(sys.executable).parent
UNIT = change_distance.ROOT / "tests/unit"
CHECKS = (
    ("ruff", "check", "."),
    ("ruff", "format", "--check", "."),
    ("mypy",),
    ("mypy", "--python-version=3.11", "src/webha_node"),  # the nodes run these programs with Debian's Python
    ("shellcheck",),
)
SHELL_SCRIPTS = ("*.sh", "script/*", ".ci/run")  # git pathspecs
FAST_SHARE = 0.25  # the part of the unit tests' total duration that --fast spends on the quickest files
MAX_IMPORT_DISTANCE = 2  # imports between a slow test and an edited file


def run_all_checks() -> int:
    """Run the checks and all unit tests, and return the exit code."""
    return _run(sorted(UNIT.rglob("test_*.py")))


def run_fast_checks() -> int:
    """Run the checks and the unit tests, except slow ones that no uncommitted edit affects. Return the exit code."""
    skipped = list_unaffected_slow_files(change_distance.changed_since("HEAD"))
    code = _run(sorted(set(UNIT.rglob("test_*.py")) - {UNIT / name for name in skipped}))
    if skipped:
        print(
            f"left out {len(skipped)} slow files that no edit concerns; --no-lab runs them, too: {', '.join(skipped)}"
        )
    return code


def list_unaffected_slow_files(changed: frozenset[Path]) -> list[str]:
    """Return the slow test files that none of the ``changed`` files affects. A failed file is never skipped."""
    entries = [entry for name, entry in history.read_entries().items() if (history.ROOT / name).is_file()]
    remaining_seconds, skipped = FAST_SHARE * sum(entry.seconds for entry in entries), []
    for entry in sorted(entries, key=lambda entry: entry.seconds):
        remaining_seconds -= entry.seconds
        path, is_slow = history.ROOT / entry.name, remaining_seconds < 0
        if is_slow and not entry.has_failed and change_distance.distance(path, changed) > MAX_IMPORT_DISTANCE:
            skipped.append(str(path.relative_to(UNIT)))
    return sorted(skipped)


def list_shell_scripts() -> list[str]:
    """Return the repository's shell scripts, including new ones that git does not ignore."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", *SHELL_SCRIPTS]
    names = subprocess.check_output(command, cwd=change_distance.ROOT, text=True).splitlines()
    return [name for name in names if (change_distance.ROOT / name).is_file()]


def _run(files: Sequence[Path]) -> int:
    """Run the checks and both halves of the test files in parallel, and print one summary line.

    Each half collects only its own files, because collection takes a tenth of the time.
    """

    def run_check(command: Sequence[str | Path]) -> subprocess.CompletedProcess[str]:
        program, *arguments = command
        if program == "shellcheck":  # it does not search directories
            arguments += list_shell_scripts()
        return subprocess.run(
            [BIN / program, *arguments], cwd=change_distance.ROOT, capture_output=True, text=True, check=False
        )

    commands = {" ".join(check): check for check in CHECKS}
    commands |= {f"pytest, half {half + 1} of 2": ("pytest", "-q", *map(str, files[half::2])) for half in (0, 1)}
    failed = []
    with ThreadPoolExecutor(3) as pool:
        for name, result in zip(commands, pool.map(run_check, commands.values()), strict=True):
            print(result.stdout + result.stderr, end="", flush=True)
            if result.returncode:
                failed.append(name)
    print(f"FAILED, see above: {'; '.join(failed)}" if failed else "passed: linters, type checker and unit tests")
    return int(bool(failed))
