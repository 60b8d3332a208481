"""Run a command that prints a line for each of a site's files."""

import subprocess
import tempfile
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from webha_node.system.commands import EXIT_TIMED_OUT


def run_by_line(
    argv: Sequence[str], env: Mapping[str, str], seconds: float, on_line: Callable[[str], None] | None
) -> subprocess.CompletedProcess[str]:
    """Run a command whose output may be too long to keep: if ``on_line`` is given, it gets each line instead.

    Raises subprocess.TimeoutExpired or OSError.
    """
    options: dict[str, Any] = {"stdin": subprocess.DEVNULL, "text": True, "errors": "replace", "env": env}
    if on_line is None:
        return subprocess.run(argv, capture_output=True, timeout=seconds, check=False, **options)
    with tempfile.TemporaryFile("w+", errors="replace") as errors:
        timed_command = ("timeout", "--foreground", "--kill-after=60", str(seconds), *argv)
        with subprocess.Popen(timed_command, stdout=subprocess.PIPE, stderr=errors, **options) as process:
            for line in process.stdout or ():
                on_line(line)
        if process.returncode == EXIT_TIMED_OUT:
            raise subprocess.TimeoutExpired(argv, seconds)
        errors.seek(0)
        return subprocess.CompletedProcess(argv, process.returncode, "", errors.read())
