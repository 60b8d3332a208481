"""The checks that need no lab: the linters, the type checker, and all unit tests or only the fast ones."""

import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Sequence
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


def group_by_folder(files: Iterable[Path]) -> dict[Path, list[Path]]:
    """Return each folder's test files. The folder that took longest in its last run comes first."""
    seconds = {history.ROOT / name: entry.seconds for name, entry in history.read_entries().items()}
    folders = defaultdict(list)
    for file in files:
        folders[file.parent].append(file)
    return dict(sorted(folders.items(), key=lambda folder: -sum(seconds.get(file, 0) for file in folder[1])))


def _run(files: Sequence[Path]) -> int:
    """Run the checks and each folder's test files in parallel, and print one summary line."""

    def run_check(name: str) -> bool:
        program, *arguments = commands[name]
        if program == "shellcheck":  # it does not search directories
            arguments += list_shell_scripts()
        result = subprocess.run(
            [BIN / program, *arguments], cwd=change_distance.ROOT, capture_output=True, text=True, check=False
        )
        print(f"--- {name}\n{result.stdout}{result.stderr}", end="", flush=True)
        return result.returncode == 0

    commands = {" ".join(check): check for check in CHECKS}
    for folder, paths in group_by_folder(files).items():
        commands[f"pytest {os.path.relpath(folder, UNIT.parents[1])}"] = ("pytest", "-q", *map(str, paths))
    with ThreadPoolExecutor(os.process_cpu_count() + 1) as pool:  # one more, because many tests wait for a daemon
        failed = [name for name, passed in zip(commands, pool.map(run_check, commands), strict=True) if not passed]
    print(f"FAILED, see above: {'; '.join(failed)}" if failed else "passed: linters, type checker and unit tests")
    return int(bool(failed))
