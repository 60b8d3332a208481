"""The report of webha-acme, which webha-watch and tasks/status.py read. It contains no secrets."""

import json
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from webha_node.acme.bundle import Bundle
from webha_node.acme.schedule import OrderState
from webha_node.system import files

REPORT_PATH = Path("/run/webha/acme.json")
MAX_AGE_SECONDS = 600  # Longer than an order may take.
ALERT_AFTER_FAILURES = 3
ALERT_AFTER_LIFETIME_FRACTION = 1 / 30  # A 90-day certificate is reported three days after its renewal was due.


@dataclass(frozen=True)
class AcmeReport:
    """The state of the certificate in words; ``problem`` is empty unless an administrator must act."""

    summary: str = ""
    problem: str = ""
    lifetime: float = 0.0  # In seconds; 0 without a certificate.


def build_report(current: Bundle | None, state: OrderState, now: float, overdue: Sequence[str] = ()) -> AcmeReport:
    """Describe the certificate. ``overdue`` are the names that it should cover by now and does not."""
    reason = state.reason
    problem = f"{state.failures} orders failed: {reason}" if state.failures >= ALERT_AFTER_FAILURES else ""
    if overdue:
        problem = f"no certificate for {', '.join(overdue)}: {reason or 'the order is pending'}"
    if current is None:
        return AcmeReport(f"self-signed certificate for now: {reason or 'the first order is pending'}", problem)
    end = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(current.expires_at))
    if now > current.renew_at + current.lifetime * ALERT_AFTER_LIFETIME_FRACTION and reason:
        problem = f"the certificate ends on {end} and was not renewed: {reason}"
    summary = f"certificate for {', '.join(sorted(current.names))} until {end}"
    return AcmeReport(f"{summary}; {reason}" if reason and not problem else summary, problem, current.lifetime)


def write_report(report: AcmeReport) -> None:
    """Write the report file. Raises OSError."""
    files.ensure_readable_directory(REPORT_PATH.parent)
    files.write_atomically(REPORT_PATH, json.dumps({"at": time.time(), **asdict(report)}) + "\n")


def parse_report(text: str, now: float) -> AcmeReport:
    """Parse the report file; one that is missing, damaged or old is reported as a problem."""
    with suppress(ValueError, KeyError, TypeError):
        fields = json.loads(text)
        if now - fields["at"] <= MAX_AGE_SECONDS:
            return AcmeReport(fields["summary"], fields["problem"], fields["lifetime"])
    return AcmeReport(problem="webha-acme is not running or hangs, so the certificate may not be renewed")


def read_report() -> AcmeReport:
    try:
        text = REPORT_PATH.read_text()
    except OSError:
        text = ""
    return parse_report(text, time.time())
