"""The implementation of script/test.

The unit tests run first, then the core lab tests. The rest take turns from run to run (tests/lab/rotation.py). The
parts do not overlap, because tests that time a daemon fail when they compete for two cores. Tests that were skipped for
lack of time or of a lab are listed at the end.
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lab.patience import get_timeout_factor, measure_slowdown
from tests import history
from tests.failures import summarize_failures
from tests.lab import rotation
from tests.without_lab import BIN, run_all_checks, run_fast_checks

ROOT = Path(__file__).parents[1]
# A lab module starts only if it is likely to end within this many minutes of the run's start. .ci/run is killed at 90.
MINUTES, CORE_MINUTES = 30, 60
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
    with tempfile.TemporaryDirectory() as folder:
        skipped_file = Path(folder) / "left"
        skipped_file.write_text("[]")
        codes = [run_all_checks(), *run_lab_tests(run_all=run_all, skipped_file=skipped_file, begin=begin)]
        postponed = json.loads(skipped_file.read_text())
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
    print("not run: the rest of the sequence test's pairs (WEBHA_SEQUENCE_SEED=1), and script/bench sequence")
    print("not run: the tests marked very_long (script/test --all)")


def run_lab_tests(*, run_all: bool, skipped_file: Path, begin: float) -> list[int]:
    """Run the lab tests and return the exit codes. The time limits count from ``begin`` on the monotonic clock."""

    def run_part(suite: tuple[str, ...], part: str, minutes: int) -> int:
        markers = "not very_long" + (" and not any_release" if suite == BOOKWORM else "")
        ignored = [f"--ignore={path}" for path in LAB_SELF_TESTS] if suite == BOOKWORM else []
        limits = ("-m", "") if run_all else ("-m", markers, f"--until={begin + minutes * 60}", f"--left={skipped_file}")
        report = skipped_file.with_name(f"{part}-{suite[0].removeprefix('--suite=')}.xml")
        options = ("-q", "--durations=10", f"--part={part}", f"--junitxml={report}")
        return run_program("pytest", *options, "tests/lab", *suite, *ignored, *limits)

    try:
        codes = [run_part(TRIXIE, "core", CORE_MINUTES), run_part(BOOKWORM, "core", MINUTES)]
        codes += [run_part(suite, "rest", MINUTES) for suite in order_suites(history.read_entries())]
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
