"""Operations that keep the bricks durable and equal. The work is done by :mod:`webha_node.bricks`."""

from collections.abc import Iterable

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.gluster.facts import RELEASED_MARKER_PATH, UNFILLED_MARKER_PATH, Gluster
from webha.gluster.manifest import KEEPER_TIMER
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.manifest import MANAGED_HEADER
from webha.machine.operations import Commands
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import CommandError, NodeRefusedError, NodeRunner, build_program_call, run_or_refuse
from webha.run.summary import add_program_output
from webha_node import protocol

_START_GLUSTERD_SCRIPT = "systemctl start glusterd.service"


@operation()
def synchronous_brick(brick: str, root: str) -> Commands:
    """Make this node's brick write every change to disk before it acknowledges it.

    Does nothing if that is done, or if the node has no brick. A file system that cannot do it is left as it is, and the
    status reports it.

    + brick: path of the brick directory
    + root: path of the docroot
    """
    state = read_or_refuse(Gluster, brick=brick, root=root)
    if state.brick == "used" and not state.synchronous:
        yield build_program_call(protocol.MakeBrickSynchronous())
    else:
        host.noop(f"{brick} needs no change")


@operation()
def repair_bricks(
    prefer: str | None = None, path: str | None = None, *, contents: bool = False, dry: bool = False
) -> Commands:
    """Compare all bricks, and replace the wrong copies. Each node keeps those that it had.

    Run it on one node only. Fails if a difference remains because the right copy is unclear.

    + prefer: the node whose copy wins in the unclear cases
    + path: repair only this file or folder of the volume, where the preferred node then always wins
    + contents: whether to compare the contents of all files, in addition to their names and sizes
    + dry: only list the differences
    """
    request = protocol.RepairBricks(prefer or "", path or "", contents, dry)
    if not dry:
        yield from _run_and_show(request)
    elif host.state.is_executing:  # without a command, so that the run reports no change
        try:
            add_program_output(NodeRunner().call_program(host.name, request))
        except PyinfraError as error:
            yield shell.build_refusal(str(error))


@operation()
def require_equal_bricks(without: Iterable[str]) -> Commands:
    """Refuse if the bricks from which new ones will be filled differ.

    Run it on one node only.

    + without: names of the nodes whose machines or bricks are new
    """
    request, runner, name = protocol.RequireEqualBricks(to_tuple(without)), NodeRunner(), host.name
    yield from run_or_refuse(lambda: runner.call_program(name, request))


@operation()
def empty_outdated_brick(brick: str, root: str, *, discard: bool = False) -> Commands:
    """Set the files of this node's brick aside if it went back in time, and start glusterd.

    Follow it with :func:`webha.gluster.replacement.reset_empty_brick`.

    + brick: path of the brick directory
    + root: path of the docroot
    + discard: whether to delete the files instead
    """
    state = read_or_refuse(Gluster, brick=brick, root=root)
    if state.outdated:
        yield from _run_and_show(protocol.EmptyBrick(discard))
    if state.outdated or state.refilling:
        yield shell.build_script(_START_GLUSTERD_SCRIPT)


@operation()
def release_outdated_brick(brick: str, root: str) -> Commands:
    """Start this node's brick although it went back in time, and mark it until the repair has finished.

    + brick: path of the brick directory
    + root: path of the docroot
    """
    if read_or_refuse(Gluster, brick=brick, root=root).needs_repair:
        yield shell.build_script(f'echo "# {MANAGED_HEADER}" > "$1"; sync -f "$1"', RELEASED_MARKER_PATH)
        yield build_program_call(protocol.ReleaseBrick())
        yield shell.build_script(_START_GLUSTERD_SCRIPT)


@operation()
def finish_refill(brick: str, root: str) -> Commands:
    """Wait until this node's emptied brick counts as filled, and delete the old files that it has again.

    + brick: path of the brick directory
    + root: path of the docroot
    """
    if read_or_refuse(Gluster, brick=brick, root=root).refilling:
        yield shell.build_command("systemctl", "start", KEEPER_TIMER)  # an interrupted reset may have left it stopped
        yield shell.build_wait_command(
            f"[ ! -e {UNFILLED_MARKER_PATH} ]", 300, "the other nodes to report this brick as filled", ":"
        )
        yield from _run_and_show(protocol.PruneOldFiles())


def _run_and_show(request: protocol.BrickRequest) -> Commands:
    """Run the request on this node, and show its output after the run, even if it fails."""
    runner, name = NodeRunner(), host.name

    def call_program() -> None:
        try:
            add_program_output(runner.call_program(name, request))
        except (CommandError, NodeRefusedError) as error:
            add_program_output(error.stdout)
            raise

    yield from run_or_refuse(call_program)
