"""The operation that lets a node become active again after it has received what it missed."""

from collections.abc import Callable

from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.ground import shell
from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha_node.system import behind


@operation()
def lift_bans(is_settled: Callable[[behind.Ban], bool]) -> Commands:
    """Remove constraints that keep the virtual IP off nodes that were down during a command. Run this on one node only.

    + is_settled: whether this run has made up for a ban's reason

    Example::

        lift_bans(is_settled=lambda ban: ban.node == "web3")
    """
    peer = host.get_fact(Cluster)
    placements = peer.status.bans if peer and peer.status else ()
    bans = [ban for placement in placements if (ban := behind.parse_ban(placement.id)) and is_settled(ban)]
    if not bans:
        host.noop("no node is behind")
    for ban in bans:
        yield shell.build_command(*ban.delete_command)
