"""A record of why and since when unattended upgrades have been waiting for this node's turn.

The upgrades write the record, and webha-watch reads it.
"""

import json
import time
from pathlib import Path

from webha_node import files

FILE = Path("/var/lib/webha/upgrades-wait")
TRIED = 2 * 86400.0  # upgrades are tried daily, so an older record means they have stopped


def note(reason: str) -> None:
    """Record why this node did not get its upgrade turn, keeping the time of the first postponement.

    An empty ``reason`` means that the turn came, and removes the record.
    """
    try:
        if not reason:
            FILE.unlink(missing_ok=True)
            return
        since, _ = read() or (time.time(), "")
        FILE.parent.mkdir(parents=True, exist_ok=True)
        files.replace(FILE, json.dumps({"since": since, "why": reason}))
    except OSError as error:
        print(f"cannot write {FILE}: {error}", flush=True)


def read() -> tuple[float, str] | None:
    """Return the Unix time since which upgrades have been postponed, and the reason.

    Return None if they are not postponed or have not been tried recently.
    """
    try:
        if time.time() - FILE.stat().st_mtime > TRIED:
            return None
        record = json.loads(FILE.read_text(encoding="utf-8"))
        return float(record["since"]), str(record["why"])
    except (OSError, ValueError, KeyError, TypeError):
        return None
