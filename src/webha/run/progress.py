"""Progress lines for slow operations, during which pyinfra itself prints nothing.

Each line gives the elapsed time and the nodes that are still busy.
"""

import sys
import time
from typing import Any

import gevent
from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State

from webha.ground.text import escape_text

FIRST_REPORT_SECONDS, MAX_REPORT_INTERVAL_SECONDS = 5.0, 30.0


class Progress(BaseStateCallback):
    """A pyinfra callback that tracks the current operation and the nodes that are still running it.

    An operation can set ``detail`` to add its own progress to the line, such as "34 % sent". pyinfra declares its
    callback methods as static, but calls them on the handler instance.
    """

    detail = ""

    def __init__(self) -> None:
        self.operation, self.start_time, self.next_report_seconds = "", 0.0, FIRST_REPORT_SECONDS
        self.busy_hosts: set[str] = set()

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        self.operation, self.start_time = next(iter(state.get_op_meta(op_hash).names), ""), time.monotonic()
        self.next_report_seconds = FIRST_REPORT_SECONDS
        self.busy_hosts = set()
        Progress.detail = ""

    def operation_host_start(self, state: State, host: Host, op_hash: str) -> None:  # type: ignore[override]
        """Mark ``host`` as busy if it runs the operation; pyinfra also calls this for uninvolved hosts."""
        if op_hash in state.ops[host]:
            self.busy_hosts.add(host.name)

    def operation_host_success(self, _state: State, host: Host, _op_hash: str, _retry_count: int = 0) -> None:  # type: ignore[override]
        self.busy_hosts.discard(host.name)

    def operation_host_error(self, _state: State, host: Host, _op_hash: str, *_more: Any) -> None:  # type: ignore[override]
        self.busy_hosts.discard(host.name)

    def operation_end(self, _state: State, _op_hash: str) -> None:  # type: ignore[override]
        self.operation, self.busy_hosts = "", set()

    def format_line_if_due(self, now: float) -> str | None:
        """Return a progress line if one is due: after 5, 10, 20 and 40 s, and then every 30 s."""
        elapsed = now - self.start_time
        if not self.operation or not self.busy_hosts or elapsed < self.next_report_seconds:
            return None
        self.next_report_seconds += min(self.next_report_seconds, MAX_REPORT_INTERVAL_SECONDS)
        suffix = f", {escape_text(self.detail)}" if self.detail else ""
        return f"    {elapsed:.0f} s: {self.operation} ({', '.join(sorted(self.busy_hosts))}){suffix}"

    def report(self) -> None:
        """Print a progress line if one is due. Called every second."""
        if (line := self.format_line_if_due(time.monotonic())) is not None:
            print(line, file=sys.stderr, flush=True)


def start_progress_reports(state: State, progress: Progress | None = None) -> None:
    """Start printing progress lines for this run's slow operations. Further calls do nothing."""
    if any(isinstance(handler, Progress) for handler in state.callback_handlers):
        return
    progress = progress or Progress()
    state.callback_handlers.append(progress)
    gevent.spawn(_report_forever, progress)


def _report_forever(progress: Progress) -> None:
    while True:
        gevent.sleep(1)
        progress.report()
