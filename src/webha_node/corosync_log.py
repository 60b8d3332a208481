"""Readers for the membership changes in Corosync's log.

The log is used because almost none of Corosync's services answer while the membership is changing.
"""

import re
from collections.abc import Collection
from pathlib import Path

from webha_node import numbering

LOG = Path("/var/log/corosync/corosync.log")
BACK = 65536  # The first read starts this far before the end of the log.


class Log:
    """A reader that returns the complete lines appended to a log file since the previous read.

    The first read returns the last lines of the log.
    """

    def __init__(self, path: Path | None = None) -> None:
        """Start near the end of the log at ``path``, which defaults to Corosync's log."""
        self.path = path or LOG
        self.at = max(0, self._size() - BACK)

    def _size(self) -> int:
        try:
            return self.path.stat().st_size
        except OSError:
            return 0

    def new_lines(self) -> str:
        size = self._size()
        if size < self.at:
            self.at = 0  # The log was rotated.
        if size == self.at:
            return ""
        with self.path.open("rb") as log:
            log.seek(self.at)
            data = log.read(size - self.at)
        complete_lines = data[: data.rfind(b"\n") + 1]
        self.at += len(complete_lines)
        return complete_lines.decode(errors="replace")


_FORMED = re.compile(r"A new membership \(\S+\) was formed\.(?: Members)?(?: joined: ([\d ]+))?(?: ?left: ([\d ]+))?")
_FAILED = re.compile(r"Failed to receive the leave message\. failed: ([\d ]+)")


class Departures:
    """A tracker of the nodes that left the cluster cleanly and have not rejoined.

    On such a node Corosync was stopped, but the machine keeps running. Votequorum does not distinguish a node that left
    from one that was lost (observed with 3.1.9: LEAVING is never reported without allow_downscale). A departure that is
    not in the log does not count as clean.
    """

    def __init__(self, nodes: Collection[str]) -> None:
        """Start near the end of Corosync's log, so that recent departures count as well."""
        self.nodes, self.log = nodes, Log()
        self.names: set[str] = set()

    def read(self) -> bool:
        """Process new log lines, and return True if there were any, whether about departures or not."""
        lines = self.log.new_lines().splitlines()
        for line in lines:
            if formed := _FORMED.search(line):
                self.names |= self._names_of(formed[2])
                self.names -= self._names_of(formed[1])
            elif failed := _FAILED.search(line):
                self.names -= self._names_of(failed[1])
        return bool(lines)

    def _names_of(self, id_list: str | None) -> set[str]:
        names_by_id = numbering.numbers(self.nodes) if id_list else {}
        return {names_by_id[int(node_id)] for node_id in (id_list or "").split() if int(node_id) in names_by_id}
