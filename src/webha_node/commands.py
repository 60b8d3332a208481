"""Helpers to run commands that may hang or be missing, and to wait for a condition."""

import os
import subprocess
import time
from collections.abc import Callable, Mapping
from typing import Any

TIMED_OUT = 124  # The same exit code as timeout(1).
ENGLISH = {"LC_ALL": "C.UTF-8", "LANGUAGE": ""}  # Overrides the machine's locale.


def run(
    *argv: str, seconds: float | None = 5.0, given: str | None = None, env: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run a command with a timeout of ``seconds``, and return its output and exit code.

    If the command times out or cannot be started, the exit code is 124 and stderr gives the reason. ``stdin_text`` is
    its standard input. ``env`` is added to this process's environment.
    """
    stdin: dict[str, Any] = {"stdin": subprocess.DEVNULL} if given is None else {"input": given}
    try:
        return subprocess.run(
            argv,
            capture_output=True,
            text=True,
            timeout=seconds,
            check=False,
            **stdin,
            errors="replace",
            env={**os.environ, **ENGLISH, **(env or {})},
        )
    except (subprocess.TimeoutExpired, OSError) as error:
        return subprocess.CompletedProcess(argv, TIMED_OUT, "", str(error))


def said(*argv: str, seconds: float = 5.0) -> str | None:
    """Run a command and return its standard output, or None if it failed."""
    result = run(*argv, seconds=seconds)
    return result.stdout if result.returncode == 0 else None


def wait_until(condition: Callable[[], bool], seconds: float, step: float) -> bool:
    """Poll ``condition`` every ``step`` seconds; return False if it is still false after ``seconds``."""
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() >= deadline:
            return False
        time.sleep(step)
    return True
