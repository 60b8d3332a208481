"""What a run says at its end, after pyinfra's own results: where the site is, what is at risk, and what else it found."""

import atexit
import sys

from pyinfra.api.state import StateStage
from pyinfra.context import state

from webha.run import looks

_ROWS = ("virtual IP", "page", "log in", "status", "sizes", "at risk", "next")
_said: list[str] = []
_rows: dict[str, str] = {}
_sizes: dict[str, str] = {}  # by node
_always = {"at risk", "sizes"}  # the others only of a run that saw the page


def say_at_end(sentence: str) -> None:
    """Print ``sentence`` once, on standard error, after pyinfra's own results."""
    if looks.postponed(lambda: say_at_end(sentence)):
        return
    _register()
    if sentence not in _said:
        _said.append(sentence)


def close_with(**rows: str) -> None:
    """End the run with one block of these rows: ``page``, ``log_in``, ``status``, ``next``, and ``at_risk``, which every run shows."""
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


def served(address: str, holder: str) -> None:
    """Tell that the page is served at ``address`` by the node ``holder``: only then are addresses worth showing.

    Passed over while pyinfra prepares: what was served before a run that fails is no news.
    """
    if state.current_stage < StateStage.Execute or looks.postponed(lambda: served(address, holder)):
        return
    _register()
    _rows["virtual IP"] = f"{address}, at {holder} now"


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
