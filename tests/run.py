"""The implementation of script/test.

The unit tests run in parallel with the lab tests. The core lab tests run first. The rest take turns from run to run
(tests/lab/rotation.py). Tests that were skipped for lack of time or of a lab are listed at the end.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from lab.patience import get_timeout_factor, is_cpu_starved, measure_slowdown
from tests import history
from tests.failures import summarize_failures
from tests.lab import rotation
from tests.without_lab import BIN, run_all_checks, run_fast_checks

ROOT = Path(__file__).parents[1]
# Only core tests may end after this many minutes, on a normal and on a CPU-starved machine. .ci/run is killed at 90.
MINUTES, STARVED_MINUTES = 30, 55
# Bookworm runs on hardened machines, and trixie on the plain image.
BOOKWORM, TRIXIE = ("--suite=bookworm", "--variant=hardened"), ("--suite=trixie",)
LAB_SELF_TESTS = ("tests/lab/test_lab.py", "tests/lab/test_lab_saves.py", "tests/lab/test_lab_variants.py")


def main(arguments: list[str]) -> int:
    """Run the tests that the arguments select, and return the exit code."""
    if arguments == ["--fast"]:
        return run_fast_checks()
    if arguments == ["--no-lab"]:
        return run_all_checks()
    if arguments == ["--save-history"]:
        history.save_entries()
        return 0
    if arguments in ([], ["--all"]):
        return run_suite(run_all=bool(arguments))
    if arguments[0] == "--vm":
        arguments = ["tests/vm", "-m", "vm", "-rP", *arguments[1:]]
    elif arguments[0] == "--rotate":
        if not "".join(arguments[1:2]).isdecimal():
            sys.exit("test: --rotate needs a number of minutes, such as --rotate 60")
        end = time.monotonic() + 60 * int(arguments[1])
        arguments = ["tests/lab", "--part=rest", f"--until={end}", *arguments[2:]]
    elif arguments[0].startswith("--since"):
        arguments = ["tests/lab", "-q", *arguments]
    return run_program("pytest", "-q", *arguments)


def run_suite(*, run_all: bool) -> int:
    """Run the unit tests and the lab tests, and return the exit code."""
    obstacles = subprocess.run(
        [ROOT / "script/can-lab"], capture_output=True, text=True, check=False
    ).stdout.splitlines()
    if obstacles:
        return run_without_lab(obstacles)
    speed = (
        f"this machine takes {measure_slowdown()} times as long as the usual one; "
        f"time-outs are multiplied by {get_timeout_factor()}"
    )
    os.environ["WEBHA_PATIENCE"] = str(get_timeout_factor())  # measured now, before the tests add load
    print(speed, flush=True)
    begin = time.monotonic()
    with tempfile.TemporaryDirectory() as folder, start_background_checks(Path(folder) / "unit") as unit:
        skipped_file = Path(folder) / "left"
        skipped_file.write_text("[]")
        end = begin + (STARVED_MINUTES if is_cpu_starved() else MINUTES) * 60
        if is_cpu_starved():
            unit.process.wait()
        codes = run_lab_tests(run_all=run_all, skipped_file=skipped_file, end=end)
        postponed = json.loads(skipped_file.read_text())
        codes.append(unit())
        failures = summarize_failures(sorted(Path(folder).glob("*.xml")))
    release = os.environ.get("WEBHA_DRUPAL_ARCHIVE", "the default releases from drupal.org")
    print(
        f"Drupal: all of this ran with {'the STAND-IN, not with a real release' if 'stand-in' in release else release}"
    )
    if not run_all:
        print_omitted_tests(postponed)
    print("not run: the tests on virtual machines, which take hours without KVM (script/test --vm)")
    print(failures, end="")
    print(f"{'FAILED' if any(codes) else 'passed'} after {(time.monotonic() - begin) / 60:.0f} minutes; {speed}")
    return max(codes)


def run_program(program: str, *arguments: str) -> int:
    """Run a program of the virtual environment and return its exit code. An empty test selection counts as success."""
    code = subprocess.run([BIN / program, *arguments], cwd=ROOT, check=False).returncode
    return 0 if (program, code) == ("pytest", 5) else code


def print_omitted_tests(postponed: list[str]) -> None:
    """Name the lab tests that a run with a time limit has left out."""
    if postponed:
        print(f"not run (script/test --rotate): {len(postponed)} tests, in {rotation.summarize_tests(postponed)}")
    if is_cpu_starved():
        print("left out on a machine this slow: the first run step by step, with its full disk; deploy.py ran instead")
    print("not run: the rest of the sequence test's pairs (WEBHA_SEQUENCE_SEED=1), and script/bench sequence")
    print(f"not run: the tests marked {get_slow_marker()} (script/test --all)")


def get_slow_marker() -> str:
    """Return the marker of the tests that could take a run past CI's time limit."""
    return "long" if is_cpu_starved() else "very_long"


