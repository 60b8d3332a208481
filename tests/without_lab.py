"""The checks that need no lab: the linters, the type checker, and all unit tests or only the fast ones."""

import subprocess
import sys
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.lab import change_distance

BIN = Path(sys.executable).parent
UNIT = change_distance.ROOT / "tests/unit"
CHECKS = (("ruff", "check", "."), ("ruff", "format", "--check", "."), ("mypy",), ("shellcheck",))
SHELL_SCRIPTS = ("*.sh", "script/*", ".ci/run")  # git pathspecs
# These start MariaDB, restic, pip or whole runs, wait for real seconds, or simulate days: more than half of the time.
SLOW = (
    *("cloud/test_without_openstack.py", "lock/test_runs.py", "machine/test_clocks.py", "site/test_tables.py"),
    *("node/monitor/alerts/test_events.py", "node/galera/test_keeper.py"),
    *("node/monitor/alerts/test_delivery.py", "node/monitor/alerts/test_notifier.py", "node/test_archive.py"),
    *("node/backup/test_drill.py", "node/backup/test_gate.py", "node/backup/test_repository.py"),
    *("node/backup/test_restic.py", "node/backup/test_point_in_time_mariadb.py"),
    *("node/site/test_import.py", "node/site/test_dump_loading.py", "node/site/test_program.py"),
    *("run/test_fact_cache.py", "run/test_user_files.py", "run/test_real_command_line.py", "run/test_status_login.py"),
    *("status/test_status_fact.py", "status/test_status_slow.py", "test_setup.py", "test_wheel.py"),
    "cli/test_outcomes.py",
)
NEAR = 2  # imports between a slow test and an edited file


def everything() -> int:
    """Run all of it; return the exit code."""
    return _run(sorted(UNIT.rglob("test_*.py")))


def fast() -> int:
    """Run all but the slow tests that no edit since the last commit concerns; return the exit code."""
    left = unconcerned(change_distance.changed_since("HEAD"))
    code = _run(sorted(set(UNIT.rglob("test_*.py")) - {UNIT / name for name in left}))
    if left:
        print(f"left out {len(left)} slow files that no edit concerns; --no-lab runs them, too: {', '.join(left)}")
    return code


def unconcerned(changed: frozenset[Path]) -> list[str]:
    """Return the slow files that are far from all of the ``changed`` ones."""
    return [name for name in SLOW if change_distance.distance(UNIT / name, changed) > NEAR]


def list_shell_scripts() -> list[str]:
    """Return the repository's shell scripts, including new ones that git does not ignore."""
    command = ["git", "ls-files", "--cached", "--others", "--exclude-standard", *SHELL_SCRIPTS]
    names = subprocess.check_output(command, cwd=change_distance.ROOT, text=True).splitlines()
    return [name for name in names if (change_distance.ROOT / name).is_file()]


def _run(files: Sequence[Path]) -> int:
    """Run the checks and each half of the files side by side, and end with one line that covers all of them.

    A half collects its own files only: that is a tenth of the time.
    """

    def one(command: Sequence[str | Path]) -> subprocess.CompletedProcess[str]:
        program, *words = command
        if program == "shellcheck":  # it does not search directories
            words += list_shell_scripts()
        return subprocess.run(
            [BIN / program, *words], cwd=change_distance.ROOT, capture_output=True, text=True, check=False
        )

    commands = {" ".join(check): check for check in CHECKS}
    commands |= {f"pytest, half {half + 1} of 2": ("pytest", "-q", *map(str, files[half::2])) for half in (0, 1)}
    failed = []
    with ThreadPoolExecutor(3) as pool:
        for name, done in zip(commands, pool.map(one, commands.values()), strict=True):
            print(done.stdout + done.stderr, end="", flush=True)
            if done.returncode:
                failed.append(name)
    print(f"FAILED, see above: {'; '.join(failed)}" if failed else "passed: linters, type checker and unit tests")
    return int(bool(failed))
