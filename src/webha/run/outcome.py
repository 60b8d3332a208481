"""The rule for the end of a run: it succeeds only if its job was done and checked.

A run of the package's tasks exits with 0 only if it reached a node, was confirmed, was not interrupted, ran at least
one of its operations, and no host failed. Each operation checks its own result. ``--dry`` succeeds once it has listed
the changes. tests/unit/cli/table.py runs every command against every kind of fault.
"""

import atexit
import signal
import sys
from collections.abc import Callable
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State, StateOperationHostData, StateStage
from pyinfra.context import ctx_host

from webha.run import changes, pyinfra_patches, summary
from webha.run.refusal import RunRefusedError
from webha.settings.schema import Settings


def require_nodes(reports_failed_logins: bool = False) -> None:
    """Make the run fail unless it reaches a node and runs an operation.

    A task that ``reports_failed_logins``, as the status does, runs without any node and must then fail by itself.
    """

    def connect_or_stop(connect: Callable[[State], None], state: State) -> None:
        if state.limit_hosts is not None and not any(map(state.is_host_in_limit, list_nodes(state))):
            raise RunRefusedError("nothing was changed, because --limit leaves out every node: run without it")
        try:
            connect(state)
        except PyinfraError as error:
            if not state.failed_hosts:
                raise
            raise PyinfraError(describe_failed_logins(state)) from error
        # Otherwise the tasks would run for the other hosts alone, where they do nothing and succeed.
        if state.failed_hosts and not has_reached_a_node(state) and not reports_failed_logins:
            raise PyinfraError(describe_failed_logins(state))

    pyinfra_patches.CONNECT.wrap(connect_or_stop)
    pyinfra_patches.EXECUTE.wrap(_execute_and_verify)


def require_completion() -> None:
    """Make the run fail if the user declines or interrupts it. pyinfra would exit with 0."""
    pyinfra_patches.CONFIRM.wrap(_confirm_or_stop)
    signal.signal(signal.SIGINT, exit_interrupted)


def is_refusal(state: State, error: BaseException | None) -> bool:
    """Return True if a check stopped the run with ``error``, and False if something failed."""
    if isinstance(error, RunRefusedError):
        return True
    if state.current_stage < StateStage.Execute:
        return not state.failed_hosts
    metas = [operation.operation_meta for host in state.failed_hosts for operation in state.ops[host].values()]
    failed = [meta for meta in metas if meta.is_complete() and meta.did_error()]
    return bool(failed) and all(map(changes.has_refused, failed))


def has_reached_a_node(state: State) -> bool:
    return not state.active_hosts.isdisjoint(list_nodes(state))


def describe_failed_logins(state: State) -> str:
    names = ", ".join(sorted(host.name for host in state.failed_hosts))
    return f"cannot log in to {names}. Check the machines, and their addresses and login in inventory.py."


def list_nodes(state: State) -> list[Host]:
    """Return the cluster's nodes. Without their group, which the tasks report, return all remote hosts."""
    hosts = [host for host in state.inventory if host.name != "@local"]
    return [host for host in hosts if host.data.get("nodes_group", Settings.nodes_group) in host.groups] or hosts


def _execute_and_verify(execute: Callable[..., None], state: State, **options: Any) -> None:
    execute(state, **options)
    if state.failed_hosts:
        raise PyinfraError(f"the run did not finish on {', '.join(sorted(host.name for host in state.failed_hosts))}")
    operations = [(host, operation) for host in state.active_hosts for operation in state.ops[host].values()]
    if operations and not any(_is_enabled(host, operation) for host, operation in operations):
        raise RunRefusedError(
            "nothing was changed, because the conditions (_if) of the pyinfra operations skipped all of them"
        )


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
