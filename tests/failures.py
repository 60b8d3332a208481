"""Repeat the failures of a long run at the end of its output, which may be all that a CI service shows."""

from collections.abc import Iterable
from pathlib import Path
from xml.etree import ElementTree

_MAX_NAMES, _MAX_CHARACTERS = 8, 2400


def summarize_failures(reports: Iterable[Path]) -> str:
    """Return the first failure's message and the failed tests' names from pytest's JUnit files, or an empty string."""
    failures = [
        (f"FAILED in {report.stem}: {case.get('classname')}::{case.get('name')}", result.text or "")
        for report in reports
        for case in ElementTree.parse(report).iter("testcase")  # noqa: S314 (pytest wrote it)
        for result in case
        if result.tag in ("failure", "error")
    ]
    if not failures:
        return ""
    lines = failures[0][1].splitlines()
    message = "\n".join([line for line in lines if line.startswith(("E ", "> "))] + lines[-1:])
    if len(message) > _MAX_CHARACTERS:
        message = f"{message[: _MAX_CHARACTERS // 3]}\n[...]\n{message[-2 * _MAX_CHARACTERS // 3 :]}"
    names = [name for name, _ in failures[:_MAX_NAMES]]
    return "\n".join((f"The first of {len(failures)} failures on the lab:", message, *names, ""))
