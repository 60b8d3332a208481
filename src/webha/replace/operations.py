"""The last step of a node replacement: waiting until the new machine can serve the site."""

import time

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host, inventory

from webha.machine.operations import Commands
from webha.replace.facts import HealthPage, Readiness
from webha.run import concurrency
from webha.run.fact_cache import operation
from webha.run.progress import Progress
from webha.run.remote import NodeRunner, query_fact, run_or_refuse
from webha_node.site.fetch import FETCH_STALL_SECONDS, FETCH_UNIT

_POLL_SECONDS = 3.0
_QUERY_TIMEOUT_SECONDS = 120.0


@operation()
def wait_for_readiness(health_port: int, seconds: int = 300) -> Commands:
    """Wait until this node's health page reports ``ready``.

    + health_port: port of the health page on the loopback interface
    + seconds: how long to wait; extended while the node makes progress in unpacking the site's release
    """
    if host.get_fact(HealthPage, health_port=health_port) == "ready":
        host.noop("this node is ready to serve the site")
        return
    name, nodes = host.name, NodeRunner()
    yield from run_or_refuse(lambda: _poll_until_ready(nodes, name, health_port, seconds))


def _poll_until_ready(nodes: NodeRunner, name: str, health_port: int, seconds: int) -> None:
    node, deadline = inventory.get_host(name), time.monotonic() + seconds
    fetch = percent = None
    while True:
        state = query_fact(node, Readiness(), _QUERY_TIMEOUT_SECONDS, nodes.privileges, health_port=health_port)
        if state is not None and state.page == "ready":
            return
        Progress.detail = state.describe_progress() if state is not None else "no answer"
        # Only progress of the first attempt extends the deadline, so that a fetch that hangs or keeps restarting times
        # out.
        if state is not None and state.fetch and fetch in (None, state.fetch) and state.percent != percent:
            fetch, percent = state.fetch, state.percent
            deadline = time.monotonic() + max(seconds, FETCH_STALL_SECONDS)
        if time.monotonic() > deadline:
            raise PyinfraError(
                f"{name} is not ready to serve the site in time: {Progress.detail} "
                f"(journalctl -u webha-ready -u {FETCH_UNIT})"
            )
        concurrency.sleep(_POLL_SECONDS)
