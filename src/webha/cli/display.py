"""The compact output of ``webha``: the current step, what changed, and the cause of a failure."""

import atexit
import logging
import os
import re
import sys
import time
from collections.abc import Iterable, Mapping
from pathlib import Path

import click
from pyinfra import logger
from pyinfra.api.state import State, StateStage

import webha
from webha.cli.terminal import StatusLine
from webha.ground.text import escape_lines, escape_text
from webha.run import changes, failure, progress, pyinfra_patches

_HOST_PREFIX_PATTERN = re.compile(r"\[([^\]]+)\] +(.*)", re.DOTALL)
_KIND_PREFIX_PATTERN = re.compile("^(refused|failed): ")


class StepDisplay(progress.Progress):
    """A pyinfra callback that prints each change. On a terminal it also shows the current step."""

    def __init__(self, status_line: StatusLine | None) -> None:
        super().__init__()
        self.status_line, self.started_count, self.total_count = status_line, 0, 0

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        super().operation_start(state, op_hash)
        self.operation = changes.get_operation_name(state, op_hash)
        self.started_count, self.total_count = self.started_count + 1, len(state.op_meta)
        self.report()

    def operation_end(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        super().operation_end(state, op_hash)
        _print_operations("changed", changes.find_changed_operations(state, _list_host_operations(state, [op_hash])))

    def report(self) -> None:
        if self.status_line is None:
            super().report()
        elif self.operation:
            elapsed = time.monotonic() - self.start_time
            details = [self.operation, *([f"{elapsed:.0f} s"] if elapsed >= 1 else []), *filter(None, [self.detail])]
            self.status_line.show(f"[{self.started_count}/{self.total_count}] {escape_text(', '.join(details))}")


class _ProblemHandler(logging.Handler):
    """Prints warnings, and the errors that occur before any operation. :func:`print_error` shows the others."""

    def __init__(self) -> None:
        super().__init__()
        self.state: State | None = None

    def emit(self, record: logging.LogRecord) -> None:
        is_executing = self.state is not None and self.state.current_stage >= StateStage.Execute
        is_own = Path(record.pathname).is_relative_to(Path(webha.__file__).parent)
        if is_own or record.levelno == logging.WARNING or (record.levelno > logging.WARNING and not is_executing):
            click.echo(escape_lines(click.unstyle(record.getMessage()).strip()), err=True)


_handler = _ProblemHandler()


def install() -> bool:
    """Replace pyinfra's log and its tables; return False if this release of pyinfra does not allow it."""
    return pyinfra_patches.replace_output(_set_up_logging, _print_plan, _print_results)


def start_progress(state: State) -> None:
    """Start showing the run's progress."""
    _handler.state = state
    status_line = StatusLine() if sys.stderr.isatty() and os.environ.get("TERM") != "dumb" else None
    if status_line:
        status_line.watch_output()
        status_line.show("Checking the nodes...")
        atexit.register(status_line.erase)
    progress.start_progress_reports(state, StepDisplay(status_line))


def list_planned_changes(state: State) -> dict[str, tuple[str, ...]]:
    """Return the operations that are expected to change something, as a mapping from name to hosts."""
    return changes.find_planned_operations(state, _list_all_host_operations(state))


def print_error(message: str, is_refusal: bool) -> None:
    """Print why the run ended. A line that several nodes share appears once."""
    operation, lines = failure.get_failed_operation()
    is_about_host_count = failure.is_about_host_count(message)
    heading = "Refused" if is_refusal else "Failed"
    place = f' in the operation "{operation.split(" | ")[-1]}"' if operation else ""
    details = [
        *(_merge_host_lines(lines) if operation or is_about_host_count else []),
        *([] if is_about_host_count else [escape_lines(message)]),
    ]
    click.secho(f"{heading}{place}:", fg="red", bold=True, nl=False, err=True)
    click.echo(("\n    " if operation else " ") + "\n    ".join(details or ["see the messages above"]), err=True)


def _merge_host_lines(lines: Iterable[str]) -> list[str]:
    names = {host.name for host in _handler.state.inventory} if _handler.state else set()
    lines_by_host: dict[str, list[str]] = {}
    for line in lines:
        match = _HOST_PREFIX_PATTERN.fullmatch(line)
        host, text = match.groups() if match else ("", line)
        text = _KIND_PREFIX_PATTERN.sub("", text)
        # An operation that works on other nodes names them itself. Its own host would be misleading.
        lines_by_host.setdefault("" if re.split("[:,]", text)[0] in names else host, []).append(text)
    hosts_by_output: dict[tuple[str, ...], list[str]] = {}
    for host, output in sorted(lines_by_host.items()):
        hosts_by_output.setdefault(tuple(output), []).append(host)
    return [
        f"[{', '.join(hosts)}] {text}" if any(hosts) else text
        for output, hosts in hosts_by_output.items()
        for text in output
    ]


def _list_host_operations(state: State, op_hashes: Iterable[str]) -> changes.StartedOperations:
    hosts = list(state.inventory.iter_activated_hosts())
    return [(host, op_hash) for op_hash in op_hashes for host in hosts if op_hash in state.ops[host]]


def _list_all_host_operations(state: State) -> changes.StartedOperations:
    return _list_host_operations(state, state.get_op_order())  # type: ignore[no-untyped-call]


def _print_operations(label: str, operations: Mapping[str, Iterable[str]]) -> None:
    for name, hosts in operations.items():
        click.echo(f"{label:12}{name} ({', '.join(hosts)})", err=True)


def _set_up_logging(_original: object, *_levels: int | None) -> None:
    logger.setLevel(logging.INFO)
    logger.addHandler(_handler)
    logger.propagate = False
    logging.getLogger("paramiko").addHandler(logging.NullHandler())  # or a failed handshake would print a traceback


def _print_plan(_original: object, state: State) -> None:
    planned = list_planned_changes(state)
    _print_operations("to change", planned)
    if not planned and "--dry" in sys.argv:
        click.echo("Nothing would change.", err=True)


def _print_results(_original: object, state: State) -> None:
    if state.failed_hosts:  # only with a config.py of the user's own, which lets the run go on
        print_error(f"the run did not finish on {', '.join(sorted(map(str, state.failed_hosts)))}", is_refusal=False)
        return
    count = len(changes.find_changed_operations(state, _list_all_host_operations(state)))
    outcome = f"{count} of {len(state.op_meta)} operations changed something" if count else "nothing changed"
    click.secho(f"Done: {outcome}.", fg="green", err=True)
