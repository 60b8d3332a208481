"""Rolling restart or package upgrade of all nodes while the site stays online."""

import sys
from collections.abc import Collection, Iterable, Mapping, Sequence

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.machine.operations import Commands
from webha.run import summary
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha.upkeep import decisions, jobs
from webha.upkeep.facts import PendingUpdates, PendingWork
from webha.upkeep.operations import wait_until_healthy
from webha_node import protocol

REBOOT_ALWAYS = "always"
HEAL_TIMEOUT_SECONDS = 3600.0  # for Gluster to heal the files that a node missed


@operation()
def upgrade_or_restart_nodes(
    nodes: Iterable[str], *, upgrade: bool, restart: bool, reboot: str, dry: bool = False
) -> Commands:
    """Upgrade packages and restart outdated services on all nodes, one node at a time.

    Run this on one node only. Each node leaves service, is updated, and must be healthy again before the next one
    starts. The active node comes last, and a node with nothing to do stays in service. The run stops at the first node
    that does not come back, and the next run starts with that node.

    + nodes: names of all nodes in the cluster
    + upgrade: whether to install the newest packages of the node's Debian release first
    + restart: whether to restart all services of the stack, even those that run current code
    + reboot: when to reboot a machine: ``needed``, ``always`` or ``never``
    + dry: whether to only report the pending work
    """
    names = to_tuple(nodes)
    pending_by_node: Mapping[str, PendingWork | None] = get_fact_from_hosts(PendingUpdates, names, upgrade=upgrade)
    for uri in sorted({uri for pending in pending_by_node.values() if pending for uri in pending.failed_sources}):
        summary.add_final_note(
            f"The packages from {uri} get NO updates, because apt cannot read that repository: 'apt-get update' on a "
            "node shows why. If its key has expired, download the key again, and deploy (docs/php.md)."
        )
    if dry or "--dry" in sys.argv:
        for name, pending in pending_by_node.items():
            summary.add_final_note(
                f"{name}: {_describe_unreadable_node(name) if pending is None else pending.describe_work()}"
            )
        host.noop("dry run, nothing was changed")
        return
    if unknown := [name for name, pending in pending_by_node.items() if pending is None]:
        raise shell.RefusedError("; ".join(map(_describe_unreadable_node, unknown)))
    peers = get_fact_from_hosts(Cluster, names)
    standby_nodes = decisions.find_out_of_service_nodes(peers)
    nothing_pending = PendingWork((), (), "")
    if not (
        restart
        or reboot == REBOOT_ALWAYS
        or standby_nodes
        or any(pending != nothing_pending for pending in pending_by_node.values())
    ):
        host.noop("nothing to do on any node")
        return
    order = decisions.sort_nodes_for_update(names, standby_nodes, decisions.find_active_nodes(peers))
    all_nodes = NodeRunner()
    request = protocol.ApplyUpdates(upgrade=upgrade, restart=restart, reboot=reboot)

    yield from run_or_refuse(lambda: run_on_nodes_in_order(all_nodes, order, standby_nodes, request))


def run_on_nodes_in_order(
    nodes: NodeRunner,
    order: Sequence[str],
    standby_nodes: Collection[str],
    request: protocol.UpkeepRequest,
    offline_nodes: Collection[str] = (),
) -> None:
    """Run ``request`` on one node at a time, each time after waiting until all other nodes are healthy.

    ``standby_nodes`` are already out of service. ``offline_nodes`` are missing from Pacemaker and may not be able to
    rejoin it before their turn. Raises PyinfraError if a node does not come back.
    """
    for position, name in enumerate(order):
        try:
            wait_until_healthy(
                nodes,
                order,
                [name] if name in standby_nodes else [],
                HEAL_TIMEOUT_SECONDS,
                {*offline_nodes} & {*order[position:]} - {name},
            )
            if jobs.run_job(nodes, name, request) == "reboot":
                jobs.reboot_node(nodes, name)
                jobs.run_job(nodes, name, protocol.FinishReboot())
        except PyinfraError as error:
            raise PyinfraError(decisions.describe_stopped_rollout(name, order, str(error))) from error
    wait_until_healthy(nodes, order, seconds=HEAL_TIMEOUT_SECONDS)


def _describe_unreadable_node(name: str) -> str:
    return (
        f"{name}: cannot tell what there is to upgrade or to restart: "
        "run 'apt-get update' there to see why, or deploy first"
    )
