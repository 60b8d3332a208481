"""What script/test does: the unit tests beside the lab's, of these the core first, then the rest for as long as there
is time.

Nothing is given up silently: what there was no time for, or no lab, is named at the end.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from lab.patience import get_timeout_factor, is_cpu_starved, measure_slowdown
from tests.lab.priority import GREEN, LEFT
from tests.without_lab import BIN, everything, fast

ROOT = Path(__file__).parents[1]
# After so many minutes nothing but the core begins: on the usual machine, and on a starved one (.ci/run is killed at
# 90).
MINUTES, MOST = 20, 55
ONE_DEBIAN = "not long and not any_release"
# Bookworm on hardened machines, trixie as its image leaves it; the lab's own promises come last.
CORE_FIRST = (
    ("tests/lab", "--suite=bookworm", "--variant=hardened", "--part=core"),
    ("tests/lab", "--suite=trixie"),
    ("tests/lab", "--suite=bookworm", "--variant=hardened", "--part=rest"),
)
LAB = ("tests/lab/test_lab.py", "tests/lab/test_lab_saves.py", "tests/lab/test_lab_variants.py")


def main(words: list[str]) -> int:
    """Run what the words ask for; return the exit code."""
    lacking = subprocess.run([ROOT / "script/can-lab"], capture_output=True, text=True, check=False).stdout.splitlines()
    if words == ["--fast"]:
        return fast()
    if words == ["--no-lab"]:
        return everything()
    if words not in ([], ["--all"]):
        words = ["tests/vm", "-m", "vm", "-rP", *words[1:]] if words[0] == "--vm" else words
        return run("pytest", "-q", *words)
    if lacking:
        return without_a_lab(lacking)
    speed = (
        f"this machine takes {measure_slowdown()} times as long as the usual one; "
        f"time-outs are multiplied by {get_timeout_factor()}"
    )
    os.environ["WEBHA_PATIENCE"] = str(get_timeout_factor())  # later the run's own load would be measured
    print(speed, flush=True)
    begin = time.monotonic()
    with tempfile.TemporaryDirectory() as folder, beside(Path(folder) / "unit") as unit:
        left = Path(folder) / "left"
        left.write_text("[]")
        end = begin + (MOST if is_cpu_starved() else MINUTES) * 60
        if is_cpu_starved():
            unit.process.wait()
        codes = lab(all_of_them=bool(words), left=left, end=end)
        names = json.loads(left.read_text())
        codes.append(unit())
    release = os.environ.get("WEBHA_DRUPAL_ARCHIVE", "the default releases from drupal.org")
    print(
        f"Drupal: all of this ran with {'the STAND-IN, not with a real release' if 'stand-in' in release else release}"
    )
    if names:
        print(
            f"{len(names)} tests were left out, there was no time for them; the next run begins with them: "
            f"{', '.join(names)}"
        )
    if is_cpu_starved() and not words:
        print("left out on a machine this slow: the first run step by step, with its full disk; deploy.py ran instead")
    print("not run: the tests on virtual machines, which take hours without KVM (script/test --vm)")
    if not words:
        LEFT.write_text(json.dumps(names))
    if not any(codes):
        note_green()
    print(f"{'FAILED' if any(codes) else 'passed'} after {(time.monotonic() - begin) / 60:.0f} minutes; {speed}")
    return max(codes)


def run(program: str, *words: str) -> int:
    """Run a program of the virtual environment; return its exit code. That there was no test to run is none."""
    code = subprocess.run([BIN / program, *words], cwd=ROOT, check=False).returncode
    return 0 if (program, code) == ("pytest", 5) else code


def lab(*, all_of_them: bool, left: Path, end: float) -> list[int]:
    """Run the lab's tests, beyond the core until the second ``end`` of the monotonic clock; return the exit codes."""
    until = () if all_of_them else (f"--until={end}", f"--left={left}")
    codes = []
    try:
        for tests, *options in CORE_FIRST:
            chosen = "" if all_of_them else ONE_DEBIAN if "--suite=bookworm" in options else "not long"
            others = [f"--ignore={one}" for one in LAB]
            codes.append(run("pytest", "-q", "--durations=25", tests, *options, "-m", chosen, *others, *until))
        codes.append(run("pytest", "-q", "--durations=5", *LAB, *until))
    finally:
        subprocess.run([BIN / "python", "-P", "-m", "lab", "down"], stdout=subprocess.DEVNULL, check=False)
    return codes


@contextmanager
def beside(log: Path) -> Iterator["Beside"]:
    """Run what needs no lab meanwhile: that counts where the lab waits. All of it ends with this."""
    with log.open("w") as out:
        process = subprocess.Popen(
            ["nice", "-n", "5", sys.executable, "-P", "-m", "tests.run", "--no-lab"],
            cwd=ROOT, stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True,
        )  # fmt: skip
    try:
        yield Beside(process, log)
    finally:
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


class Beside:
    """The tests that run beside the lab's. Called: wait for them, print what they said, and return their exit code."""

    def __init__(self, process: "subprocess.Popen[bytes]", log: Path) -> None:
        self.process, self._log = process, log

    def __call__(self) -> int:
        code = self.process.wait()
        print(self._log.read_text(), flush=True)
        return code


def without_a_lab(lacking: list[str]) -> int:
    """Run all else, and end with what was not run; for CI that is a failure."""
    code = everything()
    listed = subprocess.run(
        [BIN / "pytest", "-q", "--collect-only", "tests/lab"], cwd=ROOT, capture_output=True, text=True, check=False
    ).stdout
    count = sum("::" in line for line in listed.splitlines())
    print(f"NOT RUN: the {count} tests on real nodes, for this machine cannot have the lab: {'; '.join(lacking)}")
    return max(code, int(os.environ.get("CI") == "true"))


def note_green() -> None:
    """Remember the commit, if it is what was tested: the next run begins with what has changed since."""
    changes = subprocess.run(["git", "status", "--porcelain"], cwd=ROOT, capture_output=True, text=True, check=False)
    if changes.returncode == 0 and not changes.stdout:
        commit = subprocess.run(["git", "rev-parse", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=True)
        GREEN.write_text(commit.stdout)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
