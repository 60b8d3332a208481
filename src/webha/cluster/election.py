"""The choice of which deploy step waits for Pacemaker to elect its first coordinator (DC).

A new cluster listens for an existing DC for 20 s before it elects one (pacemaker-controld(7), dc-deadtime). The volume
and the site do not need a DC, so a full deploy sets them up in the meantime and waits in its last step.
"""

from collections.abc import Iterable

from pyinfra.context import host

from webha.cluster.state import ClusterNodeState
from webha.run import context


def record_cluster_step() -> None:
    """Record that this run sets up Pacemaker.

    A layer's ``deploy()`` does not count, because the caller's own operations may need the DC right after it.
    """
    context.get_run().includes_cluster_step = not host.in_deploy


def record_vip_step() -> None:
    """Record that this run ends with the virtual IP, whose step can wait for the election."""
    context.get_run().includes_vip_step = True


def is_wait_deferred() -> bool:
    """Return True if the run has both steps. Only the last step and executing operations can know that."""
    plan = context.get_run()
    return plan.includes_cluster_step and plan.includes_vip_step


def can_skip_election_wait(peers: Iterable[ClusterNodeState | None]) -> bool:
    """Return True if waiting for the DC election can be left to the deploy's last step.

    That requires that no node has ever been in a managed cluster, so that none is serving the site.
    """
    return is_wait_deferred() and all(
        peer and not (peer.has_managed_config or peer.is_running_managed_config or peer.agent) for peer in peers
    )
