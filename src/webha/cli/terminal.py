"""A status line at the bottom of the terminal, which other output erases."""

import shutil
import sys
from typing import Any, TextIO

_ERASE_LINE = "\r\033[K"


class StatusLine:
    """The last line of the terminal on standard error."""

    def __init__(self) -> None:
        self._terminal: TextIO = sys.stderr
        self._is_shown = False

    def watch_output(self) -> None:
        """Erase the line whenever this process prints something else."""
        sys.stdout, sys.stderr = _WatchedStream(sys.stdout, self), _WatchedStream(sys.stderr, self)

    def show(self, text: str) -> None:
        self._write(_ERASE_LINE + text[: shutil.get_terminal_size().columns - 1])
        self._is_shown = True

    def erase(self) -> None:
        if self._is_shown:
            self._is_shown = False
            self._write(_ERASE_LINE)

    def _write(self, text: str) -> None:
        self._terminal.write(text)
        self._terminal.flush()


class _WatchedStream:
    def __init__(self, stream: TextIO, status_line: StatusLine) -> None:
        self._stream, self._status_line = stream, status_line

    def write(self, text: str) -> int:
        if text:
            self._status_line.erase()
        return self._stream.write(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)
