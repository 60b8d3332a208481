"""Exchange of status reports between the nodes through a Pacemaker node attribute.

Each node writes its attribute when the report changes and once a minute, so no extra port is needed. A node without
quorum has its own copy of the attributes and sees the reports of the nodes in its partition. The attribute is private:
it is never stored in the CIB and disappears when the node's Pacemaker stops.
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
MOST = 20  # per node; more would add no information
LONGEST = 200
AGAIN = 60.0  # Pacemaker may have lost the report, and repeating it shows that the node still monitors
OLD = 200.0  # a report that was not repeated within this time is ignored


def encoded(report: Report) -> str:
    """Encode a report as an attribute value that needs no escaping in XML or in a shell."""
    problems = [asdict(problem) | {"text": problem.text[:LONGEST]} for problem in report.problems[:MOST]]
    failovers = [asdict(failover) | {"text": failover.text[:LONGEST]} for failover in report.failovers]
    payload = {**vars(report), "problems": problems, "marks": dict(report.marks), "failovers": failovers}
    return urlsafe_b64encode(zlib.compress(json.dumps(payload).encode())).decode()


def decoded(value: str) -> Report | None:
    """Decode a value written by :func:`encode_report`, or return None if it is invalid."""
    try:
        payload = json.loads(zlib.decompress(urlsafe_b64decode(value)))
        problems = tuple(Problem(**fields) for fields in payload["problems"])
        return Report(
            problems,
            bool(payload["holds"]),
            payload["ready"],
            str(payload["work"]),
            marks_of(payload["marks"]),
            # A node that still runs an older version reports no failovers.
            tuple(Failover(**fields) for fields in payload.get("failovers", ())),
            int(payload.get("beat", 0)),
        )
    except (ValueError, KeyError, TypeError, AttributeError, zlib.error):
        return None


class Peers:
    """The publisher of this node's report and the reader of all nodes' reports."""

    def __init__(self) -> None:
        """Start with no report published or received."""
        self._told = ""
        self._heard: dict[str, tuple[str, float]] = {}  # node name to its last value and the time of the last change
        self._reader = attributes.CachedReader(ATTRIBUTE)

    def tell(self, report: Report) -> None:
        """Publish this node's report if it has changed or if Pacemaker rejected the last attempt."""
        value = encoded(replace(report, beat=1 + int(time.monotonic() // AGAIN)))
        if value != self._told and attributes.tell(ATTRIBUTE, value):
            self._told = value

    def hear(self) -> dict[str, Report]:
        """Return each member's latest report, omitting stale ones; empty if Pacemaker does not answer."""
        now, reports = time.monotonic(), {}
        for name, value in self._reader.read().items():
            previous_value, since = self._heard.get(name, ("", now))
            self._heard[name] = value, since if value == previous_value else now
            report = decoded(value)
            # A node that still runs an older version does not repeat its report.
            if report is not None and (now - self._heard[name][1] < OLD or not report.beat):
                reports[name] = report
        return reports
