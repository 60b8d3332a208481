"""The summary printed after pyinfra's results: the site's address, current risks and other notes."""

import atexit
import sys

from pyinfra.api.state import State, StateStage
from pyinfra.context import host, state

from webha.ground.text import escape_lines
from webha.run import changes, fact_cache
from webha.run.arguments import get_scope
from webha.run.current import get_run
from webha_node.system.vip import MARKER_ADDRESS

_ACTIVE_NODE_ROWS = ("virtual IP", "active node")
_ROW_ORDER = (*_ACTIVE_NODE_ROWS, "page", "log in", "status", "sizes", "at risk", "next")
_ALWAYS_SHOWN_ROWS = {"at risk", "sizes"}  # the other rows appear only if the run saw the page being served


class _Summary:
    """A run's notes and rows. They are printed when the process ends."""

    def __init__(self) -> None:
        self.notes: list[str] = []
        self.rows: dict[str, str] = {}
        self.sizes_by_node: dict[str, str] = {}
        self.result_notes: dict[str, State] = {}  # with their run's state, because pyinfra's context is gone at exit
        atexit.register(self.print_all)

    def drop_unfounded_notes(self) -> None:
        unfounded = [note for note, run_state in self.result_notes.items() if not changes.has_gone_ahead(run_state)]
        self.notes = [note for note in self.notes if note not in unfounded]

    def print_all(self) -> None:
        self.drop_unfounded_notes()
        is_served = any(name in self.rows for name in _ACTIVE_NODE_ROWS)
        shown = [name for name in _ROW_ORDER if name in self.rows and (name in _ALWAYS_SHOWN_ROWS or is_served)]
        if self.notes or self.rows:
            _print_lines(["", *(f"{name:12}{self.rows[name]}" for name in shown), *self.notes])


class _Closing(str):
    """A note that comes after all others."""

    __slots__ = ()


def add_closing_note(sentence: str) -> None:
    """Print ``sentence`` after all other final notes."""
    add_final_note(_Closing(sentence))


def add_result_note(sentence: str) -> None:
    """Add a closing note about the result of the planned operations. A dry, declined or refused run omits it."""
    _get_summary().result_notes[sentence] = host.state
    add_closing_note(sentence)


def add_final_note(sentence: str) -> None:
    """Print ``sentence`` once on standard error, after pyinfra's own results."""
    if fact_cache.defer_output(lambda: add_final_note(sentence)):
        return
    if sentence not in _get_summary().notes:
        _get_summary().notes.append(sentence)


def add_program_output(text: str) -> None:
    """Print the output of one of the user's programs among the final notes, if there is any."""
    if text:
        add_final_note(text)


def set_summary_rows(**rows: str) -> None:
    """Set rows of the final summary: ``page``, ``log_in``, ``status``, ``next`` or ``at_risk``.

    ``at_risk`` is always shown. The others appear only after :func:`report_page_served`.
    """
    _get_summary().rows.update({name.replace("_", " "): text for name, text in rows.items()})


def set_deploy_rows(**rows: str) -> None:
    """Set rows that only a deploy shows. Another command that runs a deploy's steps ends with its own result."""
    if get_scope() is None:
        set_summary_rows(**rows)


def add_deploy_note(sentence: str) -> None:
    """Add a final note about the settings, which only a deploy shows."""
    if get_scope() is None:
        add_final_note(sentence)


def report_sizes(node: str, sizes: str) -> None:
    """Add a node's sizes to the summary. Nodes with the same sizes share a line."""
    sizes_by_node = _get_summary().sizes_by_node
    sizes_by_node[node] = sizes
    lines = [
        f"{', '.join(name for name in sorted(sizes_by_node) if sizes_by_node[name] == text)}: {text}"
        for text in dict.fromkeys(sizes_by_node.values())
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
    if address == MARKER_ADDRESS:
        _get_summary().rows["active node"] = active_node
    else:
        _get_summary().rows["virtual IP"] = f"{address}, at {active_node} now"


def end_failed_run() -> None:
    """Print the notes now, without the summary of a successful run, so that the error comes last."""
    _get_summary().drop_unfounded_notes()
    if _get_summary().notes:
        _print_lines(["", *_get_summary().notes, _Closing()])
    _get_summary().notes.clear()
    _get_summary().rows.clear()


def _print_lines(lines: list[str]) -> None:
    for line in sorted(lines, key=lambda line: isinstance(line, _Closing)):
        print(escape_lines(line), file=sys.stderr)


def _get_summary() -> _Summary:
    return get_run().get_part(_Summary)
