"""Run a site's code, without trusting it to end, to close its output, or to print little."""

import os
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO

from webha_node.system.commands import ENGLISH_LOCALE_ENV, wait_until
from webha_node.system.refusal import ChangeError

MAX_OUTPUT_BYTES = 200_000_000
_KEPT_BYTES = 16_000_000
_MAX_SUMMARY_CHARS = 600


def run_site_code(
    argv: Sequence[str],
    seconds: float,
    stdin_text: str = "",
    *,
    cwd: Path | None = None,
    env: Mapping[str, str] | None = None,
) -> subprocess.CompletedProcess[str]:
    """Run a command that begins with an account's launcher, and return the end of its output. Raises ChangeError."""
    # These are files, because a process that is left behind would keep a pipe open.
    with TemporaryFile(buffering=0) as source, TemporaryFile() as output, TemporaryFile() as errors:
        source.write(stdin_text.encode())
        source.seek(0)
        env = env or {**os.environ, **ENGLISH_LOCALE_ENV}
        process = subprocess.Popen(
            argv, cwd=cwd, env=env, stdin=source, stdout=output, stderr=errors, start_new_session=True
        )

        def has_ended() -> bool:
            if _get_size(output) + _get_size(errors) > MAX_OUTPUT_BYTES:
                raise ChangeError(f"the site's code was stopped after {MAX_OUTPUT_BYTES // 10**6} MB of output")
            return process.poll() is not None

        try:
            if not wait_until(has_ended, seconds, 0.02):
                raise ChangeError(f"the site's code timed out after {seconds:.0f} s")
        finally:  # nothing that it started may write while the database is restored
            with suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()
        return subprocess.CompletedProcess(argv, process.returncode, _read_end(output), _read_end(errors))


def summarize_output(process: subprocess.CompletedProcess[str]) -> str:
    """Return the end of a command's output as one line, for an error message."""
    return " ".join((process.stdout + process.stderr).split())[-_MAX_SUMMARY_CHARS:]


def _get_size(file: IO[bytes]) -> int:
    return os.fstat(file.fileno()).st_size


def _read_end(file: IO[bytes]) -> str:
    file.seek(max(0, _get_size(file) - _KEPT_BYTES))
    return file.read(_KEPT_BYTES).decode(errors="replace")
