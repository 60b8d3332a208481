"""The latest result of webha-ready, shared so that other local programs need not repeat its checks."""

import json
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, field
from pathlib import Path

from webha_node.system import files

REPORT_PATH = Path("/run/webha/ready.json")
WRITE_INTERVAL_SECONDS = 5.0
MAX_REPORT_AGE_SECONDS = 30.0  # An older report means that webha-ready has stopped or hangs.


@dataclass(frozen=True)
class ReadinessReport:
    """The result of the checks of whether this node can serve the site."""

    score: int  # The value of the readiness attribute; 1000 if everything works.
    wrong: Mapping[str, str]  # Maps each failing part (volume, database, web server, disk) to its problem.
    galera: Mapping[str, str]  # Galera's status variables; empty if the database does not answer.
    is_volume_slow: bool = False
    # These two have monotonic times: since when writes have waited for one node, and MariaDB has applied nothing.
    outliers: Mapping[str, float] = field(default_factory=dict)
    applier_stalled_at: float | None = None
    is_behind: bool = False  # It must not render pages for the active node (webha_node.system.behind).


def write_report(report: ReadinessReport) -> None:
    """Write the readiness report, ignoring errors so that a node with a full /run keeps working."""
    with suppress(OSError):
        REPORT_PATH.parent.mkdir(parents=True, exist_ok=True)
        files.write_atomically(REPORT_PATH, json.dumps({"at": time.monotonic(), **asdict(report)}))


def read_report(max_age: float = MAX_REPORT_AGE_SECONDS) -> ReadinessReport | None:
    """Return the latest readiness report, or None if it is missing, invalid or too old."""
    try:
        data = json.loads(REPORT_PATH.read_text(encoding="utf-8"))
        if time.monotonic() - float(data["at"]) > max_age:
            return None
        return ReadinessReport(
            int(data["score"]),
            dict(data["wrong"]),
            dict(data["galera"]),
            bool(data.get("is_volume_slow")),
            dict(data.get("outliers", {})),
            data.get("applier_stalled_at"),
            bool(data.get("is_behind")),
        )
    except (OSError, ValueError, KeyError, TypeError):
        return None
