"""Reporting of the cause of a failed run, as its last output.

pyinfra's own last line only says that hosts have failed.
"""

import logging
import re
from collections.abc import Callable

import click
import gevent
from pyinfra import logger
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.state import BaseStateCallback, State

from webha.ground.fact import UnreadableFactError
from webha.ground.text import escape_lines
from webha.run import pyinfra_patches, summary

_HEAD_TAIL_LINES = 5  # a long error has its cause at the start (timeout, then diagnosis) or the end (apt)
_EMPTY_LINE_PATTERN = re.compile(r"(\[[^]]*\])?")  # pyinfra puts the host's name before every line
# pyinfra logs this after the cause, if there is one.
_CLOSING_LINE_PATTERN = re.compile(r"(\[[^]]*\]) +Error: (executed |could not (process|load) fact)")
_HOST_COUNT_MESSAGE_PATTERN = re.compile(r"No hosts remaining!|Over \d+% of hosts failed.*")
_SOCKET_ERROR_PATTERN = re.compile(r"Command socket/SSH error: ConnectionError\('(.*)',\)")


class ErrorRecorder(logging.Handler, BaseStateCallback):
    """A log handler that keeps the errors pyinfra logs during the current operation."""

    def __init__(self) -> None:
        super().__init__(logging.ERROR)
        self.operation = ""
        self.lines: list[str] = []

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]  # pyinfra declares it static
        self.operation, self.lines = ", ".join(state.get_op_meta(op_hash).names), []

    def emit(self, record: logging.LogRecord) -> None:
        line = escape_lines(click.unstyle(record.getMessage()).strip())
        if closing := _CLOSING_LINE_PATTERN.match(line):
            if not any(earlier.startswith(closing[1]) for earlier in self.lines):
                self.lines.append(f"{closing[1]} a command failed without a message")
        elif not _EMPTY_LINE_PATTERN.fullmatch(line):
            line = _SOCKET_ERROR_PATTERN.sub(r"\1", line)
            self.lines.append(line.replace(f"{UnreadableFactError.__name__}: ", ""))

    def describe_failure(self) -> str:
        """Return the error lines under the name of the failed operation, or an empty string if there are none."""
        if not self.lines:
            return ""
        lines = self.lines
        if len(lines) > 2 * _HEAD_TAIL_LINES + 1:
            lines = [*lines[:_HEAD_TAIL_LINES], "… (all lines are above)", *lines[-_HEAD_TAIL_LINES:]]
        return "\n    ".join([f"--> Failed in {self.operation or 'the checks before any change'}:", *lines])


_recorder = ErrorRecorder()


def install_error_recorder(state: State) -> None:
    """Record this run's errors, and print them last if it fails. Further calls do nothing."""
    if _recorder not in state.callback_handlers:
        state.callback_handlers.append(_recorder)
    logger.addHandler(_recorder)
    # A failed fact raises in its host's greenlet. pyinfra reports that error, but gevent would first print a traceback.
    hub = gevent.get_hub()
    hub.NOT_ERROR = tuple({*hub.NOT_ERROR, PyinfraError})
    pyinfra_patches.wrap_error_display(show_error)
    pyinfra_patches.install_tolerant_decoding()


def get_failed_operation() -> tuple[str, list[str]]:
    """Return the name of the last operation that started, if any, and the errors that it logged."""
    return _recorder.operation, _recorder.lines


def forget_operation() -> None:
    """Keep a later error from being attributed to the last operation, which has succeeded."""
    _recorder.operation, _recorder.lines = "", []


def is_about_host_count(message: str) -> bool:
    """Return True if ``message`` is pyinfra's own error, which only says that hosts have failed."""
    return _HOST_COUNT_MESSAGE_PATTERN.fullmatch(message) is not None


def show_error(show: Callable[..., None], error: click.ClickException, *arguments: object) -> None:
    """Print the run's notes, and then the error that ends it."""
    summary.end_failed_run()
    if hasattr(error, "message"):
        error.message = escape_lines(str(error.message))  # type: ignore[misc]  # click declares it final
    show(error, *arguments)
    has_cause = _recorder.operation or is_about_host_count(getattr(error, "message", ""))
    if has_cause and (cause := _recorder.describe_failure()):
        click.echo(cause, err=True)
