"""Repair a rejected Gluster peer, and raise the op-version of the trusted storage pool."""

import re
import time

from webha_node.commands import run, said
from webha_node.upkeep import services
from webha_node.upkeep.values import UpkeepError

TRIES, SETTLES = 3, 10.0  # restarts, and the time for the daemons' handshake after each
_GLUSTER = ("gluster", "--mode=script")
_VERSION = "cluster.{}op-version"


def rejected() -> bool:
    """Return True if this node and a peer reject each other.

    That happens when their configuration files for a volume differ (glusterd_compare_friend_volume).
    """
    return "Peer Rejected" in (said(*_GLUSTER, "peer", "status", seconds=30) or "")


def accepted() -> None:
    """Restart a rejected glusterd so that it repeats the handshake with its peers.

    Raises UpkeepError if it is still rejected after ``MAX_RESTARTS`` restarts.
    """
    for _ in range(TRIES):
        if not rejected():
            return
        print("the other nodes' glusterd rejects this one: restarting it", flush=True)
        services.stop(services.GLUSTERD)
        services.start(services.GLUSTERD)
        time.sleep(SETTLES)
    if rejected():
        raise UpkeepError(
            "the other nodes' glusterd rejects this one (gluster peer status; /var/log/glusterfs/glusterd.log)"
        )


def raised() -> None:
    """Set the pool's op-version to the highest that all nodes support.

    Afterwards, GlusterFS can no longer be downgraded.
    """
    max_version, current_version = _version("max-"), _version("")
    if max_version > current_version:
        print(f"Gluster's op-version is raised from {current_version} to {max_version}", flush=True)
        process = run(*_GLUSTER, "volume", "set", "all", _VERSION.format(""), str(max_version), seconds=120)
        if process.returncode != 0:
            raise UpkeepError(f"Gluster's op-version was not raised: {' '.join((process.stderr or process.stdout).split())}")


def _version(prefix: str) -> int:
    option = _VERSION.format(prefix)
    match = re.search(
        rf"^{re.escape(option)}\s+(\d+)", said(*_GLUSTER, "volume", "get", "all", option, seconds=60) or "", re.MULTILINE
    )
    if match is None:
        raise UpkeepError(f"Gluster does not say its {option}: gluster volume get all {option}")
    return int(match[1])
