"""The page gate, which briefly pauses requests to the site on this node.

Closing the gate blocks new requests and then waits for the running ones. Every request passes the gate and counts as
inside until it ends (``templates/site/gate.part``). The gate consists of two flock(2) locks, which are released when
their process dies, so a crash cannot leave it closed. A request waits at most 3.5 seconds at a closed gate and then
proceeds anyway.
"""

import fcntl
import time
from pathlib import Path
from typing import IO

from webha_node.system import files
from webha_node.system.commands import wait_until
from webha_node.system.sites import FIRST_SITE, add_label
from webha_node.web import proxy

RUNTIME_DIR = Path("/run/webha")  # tmpfiles.d creates both lock files at boot
GATE_LOCK_FILE, INSIDE_LOCK_FILE = RUNTIME_DIR / "pages.gate", RUNTIME_DIR / "pages.inside"
_POLL_SECONDS = 0.005


class ClosedGate:
    """The page gate while it is closed. ``closed_at`` is a time on the monotonic clock."""

    def __init__(self, gate: IO[str], inside: IO[str]) -> None:
        self._files = gate, inside
        self.closed_at = time.monotonic()

    def open(self) -> float:
        """Reopen the gate and return how many seconds it was closed."""
        for file in reversed(self._files):
            file.close()
        return time.monotonic() - self.closed_at


def close_gate(timeout: float, label: str = "") -> ClosedGate | None:
    """Close the gate and wait for all running requests to finish.

    If a request is still running after ``timeout`` seconds, reopen the gate and return None. A site with an account of
    its own has its own gate, with that account's ``label``. Other nodes have no part in this gate, so their pages
    finish first.
    """
    if not proxy.drain_pages(label or FIRST_SITE):
        return None
    gate, inside = _open_lock_file(GATE_LOCK_FILE, label), _open_lock_file(INSIDE_LOCK_FILE, label)
    closed_gate = ClosedGate(gate, inside)
    for file in (gate, inside):
        if not _acquire_lock(file, closed_gate.closed_at + timeout):
            closed_gate.open()
            return None
    return closed_gate


def wait_until_empty(timeout: float, label: str = "") -> bool:
    """Wait for a moment at which no request or command of the site runs. Return False on timeout."""
    try:
        with _open_lock_file(INSIDE_LOCK_FILE, label) as inside:
            return _acquire_lock(inside, time.monotonic() + timeout)
    except FileNotFoundError:  # the site's PHP-FPM has not started since the boot
        return True


def _open_lock_file(path: Path, label: str = "") -> IO[str]:
    if label:  # the site's PHP-FPM unit has created it, for that site alone
        return add_label(path, label).open()
    files.ensure_readable_directory(path.parent)  # a request that cannot open the lock file bypasses the gate
    path.touch()
    path.chmod(0o644)  # PHP must be able to open it, regardless of this program's umask
    return path.open()


def _acquire_lock(file: IO[str], deadline: float) -> bool:
    return wait_until(lambda: files.try_flock(file, fcntl.LOCK_EX), deadline - time.monotonic(), _POLL_SECONDS)
