"""A benchmark that prints the durations and change counts of lab deploys as one JSON object."""

import argparse
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from lab import access
from lab.layout import SUITES, LabError, run_command
from lab.network import build_hub_command
from lab.patience import scale_timeout

ROOT = Path(__file__).parents[1]
LAB_SCRIPT = str(ROOT / "script" / "lab")
RUN_TIMEOUT_SECONDS = 3600  # a run that takes longer is considered hung


def time_pyinfra_run(*arguments: str, checkout: Path = ROOT) -> tuple[float, dict[str, int]]:
    """Run a checkout's pyinfra in the lab and return the elapsed seconds and the result totals.

    The run uses that checkout's own tasks and Python packages.
    """
    program = checkout / ".venv" / "bin" / "pyinfra"
    environment = access.build_environment()
    environment["PATH"] = f"{program.parent}:{environment['PATH']}"
    command = build_hub_command(str(program), "inventory.py", *arguments, "--json")
    seconds, output = time_command(f"pyinfra {' '.join(arguments)} of {checkout}", command, checkout, environment)
    return seconds, json.loads(output).get("results", {}).get("totals", {})


def time_command(
    description: str, command: Sequence[str], folder: Path, environment: Mapping[str, str]
) -> tuple[float, str]:
    """Run a command and return the elapsed seconds and its standard output.

    If the command fails, raise LabError with the last lines of its output.
    """
    with tempfile.NamedTemporaryFile("w+", prefix="webha-bench-", suffix=".log", delete=False) as stderr_file:
        print(f"bench: {description} begins; it can be followed in {stderr_file.name}", file=sys.stderr, flush=True)
        start_time = time.monotonic()
        process = subprocess.Popen(
            command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=stderr_file,
            text=True, start_new_session=True,
        )  # fmt: skip
        try:
            stdout, _ = process.communicate(timeout=scale_timeout(RUN_TIMEOUT_SECONDS))
        finally:
            with contextlib.suppress(ProcessLookupError):  # leftover children, or everything after Ctrl+C
                os.killpg(process.pid, signal.SIGTERM)
        seconds = round(time.monotonic() - start_time, 1)
        stderr_file.seek(0)
        stderr = stderr_file.read()
    log = Path(stderr_file.name)
    if process.returncode != 0:
        log.write_text(f"{stdout}\n{stderr}")
        raise LabError(
            f"{description} failed with exit code {process.returncode} after {seconds} s (all it said: {log}). "
            "Its last lines:\n"
            f"{format_last_lines(stderr if stdout.startswith('{') else f'{stdout}{stderr}')}"
        )
    log.unlink()
    return seconds, stdout


def format_last_lines(text: str, count: int = 40) -> str:
    """Return the last ``count`` lines of a program's output, indented."""
    return "\n".join(f"    {line}" for line in text.rstrip().splitlines()[-count:])


def measure_deploy(suite: str) -> dict[str, object]:
    """Time a first deploy on bare nodes, a second deploy, a dry run and a full reset."""
    run_command(LAB_SCRIPT, "up", "--suite", suite, "--variant", "plain")
    start_time = time.monotonic()
    run_command(LAB_SCRIPT, "reset")
    lab_reset_seconds = round(time.monotonic() - start_time, 1)
    first_seconds, first_totals = time_pyinfra_run("deploy.py", "-y")
    second_seconds, second_totals = time_pyinfra_run("deploy.py", "-y")
    dry_seconds, _ = time_pyinfra_run("deploy.py", "--dry")
    reset_seconds, _ = time_pyinfra_run("tasks/reset.py", "-y", "--data", "confirm=hacloud", "--data", "before=False")
    return {
        "suite": suite,
        "release": Path(os.environ.get("WEBHA_DRUPAL_ARCHIVE", "default release")).name,
        "lab_reset_s": lab_reset_seconds,
        "first_run_s": first_seconds,
        "first_run_changes": first_totals.get("success"),
        "second_run_s": second_seconds,
        "second_run_changes": second_totals.get("success"),
        "dry_run_s": dry_seconds,
        "reset_s": reset_seconds,
    }


def main() -> int:
    """Run the benchmark named on the command line and print its result."""
    parser = argparse.ArgumentParser(prog="script/bench")
    parser.add_argument("name", choices=["deploy"])
    parser.add_argument("--suite", choices=SUITES, default="trixie")
    arguments = parser.parse_args()
    try:
        print(json.dumps(measure_deploy(arguments.suite)))
    except LabError as error:
        print(f"bench: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
