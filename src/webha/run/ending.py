"""The summary printed after pyinfra's results: the site's address, current risks and other notes."""

import atexit
import sys

from pyinfra.api.state import StateStage
from pyinfra.context import state

from webha.run import looks

_ROWS = ("virtual IP", "page", "log in", "status", "sizes", "at risk", "next")
_said: list[str] = []
_rows: dict[str, str] = {}
_sizes: dict[str, str] = {}
_always = {"at risk", "sizes"}  # the other rows appear only if the run saw the page being served


def say_at_end(sentence: str) -> None:
    """Print ``sentence`` once on standard error, after pyinfra's own results."""
    if looks.postponed(lambda: say_at_end(sentence)):
        return
    _register()
    if sentence not in _said:
        _said.append(sentence)


def close_with(**rows: str) -> None:
    """Set rows of the final summary: ``page``, ``log_in``, ``status``, ``next`` or ``at_risk``.

    ``at_risk`` is always shown. The others appear only after :func:`report_page_served`.
    """
    _register()
    _rows.update({name.replace("_", " "): text for name, text in rows.items()})


def report_sizes(node: str, sizes: str) -> None:
    """Add a node's sizes to the summary. Nodes with the same sizes share a line."""
    _sizes[node] = sizes
    lines = [
        f"{', '.join(name for name in sorted(_sizes) if _sizes[name] == text)}: {text}"
        for text in dict.fromkeys(_sizes.values())
    ]
    close_with(sizes=f"\n{'':12}".join(lines))


def served(address: str, active_node: str) -> None:
    """Record that ``active_node`` serves the page at ``address``, which enables the address rows.

    The call is ignored while pyinfra prepares the run, because the state before a run that then fails is of no
    interest.
    """
    if state.current_stage < StateStage.Execute or looks.postponed(lambda: served(address, active_node)):
        return
    _register()
    _rows["virtual IP"] = f"{address}, at {active_node} now"


def end_failed_run() -> None:
    """Print the notes now, without the summary of a successful run, so that the error comes last."""
    if _said:
        print("\n".join(["", *_said, ""]), file=sys.stderr)
    _said.clear()
    _rows.clear()


def text() -> str:
    shown = [name for name in _ROWS if name in _rows and (name in _always or "virtual IP" in _rows)]
    return "\n".join(["", *(f"{name:12}{_rows[name]}" for name in shown), *_said])


def _register() -> None:
    if not _said and not _rows:
        atexit.register(_print_ending)


def _print_ending() -> None:
    if _said or _rows:
        print(text(), file=sys.stderr)
