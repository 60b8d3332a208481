"""The rule for the end of a run: it succeeds only if its job was done and checked.

A run of the package's tasks exits with 0 only if it reached a node, was confirmed, was not interrupted, ran at least
one of its operations, and no host failed. Each operation checks its own result. ``--dry`` succeeds once it has listed
the changes. tests/unit/cli/table.py runs every command against every kind of fault.
"""

import atexit
import signal
import sys
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State, StateOperationHostData, StateStage
from pyinfra.context import ctx_host

from webha.run import changes, failure, login_errors, pyinfra_patches, summary
from webha.run.arguments import get_needed_nodes
from webha.run.connection import CONNECTION_ENDED_MESSAGE
from webha.run.refusal import RunRefusedError
from webha.settings.schema import Settings
from webha_node.system.task_commands import NeededNodes


def require_completion() -> None:
    """Make the run fail if the user declines or interrupts it. pyinfra would exit with 0."""
    pyinfra_patches.CONFIRM.wrap(_confirm_or_stop)
    signal.signal(signal.SIGINT, exit_interrupted)


def is_refusal(state: State, error: BaseException | None) -> bool:
    """Return True if a check stopped the run with ``error``, and False if something failed."""
    if isinstance(error, RunRefusedError):
        return True
    if state.current_stage < StateStage.Execute:
        return not state.failed_hosts and CONNECTION_ENDED_MESSAGE not in str(error)
    metas = [operation.operation_meta for host in state.failed_hosts for operation in state.ops[host].values()]
    failed = [meta for meta in metas if meta.is_complete() and meta.did_error()]
    return bool(failed) and all(map(changes.has_refused, failed))


def has_reached_a_node(state: State) -> bool:
    return not state.active_hosts.isdisjoint(list_nodes(state))


def describe_failed_logins(state: State) -> str:
    names = ", ".join(sorted(host.name for host in state.failed_hosts))
    advice = login_errors.get_advice(sorted(host.name for host in state.failed_hosts))
    is_partial = not state.failed_hosts.issuperset(list_nodes(state))
    rule = " This command needs all nodes." if is_partial and get_needed_nodes() is NeededNodes.ALL else ""
    # For a refused key, the general advice is right, and shorter than one sentence for each node.
    if not all(login_errors.KEY_REFUSED in text for text in advice.values()):
        return f"cannot log in to {names}: {'; '.join(advice.values())}"
    return f"cannot log in to {names}. Check the machines, and their addresses and login in inventory.py.{rule}"


def list_nodes(state: State) -> list[Host]:
    """Return the cluster's nodes. Without their group, which the tasks report, return all remote hosts."""
    hosts = [host for host in state.inventory if host.name != "@local"]
    return [host for host in hosts if host.data.get("nodes_group", Settings.nodes_group) in host.groups] or hosts


def execute_and_verify(execute: Callable[..., None], state: State, **options: Any) -> None:
    execute(state, **options)
    if state.failed_hosts:
        raise PyinfraError(f"the run did not finish on {', '.join(sorted(host.name for host in state.failed_hosts))}")
    operations = [(host, operation) for host in state.active_hosts for operation in state.ops[host].values()]
    if operations and not any(_is_enabled(host, operation) for host, operation in operations):
        raise RunRefusedError(
            "nothing was changed, because the conditions (_if) of the pyinfra operations skipped all of them"
        )


def fail_after_run(message: str) -> None:
    """Let the run apply its operations, and then end with ``message`` and exit code 1."""

    def execute_and_fail(execute: Callable[..., None], state: State, **options: Any) -> None:
        execute(state, **options)
        state.set_stage(StateStage.Disconnect)  # so that the cluster's record counts the operations as applied
        failure.forget_operation()
        raise PyinfraError(message)

    pyinfra_patches.EXECUTE.wrap(execute_and_fail)


def _is_enabled(host: Host, operation: StateOperationHostData) -> bool:
    conditions: Any = operation.global_arguments.get("_if") or []
    with ctx_host.use(host):
        return all(condition() for condition in (conditions if isinstance(conditions, list) else [conditions]))


def _confirm_or_stop(ask: Callable[[str], bool], question: str) -> bool:
    try:
        if ask(question):
            return True
    except EOFError:
        raise PyinfraError("the confirmation prompt got no answer. To run without it, add -y") from None
    raise PyinfraError("the run was not confirmed. To confirm, press only Enter")


def exit_interrupted(signal_number: int, _frame: object) -> None:
    """End the run as a shell reports a signal: Ctrl-C gives 130."""
    atexit.register(_report_interruption)  # after the lock is released, and before the summary would be printed
    sys.exit(128 + signal_number)


def _report_interruption() -> None:
    summary.end_failed_run()
    print("\nInterrupted. Run the same command again to finish.", file=sys.stderr)


def abort_run_on_node_failure(state: State, hosts: list[Host]) -> None:
    """Make a failing node stop the whole run, even if config.py does not set FAIL_PERCENT = 0.

    pyinfra reverts configuration changes made by a deploy file, and would continue without the node. Without -y it asks
    first (pyinfra_cli/cli.py, _set_fail_prompts), but Enter, the key that started the run, would mean yes.
    """

    def fail_whole_run(fail: Callable[..., None], failed: set[Host], activated_count: int | None = None) -> None:
        if failed & set(hosts):
            state.config.FAIL_PERCENT, state.should_raise_failed_hosts = 0, None
        fail(failed, activated_count)

    pyinfra_patches.FAIL_HOSTS.wrap(fail_whole_run, state)


def exit_on_signals() -> None:
    """Make SIGTERM and SIGHUP end the run like Ctrl-C, unless they already have a handler."""
    for signal_number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(signal_number) is signal.SIG_DFL:
            signal.signal(signal_number, exit_interrupted)


@contextmanager
def ignore_signals() -> Generator[None]:
    """Ignore a second Ctrl-C, and also SIGTERM and SIGHUP, inside the block."""
    previous_handlers = {
        signal_number: signal.signal(signal_number, signal.SIG_IGN)
        for signal_number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    }
    try:
        yield
    finally:
        for signal_number, handler in previous_handlers.items():
            signal.signal(signal_number, handler)
