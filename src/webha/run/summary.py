"""The summary printed after pyinfra's results: the site's address, current risks and other notes."""

import atexit
import sys
from pathlib import Path

from pyinfra.api.state import StateStage
from pyinfra.context import state

from webha.run import fact_cache
from webha.run.pyinfra_patches import get_cli_parameter
from webha.settings.commands import find_scope
from webha_node.system.vip import MARKER_ADDRESS

_ACTIVE_NODE_ROWS = ("virtual IP", "active node")
_ROW_ORDER = (*_ACTIVE_NODE_ROWS, "page", "log in", "status", "sizes", "at risk", "next")
_notes: list[str] = []
_rows: dict[str, str] = {}
_sizes_by_node: dict[str, str] = {}
_always_shown_rows = {"at risk", "sizes"}  # the other rows appear only if the run saw the page being served


class _Closing(str):
    """A note that comes after all others."""

    __slots__ = ()


def add_closing_note(sentence: str) -> None:
    """Print ``sentence`` after all other final notes."""
    add_final_note(_Closing(sentence))


def add_final_note(sentence: str) -> None:
    """Print ``sentence`` once on standard error, after pyinfra's own results."""
    if fact_cache.defer_output(lambda: add_final_note(sentence)):
        return
    _register_exit_handler()
    if sentence not in _notes:
        _notes.append(sentence)


def add_program_output(text: str) -> None:
    """Print the output of one of the user's programs among the final notes, if there is any."""
    if text:
        add_final_note(text)


def set_summary_rows(**rows: str) -> None:
    """Set rows of the final summary: ``page``, ``log_in``, ``status``, ``next`` or ``at_risk``.

    ``at_risk`` is always shown. The others appear only after :func:`report_page_served`.
    """
    _register_exit_handler()
    _rows.update({name.replace("_", " "): text for name, text in rows.items()})


def set_deploy_rows(**rows: str) -> None:
    """Set rows that only a deploy shows. Another command that runs a deploy's steps ends with its own result."""
    if _is_deploy():
        set_summary_rows(**rows)


def add_deploy_note(sentence: str) -> None:
    """Add a final note about the settings, which only a deploy shows."""
    if _is_deploy():
        add_final_note(sentence)


def _is_deploy() -> bool:
    return find_scope([Path(path).name for path in get_cli_parameter("operations")]) is None


def report_sizes(node: str, sizes: str) -> None:
    """Add a node's sizes to the summary. Nodes with the same sizes share a line."""
    _sizes_by_node[node] = sizes
    lines = [
        f"{', '.join(name for name in sorted(_sizes_by_node) if _sizes_by_node[name] == text)}: {text}"
        for text in dict.fromkeys(_sizes_by_node.values())
    ]
    set_deploy_rows(sizes=f"\n{'':12}".join(lines))


def report_page_served(address: str, active_node: str) -> None:
    """Record that ``active_node`` serves the page at ``address``, which enables the address rows.

    The call is ignored while pyinfra prepares the run, because the state before a run that then fails is of no
    interest.
    """
    if state.current_stage < StateStage.Execute or fact_cache.defer_output(
        lambda: report_page_served(address, active_node)
    ):
        return
    _register_exit_handler()
    if address == MARKER_ADDRESS:
        _rows["active node"] = active_node
    else:
        _rows["virtual IP"] = f"{address}, at {active_node} now"


def end_failed_run() -> None:
    """Print the notes now, without the summary of a successful run, so that the error comes last."""
    if _notes:
        _print_lines(["", *_notes, _Closing()])
    _notes.clear()
    _rows.clear()


def list_summary_lines() -> list[str]:
    is_served = any(name in _rows for name in _ACTIVE_NODE_ROWS)
    shown = [name for name in _ROW_ORDER if name in _rows and (name in _always_shown_rows or is_served)]
    return ["", *(f"{name:12}{_rows[name]}" for name in shown), *_notes]


def _print_lines(lines: list[str]) -> None:
    for line in sorted(lines, key=lambda line: isinstance(line, _Closing)):
        print(line, file=sys.stderr)


def _register_exit_handler() -> None:
    if not _notes and not _rows:
        atexit.register(_print_summary)


def _print_summary() -> None:
    if _notes or _rows:
        _print_lines(list_summary_lines())
