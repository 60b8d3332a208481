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

from webha_node.monitor.alerts.events import NodeReport, parse_marks
from webha_node.monitor.state import Failover, Problem
from webha_node.system import attributes

REPORT_ATTRIBUTE = "webha-watch"
MAX_PROBLEMS = 20  # per node; more would add no information
MAX_TEXT_CHARS = 200
REPUBLISH_SECONDS = 60.0  # Pacemaker may have lost the report, and repeating it shows that the node still monitors
MAX_REPORT_AGE_SECONDS = 200.0  # a report that was not repeated within this time is ignored


def encode_report(report: NodeReport) -> str:
    """Encode a report as an attribute value that needs no escaping in XML or in a shell."""
    problems = [asdict(problem) | {"text": problem.text[:MAX_TEXT_CHARS]} for problem in report.problems[:MAX_PROBLEMS]]
    failovers = [asdict(failover) | {"text": failover.text[:MAX_TEXT_CHARS]} for failover in report.failovers]
    payload = {**vars(report), "problems": problems, "marks": dict(report.marks), "failovers": failovers}
    return urlsafe_b64encode(zlib.compress(json.dumps(payload).encode())).decode()


def decode_report(value: str) -> NodeReport | None:
    """Decode a value written by :func:`encode_report`, or return None if it is invalid."""
    try:
        payload = json.loads(zlib.decompress(urlsafe_b64decode(value)))
        problems = tuple(Problem(**fields) for fields in payload["problems"])
        return NodeReport(
            problems,
            bool(payload["holds"]),
            payload["ready"],
            str(payload["work"]),
            parse_marks(payload["marks"]),
            tuple(Failover(**fields) for fields in payload["failovers"]),
            int(payload["beat"]),
            tuple(payload["unverified"]),
        )
    except (ValueError, KeyError, TypeError, AttributeError, zlib.error):
        return None


class ReportExchange:
    """The publisher of this node's report and the reader of all nodes' reports."""

    def __init__(self) -> None:
        """Start with no report published or received."""
        self._published = ""
        self._received: dict[str, tuple[str, float]] = {}  # node name to its last value and the time of the last change
        self._reader = attributes.CachedAttributeReader(REPORT_ATTRIBUTE)

    def publish_report(self, report: NodeReport) -> None:
        """Publish this node's report if it has changed or if Pacemaker rejected the last attempt."""
        value = encode_report(replace(report, beat=1 + int(time.monotonic() // REPUBLISH_SECONDS)))
        if value != self._published and attributes.set_private_attribute(REPORT_ATTRIBUTE, value):
            self._published = value

    def read_reports(self) -> dict[str, NodeReport]:
        """Return each member's latest report, omitting stale ones; empty if Pacemaker does not answer."""
        now, reports = time.monotonic(), {}
        for name, value in self._reader.read_values().items():
            previous_value, since = self._received.get(name, ("", now))
            self._received[name] = value, since if value == previous_value else now
            report = decode_report(value)
            if report is not None and now - self._received[name][1] < MAX_REPORT_AGE_SECONDS:
                reports[name] = report
        return reports
