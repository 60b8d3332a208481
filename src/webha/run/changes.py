"""The identity and the outcome of the current run, taken from pyinfra's operation results."""

import os
import socket
import sys
import time
from collections.abc import Callable, Iterable
from getpass import getuser
from pathlib import Path
from uuid import uuid4

from pyinfra.api.host import Host
from pyinfra.api.operation import OperationMeta
from pyinfra.api.state import State, StateStage

from webha.ground.shell import Refusal
from webha.ground.version import get_package_version
from webha.run.pyinfra_patches import get_executed_commands, is_marked_as_changing
from webha_node.system.lock import LockHolder, sanitize_for_display
from webha_node.system.refusal import REFUSED_PREFIX

StartedOperations = Iterable[tuple[Host, str]]  # pairs of host and operation hash


def create_run_record(tasks: Iterable[str], nodes: tuple[str, ...]) -> LockHolder:
    """Return the record that identifies this run of ``tasks``; under sudo it names the invoking user."""
    try:
        user = os.environ.get("SUDO_USER") or getuser()
    except KeyError, OSError:  # the user ID has no account
        user = str(os.getuid())
    return LockHolder(
        id=uuid4().hex,
        who=sanitize_for_display(f"{user}@{socket.gethostname()}"),
        folder=sanitize_for_display(str(Path.cwd())),
        task=sanitize_for_display(", ".join(tasks)),
        version=sanitize_for_display(get_package_version()),
        pid=os.getpid(),
        since=int(time.time()),
        nodes=nodes,
    )


def find_changed_operations(state: State, started: StartedOperations) -> dict[str, tuple[str, ...]]:
    """Return the operations that changed something, as a mapping from operation name to hosts."""
    return _group_hosts_by_operation(state, started, lambda meta: meta.is_complete() and meta.did_change())


def find_planned_operations(state: State, operations: StartedOperations) -> dict[str, tuple[str, ...]]:
    """Return the operations that change detection expects to change something."""
    return _group_hosts_by_operation(state, operations, is_marked_as_changing)


def find_unfinished_operations(state: State, started: StartedOperations) -> dict[str, tuple[str, ...]]:
    """Return the operations that failed or were interrupted, and so may have changed something.

    An operation that did nothing but refuse is left out, because it changed nothing.
    """
    return _group_hosts_by_operation(
        state, started, lambda meta: not meta.is_complete() or (meta.did_error() and not _has_only_refused(meta))
    )


def determine_run_result(state: State, started: StartedOperations) -> str:
    """Return how the run is ending: "done", "refused", "failed" or "interrupted" (by the user)."""
    if state.current_stage >= StateStage.Disconnect:
        return "failed" if state.failed_hosts else "done"
    if any(has_refused(_get_operation_meta(state, host, op_hash)) for host, op_hash in started):
        return "refused"
    return "interrupted" if isinstance(sys.exc_info()[1], (SystemExit, KeyboardInterrupt)) else "failed"


def has_refused(meta: OperationMeta) -> bool:
    """Return True if a check stopped the operation, whether on the control machine or on a node."""
    return (
        meta.is_complete() and meta.did_error() and any(line.startswith(REFUSED_PREFIX) for line in meta.stderr_lines)
    )


def has_gone_ahead(state: State) -> bool:
    """Return True if the run has executed operations, and no check has stopped one of them."""
    metas = [operation.operation_meta for operations in state.ops.values() for operation in operations.values()]
    return any(meta.is_complete() for meta in metas) and not any(map(has_refused, metas))


def get_operation_name(state: State, op_hash: str) -> str:
    """Return an operation's name without the deploy file's prefix."""
    return next(iter(state.get_op_meta(op_hash).names), "without a name").split(" | ")[-1]


def _group_hosts_by_operation(
    state: State, started: StartedOperations, predicate: Callable[[OperationMeta], bool]
) -> dict[str, tuple[str, ...]]:
    """Map the name of each operation that matches ``predicate`` to its hosts, in start order."""
    hosts_by_operation: dict[str, set[str]] = {}
    for host, op_hash in started:
        if predicate(_get_operation_meta(state, host, op_hash)):
            hosts_by_operation.setdefault(get_operation_name(state, op_hash), set()).add(host.name)
    return {name: tuple(sorted(hosts)) for name, hosts in hosts_by_operation.items()}


def _get_operation_meta(state: State, host: Host, op_hash: str) -> OperationMeta:
    return state.ops[host][op_hash].operation_meta


def _has_only_refused(meta: OperationMeta) -> bool:
    return has_refused(meta) and [type(command) for command in get_executed_commands(meta)] == [Refusal]
