"""The nodes' attributes that Pacemaker carries for us: what is told of this node, and what the others told."""

import re
import threading
import time
from pathlib import Path

from webha_node.commands import said
from webha_node.corosync_log import Log

READY = "webha-ready"  # how well this node could serve; the virtual IP prefers the highest
BEST = 1000  # where all works
GALERA = "webha-galera"  # what its keeper says of its mariadbd; private: never in the CIB, gone with the node
NOTE = "webha-maintenance"  # since when a node is out of service for planned work, and why; lasting, there until the node is whole again

LOG = Path("/var/log/pacemaker/pacemaker.log")
CACHE_SECONDS = 30.0


def telling(value: int) -> tuple[str, ...]:
    """Return the command that tells how ready this node is, at once."""
    return ("attrd_updater", "-n", READY, "-U", str(value), "-d", "0")


def tell(name: str, value: str) -> bool:
    """Give this node's value of a private attribute, one that is never in the CIB and gone with the node; whether Pacemaker took it."""
    return said("attrd_updater", "-n", name, "-p", "-U", value) is not None


def hear(name: str, seconds: float = 5.0) -> dict[str, str]:
    """Return what each node said last; nothing where Pacemaker does not answer."""
    return of_all(said("attrd_updater", "-n", name, "-A", "-Q", seconds=seconds) or "", name)


class CachedReader:
    """Reads an attribute of all nodes again only when it may have changed: each attrd_updater costs 20 ms of CPU time.

    Pacemaker logs every change of an attribute. Once the log has shown one, it is trusted for 30 s at a time.
    """

    def __init__(self, name: str) -> None:
        self._name, self._log, self._lock = name, Log(LOG), threading.Lock()
        self._values: dict[str, str] = {}
        self._is_logged, self._expires = False, 0.0

    def read(self) -> dict[str, str]:
        with self._lock:
            try:
                lines = self._log.new_lines()
            except OSError:
                lines, self._is_logged = "", False
            changed = f"Setting {self._name}[" in lines
            self._is_logged |= changed
            # pacemakerd logs when its daemons start or end; attrd when it drops the values of a lost node.
            if changed or " pacemakerd " in lines or "Removing all " in lines or time.monotonic() > self._expires:
                self._values = hear(self._name)
                self._expires = time.monotonic() + CACHE_SECONDS if self._values and self._is_logged else 0.0
            return self._values


def of_all(text: str, name: str) -> dict[str, str]:
    """Read attrd_updater's answer, host to value: name="…" host="…" value="…", also in its XML."""
    rows = (dict(re.findall(r'(\w+)="([^"]*)"', line)) for line in text.splitlines())
    return {row["host"]: row["value"] for row in rows if row.get("name") == name and "host" in row and "value" in row}
