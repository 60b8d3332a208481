"""Readers for the membership changes in Corosync's log.

The log is used because almost none of Corosync's services answer while the membership is changing.
"""

import os
import re
from collections.abc import Collection
from pathlib import Path

from webha_node.system import node_ids

# In memory, because Corosync spins at real-time priority while a write to its log waits (libqb, log_thread.c). The
# journal has the same lines.
COROSYNC_LOG_PATH = Path("/run/webha-corosync.log")
MAX_LOG_BYTES = 4 << 20
INITIAL_TAIL_BYTES = 65536  # The first read starts this far before the end of the log.


class LogFollower:
    """A reader that returns the complete lines appended to a log file since the previous read.

    The first read returns the last lines of the log.
    """

    def __init__(self, path: Path | None = None) -> None:
        """Start near the end of the log at ``path``, which defaults to Corosync's log."""
        self.path = path or COROSYNC_LOG_PATH
        self.offset = max(0, self._get_file_size() - INITIAL_TAIL_BYTES)

    def _get_file_size(self) -> int:
        try:
            return self.path.stat().st_size
        except OSError:
            return 0

    def empty_if_large(self) -> None:
        if self.offset > MAX_LOG_BYTES:
            os.truncate(self.path, 0)

    def read_new_lines(self) -> str:
        size = self._get_file_size()
        if size < self.offset:
            self.offset = 0  # The log was rotated.
        if size == self.offset:
            return ""
        with self.path.open("rb") as log:
            log.seek(self.offset)
            data = log.read(size - self.offset)
        complete_lines = data[: data.rfind(b"\n") + 1]
        self.offset += len(complete_lines)
        return complete_lines.decode(errors="replace")


_MEMBERSHIP_FORMED_PATTERN = re.compile(
    r"A new membership \(\S+\) was formed\.(?: Members)?(?: joined: ([\d ]+))?(?: ?left: ([\d ]+))?"
)
_LEAVE_FAILED_PATTERN = re.compile(r"Failed to receive the leave message\. failed: ([\d ]+)")


class DepartureTracker:
    """A tracker of the nodes that left the cluster cleanly and have not rejoined.

    On such a node Corosync was stopped, but the machine keeps running. Votequorum does not distinguish a node that left
    from one that was lost (observed with 3.1.9: LEAVING is never reported without allow_downscale). A departure that is
    not in the log does not count as clean.
    """

    def __init__(self, nodes: Collection[str]) -> None:
        """Start near the end of Corosync's log, so that recent departures count as well."""
        self.nodes, self.log = nodes, LogFollower()
        self.names: set[str] = set()

    def update_from_log(self) -> bool:
        """Process new log lines, and return True if there were any, whether about departures or not."""
        lines = self.log.read_new_lines().splitlines()
        for line in lines:
            if formed := _MEMBERSHIP_FORMED_PATTERN.search(line):
                self.names |= self._resolve_node_names(formed[2])
                self.names -= self._resolve_node_names(formed[1])
            elif failed := _LEAVE_FAILED_PATTERN.search(line):
                self.names -= self._resolve_node_names(failed[1])
        return bool(lines)

    def _resolve_node_names(self, id_list: str | None) -> set[str]:
        names_by_id = node_ids.read_names_by_id(self.nodes) if id_list else {}
        return {names_by_id[int(node_id)] for node_id in (id_list or "").split() if int(node_id) in names_by_id}
