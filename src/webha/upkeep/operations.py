"""Operations that take a node out of service and return it to service."""

import json
import re
import sys
import time
from collections.abc import Collection, Iterable

from pyinfra.api.exceptions import PyinfraError

from webha.cluster.facts import Cluster
from webha.ground.conversions import to_tuple
from webha.machine.operations import Commands
from webha.run.context import is_command_run
from webha.run.current import get_run
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, needs_action, run_or_refuse
from webha.upkeep import decisions, jobs
from webha_node import protocol

HEALTH_TIMEOUT_SECONDS = 60.0  # allows for files being written, which briefly look like pending heals


@operation()
def take_out_of_service(node: str, nodes: Iterable[str], reason: str = "") -> Commands:
    """Take a node out of service: move the virtual IP away, stop Apache and put the node in standby.

    Run this on one node only. Does nothing if the node is already out of service. Refuses if another node is out of
    service, or if the remaining nodes could not serve the site.

    + node: name of the node to take out of service
    + nodes: names of all nodes in the cluster
    + reason: a note that the status shows while the node is out of service
    """
    names = to_tuple(nodes)
    verdict = decisions.decide_leave_service(node, get_fact_from_hosts(Cluster, names), is_deploy=not is_command_run())
    if not needs_action(verdict):
        return
    all_nodes = NodeRunner()

    def leave_service() -> None:
        try:
            wait_until_healthy(all_nodes, names, [node])
        except PyinfraError as error:
            raise PyinfraError(f"{node} stays in service, as the others could not take over: {error}") from error
        jobs.run_job(all_nodes, node, protocol.TakeOutOfService(reason=reason))

    yield from run_or_refuse(leave_service)


@operation()
def return_to_service(node: str, nodes: Iterable[str]) -> Commands:
    """Return a node to service.

    Run this on one node only. Starts the node's stopped services, and waits until the node has caught up before
    Pacemaker may use it again.

    + node: name of the node to return to service
    + nodes: names of all nodes in the cluster
    """
    if needs_action(decisions.decide_return_to_service(node, get_fact_from_hosts(Cluster, to_tuple(nodes)))):
        all_nodes = NodeRunner()
        yield from run_or_refuse(
            lambda: jobs.run_job(all_nodes, node, protocol.ReturnToService()), "{}; run this again".format
        )


def wait_until_healthy(
    all_nodes: NodeRunner,
    names: Iterable[str],
    without: Collection[str] = (),
    seconds: float = HEALTH_TIMEOUT_SECONDS,
    offline_nodes: Collection[str] = (),
) -> None:
    """Wait until every node reports a healthy cluster, ignoring the nodes in ``without``.

    ``offline_nodes`` are missing from Pacemaker, but their database and brick must still be healthy. Raises
    PyinfraError with the remaining problems after ``seconds``.
    """
    without = (*without, *(name for name in get_run().absent_nodes if name not in without))
    queried_nodes = [name for name in names if name not in {*without, *offline_nodes}]
    deadline, last_shown = time.monotonic() + seconds, ""
    while True:
        started = time.monotonic()
        reports = jobs.run_action_on_all(
            all_nodes, queried_nodes, protocol.CheckCluster(without=list(without), apart=list(offline_nodes))
        )
        problems = [line for report in reports for line in json.loads(report)]
        if not problems:
            return
        reasons = "; ".join(dict.fromkeys(problems))
        if time.monotonic() > deadline:
            raise PyinfraError(reasons)
        if (summary := re.sub(r"\d+ files", "files", reasons)) != last_shown:
            print(f"    waiting: {reasons}", file=sys.stderr, flush=True)
            last_shown = summary
        jobs.pause_after_poll(started, 2)
