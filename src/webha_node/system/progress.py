"""Report the progress of bulk work in a file, which the control machine displays."""

import os
import time
from contextlib import suppress
from pathlib import Path
from typing import Self

COMMAND_PROGRESS_FILE = Path("/run/webha/command.progress")
SERVICE_PROGRESS_FILE = Path("/run/webha/service.progress")  # a scheduled job may run beside a command
_INTERVAL_SECONDS = 2.0


def format_duration(seconds: float) -> str:
    """Format a duration in days, hours, minutes or seconds, whichever reads best."""
    for unit, size in (("days", 86400), ("hours", 3600), ("minutes", 60)):
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {unit}"
    return "1 second" if round(seconds) == 1 else f"{max(seconds, 0):.0f} seconds"


def format_progress(action: str, done: float, total: float, unit: str, per_second: float) -> str:
    """Return a line such as "writing: 500 of 2,000 files, about 15 seconds left". The total may be too low."""
    if done > total:
        return f"{action}: {done:,.0f} {unit}"
    time_left = f", about {format_duration(max(2, (total - done) / per_second))} left" if per_second > 0 else ""
    return f"{action}: {done:,.0f} of {total:,.0f} {unit}{time_left}"


class ProgressMeter:
    """The progress of one phase of work, as a context manager. A phase that ends within seconds reports nothing."""

    def __init__(self, action: str, total: float, unit: str) -> None:
        self.total = total
        self._action, self.unit, self._done, self._skipped = action, unit, 0.0, 0.0
        self._started_at = self._written_at = time.monotonic()
        self._path = SERVICE_PROGRESS_FILE if "INVOCATION_ID" in os.environ else COMMAND_PROGRESS_FILE

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        if self._written_at > self._started_at:
            with suppress(OSError):
                self._path.unlink()

    def advance(self, amount: float) -> None:
        self.update(self._done + amount)

    def skip(self, amount: float) -> None:
        """Count work that an earlier run has done, and that says nothing about the speed."""
        self._skipped += amount
        self.advance(amount)

    def update(self, done: float) -> None:
        self._done, now = done, time.monotonic()
        if now >= self._written_at + _INTERVAL_SECONDS:
            self._written_at = now
            per_second = (done - self._skipped) / (now - self._started_at)
            with suppress(OSError):  # the work does not depend on its display
                self._path.touch(0o600)
                self._path.write_text(format_progress(self._action, done, self.total, self.unit, per_second))
