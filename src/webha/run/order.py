"""The order of a run: check, connect, read the record, plan, lock, apply, release, report.

``webha COMMAND`` looks up its task (webha_node/system/task_commands.py), and runs ``pyinfra inventory.py TASK_FILE``
through webha/cli/runner.py. pyinfra has the main loop, and calls :func:`advance_run` at each ``Moment``.
"""

from collections.abc import Callable
from enum import Enum, auto

from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State, StateStage

from webha.run import evicted_node, failure, inputs, login, outcome, prefetch, progress, pyinfra_patches
from webha.run.current import get_run
from webha.run.deploy_lock import DeployLock


class Moment(Enum):
    """The moments at which pyinfra hands over to this package."""

    INVENTORY_LOADED = auto()  # once, if config.py calls command_line.configure()
    TASK_BEGINS = auto()  # for each task and node, from start_step(), start_command() or start_run()
    OPERATION_BEGINS = auto()  # before each operation; never with --dry, or if the user declines
    RUN_ENDS = auto()  # also after an error or an interruption


def advance_run(state: State, moment: Moment, operation: str = "") -> None:
    """Do what is due at this moment. From top to bottom, this is the order of every command."""
    run = get_run()
    lock = run.get_part(DeployLock)
    match moment:
        case Moment.INVENTORY_LOADED:
            inputs.validate_all_nodes(state)
            login.connect_to_nodes(state)
            evicted_node.leave_out_or_refuse(state)
        case Moment.TASK_BEGINS:
            inputs.validate_settings()
            hosts = login.require_all_nodes()
            _install_hooks(state, hosts)
            lock.require_free(hosts)  # with --wait, this already takes the lock
            if run.record:
                run.record.read_and_compare()  # a command now switches to the deployed settings
                inputs.validate_settings()
            # The rest of the task's file plans its operations. pyinfra lists them, and asks for confirmation.
        case Moment.OPERATION_BEGINS if not lock.is_released_before(state, operation):
            lock.acquire_or_verify(state, operation)
            if run.record and lock.is_held:
                run.record.begin_changes()  # only before the first operation
            # pyinfra applies the operation on all nodes. After the last one, it prints the results.
        case Moment.OPERATION_BEGINS | Moment.RUN_ENDS if lock.is_held:
            with outcome.ignore_signals():
                entry = lock.build_journal_entry(state, is_done=moment is Moment.OPERATION_BEGINS)
                if run.record and not lock.result:
                    run.record.finish_changes(entry)
                lock.release(entry)
            # pyinfra disconnects. At exit, webha.run.summary prints the final notes.


class _OperationHook(BaseStateCallback):
    @staticmethod
    def operation_start(state: State, op_hash: str) -> None:
        advance_run(state, Moment.OPERATION_BEGINS, op_hash)


def _install_hooks(state: State, hosts: list[Host]) -> None:
    """Make pyinfra call :func:`advance_run`, report progress and cache facts. Further calls do nothing."""
    if any(isinstance(handler, _OperationHook) for handler in state.callback_handlers):
        return
    outcome.abort_run_on_node_failure(state, hosts)
    progress.start_progress_reports(state)
    failure.install_error_recorder(state)
    state.callback_handlers += [get_run().get_part(DeployLock), _OperationHook()]
    prefetch.enable_prefetch(state, hosts)
    # pyinfra's own callback for the end runs in the operations' pool, which is full if the user interrupts one of them.
    if pyinfra_patches.is_cli_loaded():
        pyinfra_patches.DISCONNECT.wrap(_end_run_and_disconnect)


def _end_run_and_disconnect(disconnect: Callable[[State], None], state: State) -> None:
    try:
        # After an error in one host's deploy file, pyinfra lets the others go on, and even log in again.
        if state.current_stage == StateStage.Prepare:
            state.pool.join(timeout=2)
            state.pool.kill(timeout=1)
        advance_run(state, Moment.RUN_ENDS)
    finally:
        disconnect(state)
