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
from webha.run import arguments
from webha.run.current import get_run
from webha.run.outcome import list_nodes
from webha.run.refusal import RunRefusedError
from webha.run.remote import run_or_none
from webha_node.failover.eviction import READ_MARKER_COMMAND, READ_SUSPECT_COMMAND, parse_faulty_node
from webha_node.system.hints import TaskHint
from webha_node.system.task_commands import STEPS, NeededNodes

_TIMEOUT_SECONDS, _FIRST_POLL_SECONDS, _POLL_SECONDS, _MAX_POLLS = 30, 0.2, 2.0, 60
_STEP_FILES = frozenset(f"{step}.py" for step in STEPS)


class EvictedNode(Probe[str]):
    """The name of the node that this one shuts out, or an empty string.

    + manual: ignore an automatic eviction

    Example::

        host.get_fact(EvictedNode)
        # "web3"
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
    if not (needs_all or needed is NeededNodes.MAJORITY) or (node := _find_evicted_node(state)) is None:
        return
    if needs_all:
        raise build_refusal(node.name)
    if scope and allows_eviction and node.name == str(node.data.get("node")):
        return
    logger.info("%s", f"{node.name} is evicted, so it counts as down. {TaskHint('back', node=node.name)} lets it in.")
    state.active_hosts.discard(node)
    get_run().evicted_node = node.name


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
        command = StringCommand(
            probe.build_script({"evicted": f"({READ_MARKER_COMMAND}; {READ_SUSPECT_COMMAND}) | head -n 2"})
        )
        for _ in range(_MAX_POLLS):
            gevent.sleep(_FIRST_POLL_SECONDS)
            if self._found.ready() or not witness.connected:
                return
            answers = probe.split_output(run_or_none(witness, command, _TIMEOUT_SECONDS) or ())
            found = parse_faulty_node(answers["evicted"].text if "evicted" in answers else "")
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


def _find_evicted_node(state: State) -> Host | None:
    """Ask all nodes, but wait for only two. One of those is not the evicted node, which may be very slow."""
    nodes = [node for node in list_nodes(state) if node in state.active_hosts]
    command = StringCommand(EvictedNode().command())
    jobs = [gevent.spawn(run_or_none, node, command, _TIMEOUT_SECONDS) for node in nodes]
    lines: list[str] = []
    for job in gevent.wait(jobs, count=2):
        lines += job.value or []
    return next((node for node in nodes if node.name in lines), None)
