"""Check each answer against what its visitor should get.

Every changeable value names its item and its version, so it can be judged on whichever page it appears:

- The title or menu label "Product 7 rev2" has version 2.
- The price 10007002.00 is that of product 7, after two edits.
- "100079994 in stock" is the stock of product 7, after five sales: the last four digits count down from 9999.
"""

import re
from collections.abc import Iterator

from tests.real_visitors.client import Answer
from tests.real_visitors.content import Versions
from tests.real_visitors.trace import Visit

GRACE_SECONDS = 1
PROBLEMS = ("wrong", "outdated", "failed")


def find_versions(body: str) -> Iterator[tuple[str, int]]:
    """Yield the name and the version of each changeable value in a page."""
    for item, revision in re.findall(r"((?:Product|Post|Menu) \d+) rev(\d+)", body):
        yield item, int(revision)
    for number, edits in re.findall(r"1(\d{4})(\d{3})\.00", body):
        yield f"Product {int(number)} price", int(edits)
    for number, remaining in re.findall(r"1(\d{4})(\d{4}) in stock", body):
        yield f"Product {int(number)} stock", 9999 - int(remaining)


class Judge:
    """Knows when each change finished."""

    def __init__(self, versions: Versions) -> None:
        self._changes = [(float("-inf"), versions)]

    def record_change(self, versions: Versions, finished_at: float) -> None:
        self._changes.append((finished_at, versions))

    def find_problem(self, visit: Visit, answer: Answer) -> tuple[str, str] | None:
        """Return one of PROBLEMS and a description, or None if the answer is right."""
        if answer.status != 200:
            return "failed", f"status {answer.status}"
        title = visit.page.title
        identity = rf"<title>{title}\b" if title else r'<body class="[^"]*\b(home|path-frontpage)\b'
        shown = sorted(set(find_versions(answer.body)))
        if not re.search(identity, answer.body) or "</html>" not in answer.body or "Menu 0" not in dict(shown):
            return "wrong", f"another page, or an incomplete one: {re.findall(r'<title>([^<]*)', answer.body)[:1]}"
        if foreign := set(re.findall(r"campaign[0-9a-f]{16}", answer.body + answer.head)) - {visit.campaign}:
            return "wrong", f"another visitor's {min(foreign)}"
        due = [versions for finished_at, versions in self._changes if finished_at + GRACE_SECONDS <= answer.started_at]
        for name, version in shown:
            if version < (expected := max(versions.get(name, 0) for versions in due)):
                return "outdated", f"{name} has version {version}, expected {expected}"
        return None
