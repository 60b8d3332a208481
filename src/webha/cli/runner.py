"""Run pyinfra's command line for ``webha``: ``python -m webha.cli.runner compact|full INVENTORY FILE OPTION...``."""

# ruff: noqa: E402
import gc

from gevent import events, monkey

gc.set_threshold(100_000)  # most objects live as long as the run, so frequent collections only cost time
# For each module that it patches, gevent would search all installed packages for plugins, which takes 0.3 s in total.
events.notify_and_call_entry_points = events.notify
monkey.patch_all()  # before any other import, as pyinfra's own command does

import atexit
import os
import sys
from collections.abc import Callable
from typing import Any

import click
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.state import State

from webha.cli import display, exit_codes
from webha.run import failure, outcome, pyinfra_patches, summary
from webha.status.screen import UnhealthyError


class Runner:
    """One run of pyinfra, with ``webha``'s question, output and exit codes."""

    def __init__(self, is_compact: bool) -> None:
        self.is_compact = is_compact
        self.state: State | None = None  # set once the inventory is loaded

    def execute(self, command_line: Callable[[], None]) -> None:
        """Run pyinfra's command line, and exit with the code for the outcome."""
        pyinfra_patches.INIT_STATE.wrap(self._init_state)
        pyinfra_patches.CONFIRM.wrap(self._confirm)
        pyinfra_patches.SET_FAIL_PROMPTS.wrap(lambda *_: None)  # never offer to go on without a failed host
        outcome.require_completion()
        self.is_compact = self.is_compact and display.install()
        try:
            command_line()
        except click.ClickException as error:
            is_refusal = self._is_refusal(error)
            if self.is_compact and _is_expected(error):
                summary.end_failed_run()
                display.print_error(error.message, is_refusal)
            else:
                error.show()
            sys.exit(exit_codes.REFUSED if is_refusal else exit_codes.FAILED)

    def _init_state(self, init: Callable[..., None], state: State, *arguments: Any, **options: Any) -> None:
        init(state, *arguments, **options)
        self.state = state
        failure.install_error_recorder(state)
        if self.is_compact:
            display.start_progress(state)

    def _confirm(self, _ask: Callable[[str], bool], _question: str) -> bool:
        """Ask whether to apply the planned changes, if there are any; exit if the answer is no."""
        if self.state is not None and not display.list_planned_changes(self.state):
            return True
        try:
            if click.confirm("Apply these changes?", err=True):
                return True
            message = "Nothing was changed."
        except click.Abort:
            message = "\nNothing was changed. To run without this question, add --yes."
        summary.end_failed_run()
        click.echo(message, err=True)
        sys.exit(exit_codes.REFUSED)

    def _is_refusal(self, error: click.ClickException) -> bool:
        """Return True if a check stopped the run, and False if something failed."""
        if not _is_expected(error) or isinstance(_get_cause(error), UnhealthyError):
            return False
        return self.state is None or outcome.is_refusal(self.state, _get_cause(error))


def _get_cause(error: click.ClickException) -> Any:
    return getattr(error, "exception", None)


def _is_expected(error: click.ClickException) -> bool:
    """Return False for a bug in the package or in the user's files, whose traceback must be shown."""
    return _get_cause(error) is None or isinstance(_get_cause(error), PyinfraError)


def main() -> None:
    """Run pyinfra with this process's arguments, except the first, which selects the output."""
    run = Runner(is_compact=sys.argv.pop(1) == "compact")
    atexit.register(gc.freeze)  # skips the last collection
    if run.is_compact:
        os.environ["PYINFRA_PROGRESS"] = "off"
    try:
        pyinfra_patches.run_command_line(run.execute)
    except PyinfraError as error:
        if run.state is not None:
            raise
        display.print_error(str(error), is_refusal=True)  # a patch does not fit this release of pyinfra
        sys.exit(exit_codes.REFUSED)


if __name__ == "__main__":
    main()
