"""The choice of which deploy step waits for Pacemaker to elect its first coordinator (DC).

A new cluster listens for an existing DC for 20 s before it elects one (pacemaker-controld(7), dc-deadtime). The volume
and the site do not need a DC, so a full deploy sets them up in the meantime and waits in its last step.
"""

from collections.abc import Iterable
from typing import Any

from webha.cluster.state import ClusterNodeState
from webha.run import context


def defer_wait_to_last_step() -> None:
    """Record that tasks/vip.py follows tasks/cluster.py in this run and will wait for the election."""
    first_host: Any = context.get_cluster_hosts()[0]
    first_host.vip_follows = True


def is_wait_deferred() -> bool:
    return hasattr(context.get_cluster_hosts()[0], "vip_follows")


def can_skip_election_wait(peers: Iterable[ClusterNodeState | None]) -> bool:
    """Return True if waiting for the DC election can be left to the deploy's last step.

    That requires that no node has ever been in a managed cluster, so that none is serving the site.
    """
    return is_wait_deferred() and all(
        peer and not (peer.has_managed_config or peer.is_running_managed_config or peer.agent) for peer in peers
    )
