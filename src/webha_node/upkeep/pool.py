"""Repair a rejected Gluster peer, and raise the op-version of the trusted storage pool."""

import re
import time

from webha_node.system.commands import capture_stdout, run
from webha_node.upkeep import services
from webha_node.upkeep.values import UpkeepError, require_success

MAX_RESTARTS, HANDSHAKE_SECONDS = 3, 10.0  # restarts, and the time for the daemons' handshake after each
_GLUSTER = ("gluster", "--mode=script")
_OP_VERSION_OPTION = "cluster.{}op-version"


def has_rejected_peer() -> bool:
    """Return True if this node and a peer reject each other.

    That happens when their configuration files for a volume differ (glusterd_compare_friend_volume).
    """
    return "Peer Rejected" in (capture_stdout(*_GLUSTER, "peer", "status", seconds=30) or "")


def restart_glusterd_until_accepted() -> None:
    """Restart a rejected glusterd so that it repeats the handshake with its peers.

    Raises UpkeepError if it is still rejected after ``MAX_RESTARTS`` restarts.
    """
    for _ in range(MAX_RESTARTS):
        if not has_rejected_peer():
            return
        print("the other nodes' glusterd rejects this one: restarting it", flush=True)
        services.stop_units(services.GLUSTERD_UNIT)
        services.start_unit(services.GLUSTERD_UNIT)
        time.sleep(HANDSHAKE_SECONDS)
    if has_rejected_peer():
        raise UpkeepError(
            "the other nodes' glusterd rejects this one (gluster peer status; /var/log/glusterfs/glusterd.log)"
        )


def increase_op_version() -> None:
    """Set the pool's op-version to the highest that all nodes support.

    Afterwards, GlusterFS can no longer be downgraded.
    """
    max_version, current_version = _read_op_version("max-"), _read_op_version("")
    if max_version > current_version:
        print(f"Gluster's op-version is raised from {current_version} to {max_version}", flush=True)
        process = run(*_GLUSTER, "volume", "set", "all", _OP_VERSION_OPTION.format(""), str(max_version), seconds=120)
        require_success(process, "Gluster's op-version could not be raised")


def _read_op_version(prefix: str) -> int:
    option = _OP_VERSION_OPTION.format(prefix)
    match = re.search(
        rf"^{re.escape(option)}\s+(\d+)",
        capture_stdout(*_GLUSTER, "volume", "get", "all", option, seconds=60) or "",
        re.MULTILINE,
    )
    if match is None:
        raise UpkeepError(f"Gluster does not report its {option}: check gluster volume get all {option}")
    return int(match[1])
