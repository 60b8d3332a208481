"""Access to the Pacemaker node attributes through which the nodes share their state."""

import re
import threading
import time
from pathlib import Path

from webha_node.system.commands import capture_stdout
from webha_node.system.corosync_log import LogFollower

READY_ATTRIBUTE = "webha-ready"  # The node's readiness score. The virtual IP prefers the highest score.
MAX_READY_SCORE = 1000  # The score of a node on which everything works.
# The Galera keeper's report on mariadbd. Private: it is never written to the CIB and disappears with its node.
GALERA_ATTRIBUTE = "webha-galera"
# Since when and why a node is out of service for planned work. Permanent: it stays until the node is healthy again.
MAINTENANCE_ATTRIBUTE = "webha-maintenance"

PACEMAKER_LOG_PATH = Path("/var/log/pacemaker/pacemaker.log")
CACHE_SECONDS = 30.0


def build_ready_score_command(score: int) -> tuple[str, ...]:
    """Return the command that publishes this node's readiness score without delay."""
    return ("attrd_updater", "-n", READY_ATTRIBUTE, "-U", str(score), "-d", "0")


def set_private_attribute(name: str, value: str) -> bool:
    """Set this node's value of a private attribute, and return True if Pacemaker accepted it.

    A private attribute is never written to the CIB and disappears with its node.
    """
    return capture_stdout("attrd_updater", "-n", name, "-p", "-U", value) is not None


def query_all_nodes(name: str, seconds: float = 5.0) -> dict[str, str]:
    """Return each node's value of an attribute, or an empty dict if Pacemaker does not answer."""
    return parse_attrd_output(capture_stdout("attrd_updater", "-n", name, "-A", "-Q", seconds=seconds) or "", name)


class CachedAttributeReader:
    """A reader that queries an attribute of all nodes only when it may have changed.

    Each call of attrd_updater costs 20 ms of CPU time. Pacemaker logs every change of an attribute, so once the log has
    shown one change, the reader relies on the log for 30 s at a time.
    """

    def __init__(self, name: str) -> None:
        self._name, self._log, self._lock = name, LogFollower(PACEMAKER_LOG_PATH), threading.Lock()
        self._values: dict[str, str] = {}
        self._is_logged, self._expires = False, 0.0

    def read_values(self) -> dict[str, str]:
        with self._lock:
            try:
                lines = self._log.read_new_lines()
            except OSError:
                lines, self._is_logged = "", False
            changed = f"Setting {self._name}[" in lines
            self._is_logged |= changed
            # pacemakerd logs when its daemons start or exit, and attrd logs when it drops the values of a lost node.
            if changed or " pacemakerd " in lines or "Removing all " in lines or time.monotonic() > self._expires:
                self._values = query_all_nodes(self._name)
                self._expires = time.monotonic() + CACHE_SECONDS if self._values and self._is_logged else 0.0
            return self._values


def parse_attrd_output(text: str, name: str) -> dict[str, str]:
    """Parse attrd_updater's output into a mapping from host to the value of attribute ``name``.

    Both the plain and the XML output have lines with name="…" host="…" value="…".
    """
    rows = (dict(re.findall(r'(\w+)="([^"]*)"', line)) for line in text.splitlines())
    return {row["host"]: row["value"] for row in rows if row.get("name") == name and "host" in row and "value" in row}
