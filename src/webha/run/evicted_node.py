"""Leave an evicted node out of a run, or refuse the run. Such a node may answer over SSH, but has no current data."""

import gevent
from gevent.event import AsyncResult
from pyinfra import logger
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State

from webha.ground import probe
from webha.ground.fact import Probe
from webha.run import arguments, connection, fact_cache
from webha.run.current import get_run
from webha.run.outcome import list_nodes
from webha.run.refusal import RunRefusedError
from webha.run.remote import run_or_none
from webha_node.failover.eviction import READ_MARKER_COMMAND, READ_SUSPECT_COMMAND, FaultyNode, parse_faulty_node
from webha_node.system.hints import TaskHint
from webha_node.system.task_commands import STEPS, NeededNodes

_TIMEOUT_SECONDS, _FIRST_POLL_SECONDS, _POLL_SECONDS, _MAX_POLLS = 30, 0.2, 2.0, 60
_WRITE_TIMEOUT_SECONDS, _WATCH_SECONDS, _DAY_SECONDS = 10, 5.0, 86400
_WRITE_TO_DISK = 'file=$(mktemp -p /var/tmp) && echo > "$file" && sync "$file"; rm -f "$file"'
_STEP_FILES = frozenset(f"{step}.py" for step in STEPS)


class EvictedNode(Probe[str]):
    """The name of the node that this one shuts out, or an empty string.

    + manual: ignore an automatic eviction
    """

    def command(self, manual: bool = False) -> str:
        """Return the script that reads the eviction's marker. An automatic eviction has a second line."""
        return probe.build_script({"evicted": f"({READ_MARKER_COMMAND}) | sed -n '{'$!q; p' if manual else '1p'}'"})

    def answer(self, answers: probe.Answers) -> str:
        """Return the name in the marker."""
        return answers["evicted"].text.strip()


def leave_out_or_refuse(state: State) -> None:
    """Treat an evicted node as down if a majority is enough. Raise PyinfraError if the command needs that node."""
    scope, needed = arguments.get_scope(), arguments.get_needed_nodes()
    allows_eviction = scope.allows_eviction if scope else not _STEP_FILES.issuperset(arguments.get_deploy_files())
    needs_all = needed is NeededNodes.ALL and not allows_eviction
    if needed in (NeededNodes.NONE, NeededNodes.SURVIVOR) or not (scope or needs_all or needed is NeededNodes.MAJORITY):
        return
    nodes = [node for node in list_nodes(state) if node in state.active_hosts]
    if needed is NeededNodes.OTHERS:
        nodes = [node for node in nodes if node.name != str(node.data.get("node"))]
    evicted = query_evicted_node(nodes)
    node = next((node for node in nodes if node.name == evicted.name), None)
    if node and needs_all:
        raise build_refusal(node.name)
    is_named = bool(node and scope and allows_eviction and node.name == str(node.data.get("node")))
    if node and (is_named or needed is not NeededNodes.MAJORITY):
        _require_working_disk(node)
    elif node:
        hint = TaskHint("back", node=node.name)
        logger.info("%s", f"{node.name} is evicted, so it counts as down. {hint} lets it in.")
        state.active_hosts.discard(node)
        get_run().evicted_node = node.name
    if needs_all or needed is NeededNodes.MAJORITY:
        members = [other for other in nodes if other is not node]
        for witness in members:
            gevent.spawn(_watch_for_eviction, witness, [other for other in members if other is not witness])


def _require_working_disk(node: Host) -> None:
    """Refuse a command that includes an evicted node if that node could not even store the cluster's lock."""
    if run_or_none(node, StringCommand(_WRITE_TO_DISK), _WRITE_TIMEOUT_SECONDS) is None:
        raise RunRefusedError(
            f"nothing was changed, because {node.name} is evicted and still cannot write to its disk: check that "
            f"machine, then run {TaskHint('status')}"
        )


def _watch_for_eviction(witness: Host, nodes: list[Host]) -> None:
    """End the connection to a node that is evicted while the run waits for it, which could last as long as its fault.

    The query has no useful timeout, because sshd limits the sessions, and an abandoned one stays open.
    """
    while witness.connected:
        if waited_for := [node for node in nodes if connection.has_long_command(node, 2 * _WATCH_SECONDS)]:
            found = _read_faulty_node(witness, READ_MARKER_COMMAND, _DAY_SECONDS)
            for node in (node for node in waited_for if node.name == found.name and found.fault):
                connection.end_connection(node, f"the other nodes have evicted it, because {found.fault}")
        gevent.sleep(_WATCH_SECONDS)


class FaultWatch:
    """The status's watch for a node that the others have found faulty. It says so at once, before the other checks."""

    def __init__(self) -> None:
        self._found = AsyncResult()

    def wait_until_named(self, node: Host) -> bool:
        """Return whether this is the faulty node, once there is one. With a hung disk, a login may never end."""
        return bool(self._found.get() == node.name)

    def start(self, witness: Host) -> None:
        gevent.spawn(self._poll, witness)

    def _poll(self, witness: Host) -> None:
        for _ in range(_MAX_POLLS):
            gevent.sleep(_FIRST_POLL_SECONDS)
            if self._found.ready() or not witness.connected:
                return
            found = _read_faulty_node(witness, f"({READ_MARKER_COMMAND}; {READ_SUSPECT_COMMAND}) | head -n 2")
            if found.name and not self._found.ready():
                cause = f"is faulty, because {found.fault}" if found.fault else "is evicted"
                logger.info("%s", f"{found.name} {cause}. The status does not wait for it.")
                self._found.set(found.name)
            gevent.sleep(_POLL_SECONDS)


def build_refusal(name: str) -> PyinfraError:
    return RunRefusedError(
        f"nothing was changed, because {name} is evicted and this command needs every node: first run "
        f"{TaskHint('back', node=name)}"
    )


def _read_faulty_node(witness: Host, query: str, seconds: float = _TIMEOUT_SECONDS) -> FaultyNode:
    command = StringCommand(probe.build_script({"evicted": query}))
    with fact_cache.read_only():
        answers = probe.split_output(run_or_none(witness, command, seconds) or ())
    return parse_faulty_node(answers["evicted"].text if "evicted" in answers else "")


def query_evicted_node(nodes: list[Host]) -> FaultyNode:
    """Ask all nodes, but wait for only two. One of those is not the evicted node, which may be very slow."""
    jobs = [gevent.spawn(_read_faulty_node, node, READ_MARKER_COMMAND) for node in nodes]
    return next((job.value for job in gevent.wait(jobs, count=2) if job.value and job.value.name), FaultyNode())
