"""Show the progress that a node program reports in the run's progress lines."""

from collections.abc import Callable, Generator
from contextlib import contextmanager, suppress
from pathlib import Path

import gevent
from pyinfra.api.exceptions import PyinfraError

from webha.ground import shell
from webha.run.progress import Progress
from webha.run.remote import NodeRunner
from webha_node.protocol import Request
from webha_node.system.progress import COMMAND_PROGRESS_FILE

_POLL_INTERVAL_SECONDS = 4.0


def build_progress_script(path: Path) -> str:
    """Return the script that prints a progress file, unless a killed program has left it behind."""
    return f"find {path} -newermt '-30 seconds' -exec cat {{}} + 2>/dev/null || :"


@contextmanager
def show_progress(read_progress: Callable[[], str]) -> Generator[None]:
    """Call ``read_progress`` every few seconds during the block, and show its result."""

    def poll_progress() -> None:
        while True:
            gevent.sleep(_POLL_INTERVAL_SECONDS)
            with suppress(PyinfraError):  # the progress display is optional
                Progress.detail = read_progress().strip()

    poller = gevent.spawn(poll_progress)
    try:
        yield
    finally:
        poller.kill()
        Progress.detail = ""


def call_with_progress(all_nodes: NodeRunner, name: str, request: Request) -> str:
    """Run a node program on the node ``name``, show its progress, and return its stdout."""
    command = shell.build_script(build_progress_script(COMMAND_PROGRESS_FILE))
    with show_progress(lambda: all_nodes.run(name, command, 20)):
        return all_nodes.call_program(name, request)
