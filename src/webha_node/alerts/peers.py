"""What the nodes tell each other: one attribute of Pacemaker's a node, written when it changes and every minute, so that no port is needed.

A node without a majority has its own copy, and hears those that are with it. The attribute is private: never in the CIB, gone with its node's
Pacemaker.
"""

import json
import time
import zlib
from base64 import urlsafe_b64decode, urlsafe_b64encode
from dataclasses import asdict, replace

from webha_node import attributes
from webha_node.alerts.events import Report, marks_of
from webha_node.watch.state import Failover, Problem

ATTRIBUTE = "webha-watch"
MOST = 20  # problems of a node; more say nothing new
LONGEST = 200  # characters of a text
AGAIN = 60.0  # seconds after which a report is told again: Pacemaker may have lost it, and others see that its node still looks
OLD = 200.0  # seconds after which one that was not told again says nothing any more


def encoded(report: Report) -> str:
    """Return the attribute's value: letters that no XML and no shell reads otherwise."""
    problems = [asdict(one) | {"text": one.text[:LONGEST]} for one in report.problems[:MOST]]
    failovers = [asdict(one) | {"text": one.text[:LONGEST]} for one in report.failovers]
    told = {**vars(report), "problems": problems, "marks": dict(report.marks), "failovers": failovers}
    return urlsafe_b64encode(zlib.compress(json.dumps(told).encode())).decode()


def decoded(value: str) -> Report | None:
    """Read :func:`encoded`; None for anything else."""
    try:
        told = json.loads(zlib.decompress(urlsafe_b64decode(value)))
        problems = tuple(Problem(**one) for one in told["problems"])
        return Report(
            problems,
            bool(told["holds"]),
            told["ready"],
            str(told["work"]),
            marks_of(told["marks"]),
            # A node that was not deployed to yet tells none.
            tuple(Failover(**one) for one in told.get("failovers", ())),
            int(told.get("beat", 0)),
        )
    except (ValueError, KeyError, TypeError, AttributeError, zlib.error):
        return None


class Peers:
    """The attribute of all nodes."""

    def __init__(self) -> None:
        """Nothing was told yet."""
        self._told = ""
        self._heard: dict[str, tuple[str, float]] = {}  # node to what it said last, and since when it has not changed
        self._reader = attributes.CachedReader(ATTRIBUTE)

    def tell(self, report: Report) -> None:
        """Give the others this node's report, if it is another one than before; again where Pacemaker did not take it."""
        value = encoded(replace(report, beat=1 + int(time.monotonic() // AGAIN)))
        if value != self._told and attributes.tell(ATTRIBUTE, value):
            self._told = value

    def hear(self) -> dict[str, Report]:
        """Return what each member said last, if that is not old; none where Pacemaker does not answer."""
        now, found = time.monotonic(), {}
        for name, value in self._reader.read().items():
            before, since = self._heard.get(name, ("", now))
            self._heard[name] = value, since if value == before else now
            report = decoded(value)
            # A node that was not deployed to yet tells nothing again.
            if report is not None and (now - self._heard[name][1] < OLD or not report.beat):
                found[name] = report
        return found
