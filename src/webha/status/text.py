"""The status report as text for the terminal."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from webha.ground.problem import Problem
from webha.ground.text import escape_lines
from webha.lock.decisions import format_journal_entry
from webha.status.state import SITE_SEPARATOR, LayerStatus, Report
from webha_node.monitor.codes import Severity
from webha_node.system.hints import OptionHint
from webha_node.system.progress import format_duration


def format_report(report: Report, now: float, *, verbose: bool = False) -> str:
    """Return the report's text. Only with ``verbose`` does it have details, and notes that need no action."""
    diagnosis = report.diagnosis
    lines = [f"{'cause':8} {diagnosis.cause}", f"{'next':8} {diagnosis.step}", ""] if diagnosis else []
    for name, findings in report.shown.items():
        lines += _format_layer(get_layer_label(name), report.layers[name], findings, verbose=verbose)
    if report.slow_checks_age:
        age, option = format_duration(report.slow_checks_age), OptionHint("recheck", True)
        lines.append(f"{'checked':8} tables and code {age} ago; {option} repeats that now")
    if report.lock.held or not (diagnosis and diagnosis.absent):
        lines += [f"{'lock':8} {sentence}" for sentence in report.lock.describe_holders(now)]
    entries = report.journal if verbose else [replace(entry, changed={}) for entry in report.journal[-1:]]
    lines += [f"{'journal':8} {format_journal_entry(entry)}" for entry in entries]
    return escape_lines("\n".join(lines))


def get_layer_label(name: str) -> str:
    """Return a layer's name on the screen. The layer "drupal" has the sites of all applications."""
    return "site" if name == "drupal" else name


def _format_layer(name: str, layer: LayerStatus, findings: Sequence[Problem], *, verbose: bool) -> Iterator[str]:
    problems = [finding for finding in findings if not finding.is_note]
    verdict = "healthy"
    if not layer.healthy:
        verdict = "PROBLEM" if problems else "partial"
    state = layer.brief if layer.brief and not verbose else layer.state
    first_state, *further_states = state.split(SITE_SEPARATOR)
    yield f"{name:8} {verdict}  {first_state}".rstrip()
    for further_state in further_states:
        yield f"{'':16}  {further_state}"
    for problem in problems:
        yield f"{'':17}  - {problem}" + (f" [{problem.code}]" if verbose else "")
    for finding in findings:
        if finding.severity == Severity.NOTE or (verbose and finding.severity == Severity.INFO):
            yield f"{'':17}  note: {finding}" + (f" [{finding.code}]" if verbose else "")
