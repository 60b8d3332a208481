"""Progress lines for slow operations, during which pyinfra itself prints nothing.

Each line gives the elapsed time and the nodes that are still busy.
"""

import sys
import time
from typing import Any

import gevent
from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State

FIRST, LONGEST = 5.0, 30.0


class Progress(BaseStateCallback):
    """A pyinfra callback that tracks the current operation and the nodes that are still running it.

    An operation can set ``detail`` to add its own progress to the line, such as "34 % sent". pyinfra declares its
    callback methods as static, but calls them on the handler instance.
    """

    how_far = ""

    def __init__(self) -> None:
        self.operation, self.begun, self.due = "", 0.0, FIRST
        self.at_work: set[str] = set()

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        (name,) = list(state.get_op_meta(op_hash).names)[:1] or [""]
        self.operation, self.begun = name, time.monotonic()
        self.due = FIRST
        self.at_work = set()
        Progress.how_far = ""

    def operation_host_start(self, state: State, host: Host, op_hash: str) -> None:  # type: ignore[override]
        """Mark ``host`` as busy if it runs the operation; pyinfra also calls this for uninvolved hosts."""
        if op_hash in state.ops[host]:
            self.at_work.add(host.name)

    def operation_host_success(self, _state: State, host: Host, _op_hash: str, _retry_count: int = 0) -> None:  # type: ignore[override]
        self.at_work.discard(host.name)

    def operation_host_error(self, _state: State, host: Host, _op_hash: str, *_more: Any) -> None:  # type: ignore[override]
        self.at_work.discard(host.name)

    def operation_end(self, _state: State, _op_hash: str) -> None:  # type: ignore[override]
        self.operation, self.at_work = "", set()

    def line(self, now: float) -> str | None:
        """Return a progress line if one is due: after 5, 10, 20 and 40 s, and then every 30 s."""
        elapsed = now - self.begun
        if not self.operation or not self.at_work or elapsed < self.due:
            return None
        self.due += min(self.due, LONGEST)
        suffix = f", {self.how_far}" if self.how_far else ""
        return f"    {elapsed:.0f} s: {self.operation} ({', '.join(sorted(self.at_work))}){suffix}"


def show(state: State) -> None:
    """Start printing progress lines for this run's slow operations. Further calls do nothing."""
    if any(isinstance(handler, Progress) for handler in state.callback_handlers):
        return
    progress = Progress()
    state.callback_handlers.append(progress)
    gevent.spawn(_tell, progress)


def _tell(progress: Progress) -> None:
    while True:
        gevent.sleep(1)
        line = progress.line(time.monotonic())
        if line is not None:
            print(line, file=sys.stderr, flush=True)
