"""Helpers to run commands that may hang or be missing, and to wait for a condition."""

import os
import subprocess
import time
from collections.abc import Callable, Mapping
from contextlib import suppress

EXIT_TIMED_OUT = 124  # The same exit code as timeout(1).
_KILL_SECONDS = 1.0
ENGLISH_LOCALE_ENV = {"LC_ALL": "C.UTF-8", "LANGUAGE": ""}  # Overrides the machine's locale.


def run(
    *argv: str, seconds: float | None = 5.0, stdin_text: str | None = None, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a command with a timeout of ``seconds``, and return its output and exit code.

    If the command times out or cannot be started, the exit code is 124 and stderr gives the reason. ``stdin_text`` is
    its standard input. ``env`` is added to this process's environment.
    """
    try:
        process = subprocess.Popen(
            argv,
            stdin=subprocess.DEVNULL if stdin_text is None else subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            errors="replace",
            env={**os.environ, **ENGLISH_LOCALE_ENV, **(env or {})},
        )
    except OSError as error:
        return subprocess.CompletedProcess(argv, EXIT_TIMED_OUT, "", str(error))
    try:
        stdout, stderr = process.communicate(stdin_text, timeout=seconds)
    except subprocess.TimeoutExpired as error:
        return subprocess.CompletedProcess(argv, EXIT_TIMED_OUT, "", str(error))
    finally:
        _end_process(process)
    return subprocess.CompletedProcess(argv, process.returncode, stdout, stderr)


def _end_process(process: "subprocess.Popen[str]") -> None:
    """Kill the process if it still runs. One that waits for a hung disk or volume dies only when that answers."""
    process.kill()
    with suppress(subprocess.TimeoutExpired):
        process.wait(_KILL_SECONDS)
    for pipe in filter(None, (process.stdin, process.stdout, process.stderr)):
        with suppress(BrokenPipeError):
            pipe.close()


def start_detached(*argv: str) -> None:
    """Start a command that may hang, and do not wait for it."""
    subprocess.Popen(["timeout", "-k", "1", "8", *argv], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def capture_stdout(*argv: str, seconds: float = 5.0) -> str | None:
    """Run a command and return its standard output, or None if it failed."""
    result = run(*argv, seconds=seconds)
    return result.stdout if result.returncode == 0 else None


def parse_pairs(output: str, separator: str = "=") -> dict[str, str]:
    """Parse lines of a name and a value, such as those of ``systemctl show``. Other lines are skipped."""
    return dict(line.split(separator, 1) for line in output.splitlines() if separator in line)


def wait_until(condition: Callable[[], bool], seconds: float, step: float) -> bool:
    """Poll ``condition`` every ``step`` seconds; return False if it is still false after ``seconds``."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() >= deadline:
            return False
        time.sleep(step)
    return True
