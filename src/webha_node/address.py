"""Helpers to check whether this node holds the virtual IP and to move it to another node."""

import contextlib
import re
import time
from pathlib import Path

from webha_node import attributes
from webha_node.commands import run, wait_until

LEAVE = attributes.telling(0)
NOTE = Path("/run/webha/leaving")  # Holds the monotonic time until which webha-ready also publishes a score of 0.
AWAY = 10.0
TRIE = Path("/proc/net/fib_trie")


def held(vip: str) -> bool:
    """Return True if the kernel's routing table lists the virtual IP as local, or cannot be read.

    Binding a socket to the address would not be a valid test. With net.ipv4.ip_nonlocal_bind, which every HAProxy guide
    sets, any address can be bound.
    """
    try:
        table = TRIE.read_text()
    except OSError:
        return True
    return re.search(rf"\|-- {re.escape(vip)}\n\s+/32 host LOCAL", table) is not None


def ask_to_leave() -> tuple[str, ...]:
    """Write the handover marker, and return the command that moves the virtual IP away.

    The marker stops webha-ready from attracting the virtual IP back immediately.
    """
    with contextlib.suppress(OSError):
        NOTE.parent.mkdir(parents=True, exist_ok=True)
        NOTE.write_text(f"{time.monotonic() + AWAY}\n")
    return LEAVE


def leaving() -> bool:
    """Return True if a local program has recently asked for the virtual IP to move away.

    A marker that cannot be read counts as no request.
    """
    try:
        return 0 < float(NOTE.read_text()) - time.monotonic() <= AWAY
    except (OSError, ValueError):
        return False


def left(vip: str, seconds: float) -> bool:
    """Move the virtual IP away if this node holds it, and return True if it is gone within ``seconds``."""
    if held(vip):
        run(*ask_to_leave(), seconds=5)
    return wait_until(lambda: not held(vip), seconds, 0.1)
