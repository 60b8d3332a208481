"""Helpers to check whether this node holds the virtual IP and to move it to another node.

The node with that address is the active node. Behind a load balancer, Pacemaker moves ``MARKER_ADDRESS`` instead, and
the programs treat it like a virtual IP.
"""

import contextlib
import re
import time
from pathlib import Path

from webha_node.system import attributes, files
from webha_node.system.commands import run, wait_until

VIP_RESOURCE, VIP6_RESOURCE = "HA_VIP", "webha-vip6"  # the IDs in Pacemaker
MARKER_ADDRESS = "127.0.0.250"
# Holds a comment line, then the floating IP that OpenStack has chosen.
FLOATING_IP_PATH = Path("/etc/webha/floating-ip")
ZERO_SCORE_COMMAND = attributes.build_ready_score_command(0)
# Holds the monotonic time until which webha-ready also publishes a score of 0. The health URL reads it too.
HANDOVER_MARKER_PATH = Path("/run/webha/leaving")
HANDOVER_HOLD_SECONDS = 10.0
FIB_TRIE_PATH = Path("/proc/net/fib_trie")


def is_vip_local(vip: str) -> bool:
    """Return True if the kernel's routing table lists the virtual IP as local, or cannot be read.

    Binding a socket to the address would not be a valid test. With net.ipv4.ip_nonlocal_bind, which every HAProxy guide
    sets, any address can be bound.
    """
    try:
        table = FIB_TRIE_PATH.read_text()
    except OSError:
        return True
    return re.search(rf"\|-- {re.escape(vip)}\n\s+/32 host LOCAL", table) is not None


def prepare_handover_command() -> tuple[str, ...]:
    """Write the handover marker, and return the command that moves the virtual IP away.

    The marker stops webha-ready from attracting the virtual IP back immediately.
    """
    with contextlib.suppress(OSError):
        files.ensure_readable_directory(HANDOVER_MARKER_PATH.parent)
        files.write_atomically(HANDOVER_MARKER_PATH, f"{time.monotonic() + HANDOVER_HOLD_SECONDS}\n")
    return ZERO_SCORE_COMMAND


def is_handover_requested() -> bool:
    """Return True if a local program has recently asked for the virtual IP to move away.

    A marker that cannot be read counts as no request.
    """
    try:
        return 0 < float(HANDOVER_MARKER_PATH.read_text()) - time.monotonic() <= HANDOVER_HOLD_SECONDS
    except (OSError, ValueError):
        return False


def hand_over_vip(vip: str, seconds: float, grace: float = 0) -> bool:
    """Move the virtual IP away if this node holds it, and return True if it is gone within ``seconds``.

    If it has moved, also give a load balancer ``grace`` seconds to notice.
    """
    if not is_vip_local(vip):
        return True
    run(*prepare_handover_command(), seconds=5)
    has_moved = wait_until(lambda: not is_vip_local(vip), seconds, 0.1)
    if has_moved:
        wait_for_balancer(grace)
    return has_moved


def wait_for_balancer(grace: float) -> None:
    """Wait ``grace`` seconds while a load balancer may still send visitors here, and keep the address away."""
    deadline = time.monotonic() + grace
    while (remaining := deadline - time.monotonic()) > 0:
        prepare_handover_command()
        time.sleep(min(remaining, 1))