def run_lab_tests(*, run_all: bool, skipped_file: Path, end: float) -> list[int]:
    """Run the lab tests and return the exit codes. Only core tests run past ``end`` on the monotonic clock."""

    def run_part(suite: tuple[str, ...], part: str, *options: str) -> int:
        markers = f"not {get_slow_marker()}" + (" and not any_release" if suite == BOOKWORM else "")
        ignored = [f"--ignore={path}" for path in LAB_SELF_TESTS] if suite == BOOKWORM else []
        selection = ("tests/lab", *suite, *ignored, "-m", "" if run_all else markers)
        report = skipped_file.with_name(f"{part}-{suite[0].removeprefix('--suite=')}.xml")
        return run_program(
            "pytest", "-q", "--durations=10", f"--part={part}", f"--junitxml={report}", *selection, *options
        )

    try:
        codes = [run_part(suite, "core") for suite in (BOOKWORM, TRIXIE)]
        until = () if run_all else (f"--until={end}", f"--left={skipped_file}")
        codes += [run_part(suite, "rest", *until) for suite in order_suites(history.read_entries())]
    finally:
        subprocess.run([BIN / "python", "-P", "-m", "lab", "down"], stdout=subprocess.DEVNULL, check=False)
    return codes


def order_suites(entries: Mapping[str, history.Entry]) -> list[tuple[str, ...]]:
    """Return the Debian releases in the order of their turns. Only the first is likely to get any time."""

    def find_last_turn(suite: tuple[str, ...]) -> int:
        ending = f" on {suite[0].removeprefix('--suite=')}"
        turns = [entry for name, entry in entries.items() if name.endswith(ending) and " core " not in name]
        last = max(turns, key=lambda turn: turn.at, default=history.Entry(""))
        return -1 if last.has_failed else last.at

    return sorted((TRIXIE, BOOKWORM), key=find_last_turn)


@contextmanager
def start_background_checks(log: Path) -> Iterator[BackgroundChecks]:
    """Run the checks that need no lab in the background, and kill them when the block ends."""
    with log.open("w") as out:
        process = subprocess.Popen(
            ["nice", "-n", "5", sys.executable, "-P", "-m", "tests.run", "--no-lab"],
            cwd=ROOT, stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True,
        )  # fmt: skip
    try:
        yield BackgroundChecks(process, log)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


class BackgroundChecks:
    """The background checks. Calling the object waits for them, prints their output and returns their exit code."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process, self._log = process, log

    def __call__(self) -> int:
        code = self.process.wait()
        print(self._log.read_text(), flush=True)
        return code


def run_without_lab(obstacles: list[str]) -> int:
    """Run everything that needs no lab, and report what was not run. In CI, a missing lab is a failure."""
    code = run_all_checks()
    listed = subprocess.run(
        [BIN / "pytest", "-q", "--collect-only", "tests/lab"], cwd=ROOT, capture_output=True, text=True, check=False
    ).stdout
    count = sum("::" in line for line in listed.splitlines())
    print(f"NOT RUN: the {count} tests on real nodes, for this machine cannot have the lab: {'; '.join(obstacles)}")
    return max(code, int(os.environ.get("CI") == "true"))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
