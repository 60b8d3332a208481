"""The latest result of webha-ready, shared so that other local programs need not repeat its checks."""

import json
import time
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from webha_node import files

NOTE = Path("/run/webha/ready.json")
EVERY = 5.0
STALE = 30.0  # An older report means that webha-ready has stopped or hangs.


@dataclass(frozen=True)
class Findings:
    """The result of the checks of whether this node can serve the site."""

    score: int  # The value of the readiness attribute; 1000 if everything works.
    wrong: Mapping[str, str]  # Maps each failing part (volume, database, web server, disk) to its problem.
    galera: Mapping[str, str]  # Galera's status variables; empty if the database does not answer.


def note(report: Findings) -> None:
    """Write the readiness report, ignoring errors so that a node with a full /run keeps working."""
    with suppress(OSError):
        NOTE.parent.mkdir(parents=True, exist_ok=True)
        files.replace(NOTE, json.dumps({"at": time.monotonic(), **asdict(report)}))


def noted() -> Findings | None:
    """Return the latest readiness report, or None if it is missing, invalid or too old."""
    try:
        data = json.loads(NOTE.read_text(encoding="utf-8"))
        if time.monotonic() - float(data["at"]) > STALE:
            return None
        return Findings(int(data["score"]), dict(data["wrong"]), dict(data["galera"]))
    except (OSError, ValueError, KeyError, TypeError):
        return None
