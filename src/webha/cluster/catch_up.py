"""The operations for a node that has missed a command, and must not become active until it has caught up."""

from collections.abc import Callable

from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.ground import shell
from webha.machine.operations import Commands
from webha.run import context, summary
from webha.run.fact_cache import operation
from webha_node.system import behind


@operation()
def lift_bans(is_settled: Callable[[behind.Ban], bool]) -> Commands:
    """Remove constraints that keep the virtual IP off nodes that were down during a command. Run this on one node only.

    + is_settled: whether this run has made up for a ban's reason
    """
    bans = list(filter(is_settled, _read_bans()))
    if not bans:
        host.noop("no node is behind")
    for ban in bans:
        yield shell.build_command(*ban.delete_command)


def report_bans(node: str) -> None:
    """End the run with the commands that ``node`` still needs. Call this for one node only."""
    for ban in _read_bans():
        if ban.node == node and ban.needs_command:
            text, hint = ban.describe(context.get_settings().cluster_name)
            summary.add_final_note(f"{node}: {text}: run {hint}")


def _read_bans() -> list[behind.Ban]:
    peer = host.get_fact(Cluster)
    return behind.list_bans(peer.status) if peer and peer.status else []
