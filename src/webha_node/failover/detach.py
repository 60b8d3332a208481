"""Detection of a detach, in which an administrator stops the cluster daemons but not the services.

A Pacemaker upgrade needs such a detach. In maintenance mode Pacemaker leaves its resources running, even when it exits.
The virtual IP may therefore stay on this node without a quorate Corosync, as long as all of the following hold:

- Maintenance mode is on according to Pacemaker's configuration on the local disk, so no other node starts the virtual
  IP.
- The local Corosync was stopped cleanly, and may have been restarted since; or it is running and all missing nodes left
  cleanly. If Corosync was killed, has failed, hangs or has lost its peers through a network failure, this is not a
  detach, and the guard releases the virtual IP as usual.
- This node reaches a majority of the nodes over the network, so it can hear any nodes that might end maintenance mode
  in the meantime.
- No other machine answers for the virtual IP. If someone ends maintenance mode while this node is detached, another
  node starts the virtual IP and answers for it on the network, or at its health URL.

The last two conditions are checked again every time. A node that was frozen never keeps the virtual IP.
"""

import time
from collections.abc import Collection, Mapping
from pathlib import Path

from webha_node.system import maintenance
from webha_node.system.commands import parse_pairs, run
from webha_node.system.reachability import find_active_peer, find_unreachable_nodes

DETACH_GRACE_SECONDS = 1.0
# systemd's result for the last Corosync process, written by the managed drop-in of its unit. "success" means a clean
# stop. The file is removed as soon as there is quorum again.
COROSYNC_RESULT_PATH = Path("/run/webha/corosync.ended")


def has_corosync_stopped_cleanly() -> bool:
    """Return True if the previous Corosync process stopped cleanly and there has been no quorum since."""
    try:
        return COROSYNC_RESULT_PATH.read_text().strip() == "success"
    except OSError:
        return False


def query_corosync_state() -> str:
    """Return the state of corosync.service: ``stopped`` (cleanly), ``runs`` or ``failed``.

    A state that cannot be queried counts as ``failed``.
    """
    result = run("systemctl", "show", "-p", "ActiveState", "-p", "Result", "corosync.service")
    unit_properties = parse_pairs(result.stdout)
    if result.returncode != 0 or unit_properties.get("Result") != "success":
        return "failed"
    return {"inactive": "stopped", "deactivating": "stopped", "active": "runs", "activating": "runs"}.get(
        unit_properties.get("ActiveState", ""), "failed"
    )


def is_sole_vip_holder(vip: str) -> bool:
    """Return True if no other machine answers ARP for the virtual IP; False if one does or might."""
    result = run("ip", "-4", "-o", "address", "show")
    devices = [line.split()[1] for line in result.stdout.splitlines() if f" {vip}/" in line]
    # With -D, arping(8) exits with 0 if it received no reply.
    return bool(devices) and all(
        run("arping", "-D", "-q", "-c", "1", "-w", "1", "-I", device, vip).returncode == 0 for device in devices
    )


class DetachTracker:
    """A tracker of the detach in progress, if any; ``nodes`` maps node names to addresses."""

    def __init__(self, name: str, nodes: Mapping[str, str], vip: str, active_port: int = 0) -> None:
        self.name, self.nodes, self.vip, self.active_port = name, nodes, vip, active_port
        self.detached = False
        self.invalid_since: float | None = None  # Since when the conditions for a detach have not been met.

    def can_keep_vip(self, missing: Collection[str], departed: Collection[str]) -> bool:
        """Return True if the virtual IP may stay: during a safe detach, and otherwise for one second.

        The grace period exists because the log may be late in showing which nodes left cleanly. In maintenance mode no
        other node takes the virtual IP during that second.
        """
        is_safe, now = self.is_safely_detached(missing, departed), time.monotonic()
        self.invalid_since = None if is_safe else now if self.invalid_since is None else self.invalid_since
        return self.invalid_since is None or now - self.invalid_since < DETACH_GRACE_SECONDS

    def reset_grace_period(self, has_quorum: bool) -> None:
        """Reset the grace period when there is no reason to release the virtual IP.

        If ``has_quorum`` is True, the detach ends as well.
        """
        self.invalid_since = None
        if has_quorum:
            self.end_detach()

    def is_safely_detached(self, missing: Collection[str], departed: Collection[str]) -> bool:
        """Return True if a deliberate detach explains the missing quorum and the virtual IP is safe here.

        ``missing`` are the nodes that are not members, and ``departed`` are those that left cleanly.
        """
        state = query_corosync_state() if maintenance.is_enabled() else "failed"
        all_left_cleanly = bool(missing) and set(missing) <= set(departed)
        if not (state == "stopped" or (state == "runs" and (all_left_cleanly or has_corosync_stopped_cleanly()))):
            self.end_detach()
            return False
        if not self.detached:
            self.detached = True
            print("the cluster's daemons are detached in maintenance mode: the address stays", flush=True)
        unreachable = find_unreachable_nodes(
            {name: node_address for name, node_address in self.nodes.items() if name != self.name}
        )
        if self.active_port and find_active_peer(self.name, self.nodes, self.active_port):
            return False
        return 2 * len(unreachable) < len(self.nodes) and is_sole_vip_holder(self.vip)

    def end_detach(self) -> None:
        """Mark the detach as ended, and log that if one was in progress."""
        if self.detached:
            self.detached = False
            print("no longer detached", flush=True)
