"""Leave an evicted node out of a run, or refuse the run. Such a node may answer over SSH, but has no current data."""

from collections.abc import Callable

import gevent
from pyinfra import logger
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State

from webha.ground import probe
from webha.run.outcome import list_nodes
from webha.run.refusal import RunRefusedError
from webha.run.remote import run_or_none
from webha_node.failover.eviction import READ_MARKER_COMMAND
from webha_node.system.hints import TaskHint

_TIMEOUT_SECONDS = 30
left_out: set[str] = set()  # the evicted node, if this run treats it as down


def connect_and_leave_out(connect: Callable[[State], None], state: State) -> None:
    """Connect, and treat an evicted node as one that is down."""
    connect(state)
    if node := _find_evicted_node(state):
        logger.info("%s", f"{node.name} is evicted, so it counts as down until {TaskHint('back', node=node.name)}.")
        state.active_hosts.discard(node)
        left_out.add(node.name)


def connect_or_refuse(connect: Callable[[State], None], state: State) -> None:
    """Connect, and raise PyinfraError if a node is evicted."""
    connect(state)
    if node := _find_evicted_node(state):
        raise build_refusal(node.name)


def build_refusal(name: str) -> PyinfraError:
    return RunRefusedError(
        f"nothing was changed, because {name} is evicted and this command needs every node: first run "
        f"{TaskHint('back', node=name)}"
    )


def _find_evicted_node(state: State) -> Host | None:
    """Ask all nodes, but wait for only two. One of those is not the evicted node, which may be very slow."""
    nodes = [node for node in list_nodes(state) if node in state.active_hosts]
    command = StringCommand(probe.build_script({"evicted": READ_MARKER_COMMAND}))
    jobs = [gevent.spawn(run_or_none, node, command, _TIMEOUT_SECONDS) for node in nodes]
    lines: list[str] = []
    for job in gevent.wait(jobs, count=2):
        lines += job.value or []
    return next((node for node in nodes if node.name in lines), None)
