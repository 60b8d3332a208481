"""A record of why and since when unattended upgrades have been waiting for this node's turn.

The upgrades write the record, and webha-watch reads it.
"""

import json
import time
from pathlib import Path

from webha_node.system import files

RECORD_FILE = Path("/var/lib/webha/upgrades-wait")
MAX_RECORD_AGE_SECONDS = 2 * 86400.0  # upgrades are tried daily, so an older record means they have stopped


def record_postponement(reason: str) -> None:
    """Record why this node did not get its upgrade turn, keeping the time of the first postponement.

    An empty ``reason`` means that the turn came, and removes the record.
    """
    try:
        if not reason:
            RECORD_FILE.unlink(missing_ok=True)
            return
        since, _ = read_postponement() or (time.time(), "")
        RECORD_FILE.parent.mkdir(parents=True, exist_ok=True)
        files.write_atomically(RECORD_FILE, json.dumps({"since": since, "why": reason}))
    except OSError as error:
        print(f"cannot write {RECORD_FILE}: {error}", flush=True)


def read_postponement() -> tuple[float, str] | None:
    """Return the Unix time since which upgrades have been postponed, and the reason.

    Return None if they are not postponed or have not been tried recently.
    """
    try:
        if time.time() - RECORD_FILE.stat().st_mtime > MAX_RECORD_AGE_SECONDS:
            return None
        record = json.loads(RECORD_FILE.read_text(encoding="utf-8"))
        return float(record["since"]), str(record["why"])
    except (OSError, ValueError, KeyError, TypeError):
        return None
