"""Operations that shut a slow node out of the cluster and let it in again."""

import json
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.machine.operations import Commands
from webha.run import concurrency
from webha.run.evicted_node import EvictedNode
from webha.run.fact_cache import operation
from webha.run.remote import NodeRefusedError, NodeRunner, get_fact_from_hosts, run_or_refuse
from webha.run.summary import add_final_note
from webha.upkeep import jobs
from webha_node import protocol
from webha_node.system.hints import TaskHint

CHECK_SECONDS = 10.0  # a file that is being written may briefly look incomplete


@operation()
def evict_node(node: str, others: Iterable[str]) -> Commands:
    """Make the other nodes drop all traffic of a slow node, so that their writes no longer wait for it.

    Run this on one of the other nodes. Refuses unless all of them have complete copies of the database and the files.

    + node: name of the node to shut out
    + others: names of all other nodes
    """
    names = to_tuple(others)
    evicted = set(get_fact_from_hosts(EvictedNode, names).values())
    if other := next((name for name in names if name in evicted), None):
        raise shell.RefusedError(f"{other} is already evicted: first run {TaskHint('back', node=other)}")
    if set(get_fact_from_hosts(EvictedNode, names, manual=True).values()) == {node}:
        host.noop(f"{node} is evicted")
        return
    all_nodes = NodeRunner(timeout_seconds=600)

    def shut_out() -> None:
        if evicted != {node}:  # otherwise this only makes an automatic eviction last
            _require_complete_copies(all_nodes, names, node)
            jobs.run_action_on_all(all_nodes, names[:1], protocol.MoveAddressAway(node=node))
        try:
            jobs.run_action_on_all(all_nodes, names, protocol.EvictNode(node=node))
        except PyinfraError as error:
            with suppress(PyinfraError):
                jobs.run_action_on_all(all_nodes, names, protocol.ReadmitNode())
            raise PyinfraError(
                f"{error}. The eviction was undone and {node} was let in again; run {TaskHint('status')}"
            ) from error
        add_final_note(f"{node} is evicted. When it works again, run {TaskHint('back', node=node)}")

    yield from run_or_refuse(shut_out)


@operation()
def end_eviction(node: str | None = None) -> Commands:
    """Let the node in again that this node shuts out, if there is one.

    + node: do that only if it is this node
    """
    if (evicted := host.get_fact(EvictedNode)) and node in (None, evicted):
        all_nodes, name = NodeRunner(timeout_seconds=120), host.name
        yield from run_or_refuse(lambda: jobs.run_action_on_all(all_nodes, [name], protocol.ReadmitNode()))


def _require_complete_copies(all_nodes: NodeRunner, names: Sequence[str], node: str) -> None:
    deadline = time.monotonic() + CHECK_SECONDS
    while True:
        reports = jobs.run_action_on_all(all_nodes, names, protocol.CheckEviction(node=node))
        obstacles = dict.fromkeys(line for report in reports for line in json.loads(report))
        if not obstacles:
            return
        if time.monotonic() > deadline:
            raise NodeRefusedError(
                f"{node} is not evicted, because the other nodes could not go on alone: {'; '.join(obstacles)}. Run "
                f"{TaskHint('status')}"
            )
        concurrency.sleep(1)
