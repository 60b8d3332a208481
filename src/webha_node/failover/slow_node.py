"""Detection of a node that answers so slowly that every write to the volume waits for it.

While this node's own writes are slow, it times a request to each node's glusterd. A node is named if it alone was slow
in most rounds. Nothing is done about it automatically (decision 0037).
"""

import socket
import time
from collections import Counter, deque
from collections.abc import Callable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from webha_node.system import files
from webha_node.system.hints import TaskHint
from webha_node.system.reachability import GLUSTERD_PORT

REPORT_PATH = Path("/run/webha/slow-node")  # holds the node's name, and is rewritten in every round
MAX_REPORT_AGE_MINUTES = 1
SLOW_WRITE_SECONDS = 0.15  # ten times a usual synced write
SLOW_RESPONSE_SECONDS, SLOW_RESPONSE_FACTOR = 0.04, 5  # the factor compares with the next slowest node
RESPONSE_TIMEOUT_SECONDS = 2.0
ROUND_SECONDS, WINDOW_ROUNDS = 3.0, 15
ROUNDS_TO_NAME, ROUNDS_TO_KEEP = 10, 5


def measure_response(address: str, port: int = GLUSTERD_PORT) -> float | None:
    """Return how long the daemon takes to close a connection, or None if it accepts none.

    The kernel alone accepts a connection, so only the closing shows that the node's processes get CPU time.
    """
    started_at = time.monotonic()
    try:
        connection = socket.create_connection((address, port), timeout=RESPONSE_TIMEOUT_SECONDS)
    except OSError:
        return None
    with connection, suppress(OSError):
        connection.shutdown(socket.SHUT_WR)
        while connection.recv(256):
            pass
    return time.monotonic() - started_at


def find_outlier(responses: Mapping[str, float | None]) -> str | None:
    """Return the one node that answered far slower than all others, or None."""
    ranked = sorted(((seconds, name) for name, seconds in responses.items() if seconds is not None), reverse=True)
    if len(ranked) > 1 and ranked[0][0] >= max(SLOW_RESPONSE_SECONDS, SLOW_RESPONSE_FACTOR * ranked[1][0]):
        return ranked[0][1]
    return None


class SlowNodeTracker:
    """The outliers of the last rounds, and the node that they name."""

    def __init__(self) -> None:
        self._outliers: deque[str | None] = deque(maxlen=WINDOW_ROUNDS)
        self.named: str | None = None

    def record_round(self, outlier: str | None) -> None:
        self._outliers.append(outlier)
        counts = Counter(filter(None, self._outliers))
        self.named = next(
            (name for name in counts if counts[name] >= (ROUNDS_TO_KEEP if name == self.named else ROUNDS_TO_NAME)),
            None,
        )


def watch_forever(nodes: Mapping[str, str], is_volume_slow: Callable[[], bool]) -> None:
    """Keep the report current; ``nodes`` maps all node names, including this node's, to addresses."""
    tracker = SlowNodeTracker()
    while True:
        responses = {}
        if is_volume_slow():
            with ThreadPoolExecutor(len(nodes)) as pool:
                responses = dict(zip(nodes, pool.map(measure_response, nodes.values()), strict=True))
        tracker.record_round(find_outlier(responses))
        with suppress(OSError):
            if tracker.named:
                files.write_atomically(REPORT_PATH, f"{tracker.named}\n")
            else:
                REPORT_PATH.unlink(missing_ok=True)
        time.sleep(ROUND_SECONDS)


def read_slow_node() -> str:
    """Return the name of the node that slows this one down, or an empty string."""
    with suppress(OSError):
        if time.time() - REPORT_PATH.stat().st_mtime < 60 * MAX_REPORT_AGE_MINUTES:
            return REPORT_PATH.read_text(encoding="utf-8").strip()
    return ""


def describe_slow_node(name: str) -> tuple[str, str]:
    """Return the problem and the command that helps."""
    return f"{name} is so slow that all writes wait for it", TaskHint("evict", node=name).line
