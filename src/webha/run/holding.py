"""The life cycle of the cluster lock during a pyinfra run.

The lock is checked while the run is prepared, acquired before the first operation, and released at the end. It is not
an operation, so it is not acquired with ``--dry``, when the user answers "no", or when there is nothing to do. The
round trip that releases the lock also writes the run's changes to the journal on every node.

The end of a run can only be detected under the pyinfra CLI. A program that uses pyinfra's API therefore checks the lock
but does not acquire it.
"""

import signal
import sys
import time
from collections.abc import Callable, Generator
from contextlib import contextmanager
from typing import Any, NoReturn, cast

import gevent
from pyinfra.api.arguments import auth_argument_meta
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State
from pyinfra.context import inventory, state

from webha.lock import commands, decisions
from webha.lock.facts import Runs
from webha.lock.state import Entry, Lock
from webha.lock.state import lock as parse_lock
from webha.run import changes, ending, looks
from webha.run.across import ask, run_or_none, run_or_raise
from webha.run.extending import extend
from webha_node.lock import Run

PATIENCE = 60  # for an answer that the run depends on
LAST_PATIENCE = 10  # short, so that a dead node does not delay the end of the run
# After a check of the lock, operations start without another check for one second, or for this factor times the
# duration of the check if that is longer.
FRESH, SHARE = 1.0, 10


def hold(hosts: list[Host]) -> None:
    """Arrange for this run to hold the cluster lock; raise PyinfraError if another run holds it.

    Only the first call in a run checks the lock. Later calls just record the task's name.
    """
    task = str(state.current_deploy_filename)
    deploy_lock = _of_this_run()
    if deploy_lock is None:
        # Never read this from group_data: a takeover refers to one particular lock that the user has seen.
        override_data: dict[str, Any] = inventory.get_override_data()  # type: ignore[no-untyped-call]
        deploy_lock = DeployLock(hosts, takeover=override_data.get("takeover") is True)
        state.callback_handlers.append(deploy_lock)
        deploy_lock.takes = _before_disconnecting()
        deploy_lock.tasks.append(task)
        deploy_lock.look()
    elif task not in deploy_lock.tasks:
        deploy_lock.tasks.append(task)


def leave_nothing() -> None:
    """Remove the journal along with the lock from every node if this run ends successfully."""
    deploy_lock = _of_this_run()
    if deploy_lock is not None:
        deploy_lock.forget = True


def _of_this_run() -> "DeployLock | None":
    return next((handler for handler in state.callback_handlers if isinstance(handler, DeployLock)), None)


class DeployLock(BaseStateCallback):
    """A pyinfra callback that acquires, verifies and releases the cluster lock.

    pyinfra declares its callback methods as static, but calls them on the handler instance.
    """

    def __init__(self, hosts: list[Host], takeover: bool) -> None:
        """Start without holding the lock. ``takeover`` means the user has declared its holder dead."""
        self.hosts, self.takeover = hosts, takeover
        self.takes = True
        self.forget = False
        self.tasks: list[str] = []
        self.found: dict[str, Lock] = {}  # by node: the lock that this run may replace there
        self.replaced: tuple[decisions.Copies, ...] = ()
        self.run: Run | None = None  # set while this run holds the lock
        self.result = ""  # set if a problem with the lock ended the run
        self.seen, self.fresh = 0.0, FRESH
        self.privileges: dict[str, dict[str, Any]] = {}
        self.begun: list[tuple[Host, str]] = []

    def look(self) -> None:
        """Raise PyinfraError if another run holds the lock or a node does not answer."""
        jobs = {node.name: gevent.spawn(ask, node, Runs(), PATIENCE) for node in self.hosts}
        gevent.joinall(list(jobs.values()))
        lock_states = {name: job.value for name, job in jobs.items()}
        refusals = decisions.refusals(lock_states, self.takeover, time.time())
        if refusals:
            _refuse(refusals)
        self.found = {name: lock_state.lock for name, lock_state in lock_states.items() if lock_state is not None and lock_state.lock is not None}

    def operation_start(self, state: State, op_hash: str) -> None:  # type: ignore[override]
        """Acquire the lock before the first operation; before later ones, verify that it is still held."""
        if self.run is None and self.takes:
            self._take(state, op_hash)
        elif self.run is not None and time.monotonic() - self.seen >= self.fresh:
            self._see(self.run)

    def operation_host_start(self, state: State, host: Host, op_hash: str) -> None:  # type: ignore[override]
        """Record that an operation started on ``host``; pyinfra also calls this for uninvolved hosts."""
        if op_hash in state.ops[host]:
            self.begun.append((host, op_hash))

    def _take(self, state: State, op_hash: str) -> None:
        """Acquire the lock on all nodes or on none, using the privileges of the upcoming operation.

        Nodes are locked one at a time, starting with those that have no lock. If the operation does not run as root on
        the first node, it is not one of this package's, so the attempt is repeated at the next operation.
        """
        _end_on_signals()
        names = tuple(node.name for node in self.hosts)
        self.run = changes.this_run(self.tasks, names)  # from here on, the lock is released however the run ends
        self.privileges = {node.name: _given(state, node, op_hash) for node in self.hosts}
        self.result = "refused"
        for index, node in enumerate(sorted(self.hosts, key=lambda node: node.name in self.found)):
            command = commands.take(self.run, self.found.get(node.name))
            try:
                with looks.harmless():  # no operation reads the lock, so cached facts stay valid
                    answer = run_or_raise(node, command, PATIENCE, self.privileges[node.name]).split("\n")[-1]
            except PyinfraError as error:
                _refuse([f"cannot create the cluster's lock on {error}"])
            if answer == commands.POWERLESS:
                if index == 0:
                    self.run = None
                    return
                _refuse([f"cannot create the cluster's lock on {node.name}: commands do not run as root there"])
            if answer != commands.TAKEN:
                _refuse([decisions.Copies(parse_lock(answer), (node.name,)).busy(time.time())])
        self.result, self.seen = "", time.monotonic()
        self.replaced = decisions.copies(self.found)
        for copies in self.replaced:
            ending.say_at_end(f"Replaced the lock on {', '.join(copies.nodes)} of {copies.lock.run or 'nobody known'}.")

    def _see(self, run: Run) -> None:
        """Raise PyinfraError if this run has lost the lock.

        Only the first node is checked, and these checks take at most one eleventh of the run's time.
        """
        first_node, start_time = self.hosts[0], time.monotonic()
        lock_state = ask(first_node, Runs(), PATIENCE, self.privileges[first_node.name])
        problem = decisions.lost(run, first_node.name, lock_state, time.time())
        if problem is not None:
            self.result = "" if lock_state is None else "displaced"
            raise PyinfraError(problem)
        self.seen = time.monotonic()
        self.fresh = max(FRESH, SHARE * (self.seen - start_time))

    def end(self, state: State) -> None:
        """Release the lock on all nodes in parallel, and write this run's changes to their journals."""
        if self.run is None:
            return
        with _undisturbed():
            result = self.result or changes.result(state, self.begun)
            changed, unfinished = changes.changed(state, self.begun), changes.unfinished(state, self.begun)
            replaced = tuple(copies.lock for copies in self.replaced)
            entry = Entry(self.run, int(time.time()), result, changed, unfinished, replaced)
            command = commands.give_back(
                self.run, entry if changed or unfinished or replaced else None, self.forget and result == "done"
            )
            jobs = {
                node.name: gevent.spawn(run_or_none, node, command, LAST_PATIENCE, self.privileges[node.name])
                for node in self.hosts
            }
            gevent.joinall(list(jobs.values()))
            unresponsive = [name for name, job in jobs.items() if job.value is None]
            if unresponsive and result != "done":
                ending.say_at_end(
                    f"{' and '.join(unresponsive)} did not answer at the end of this run. When every node answers, run the same command again."
                )
            still_locked = [name for name, job in jobs.items() if commands.GIVEN_BACK not in (job.value or ())]
            if still_locked:
                next_step = "removes it" if len(still_locked) < len(jobs) else "needs --data takeover=True"
                ending.say_at_end(f"Cannot remove the cluster's lock on {', '.join(still_locked)}: the next run {next_step}.")
        self.run = None


def _refuse(refusals: list[str]) -> NoReturn:
    raise PyinfraError("\n    ".join(["nothing was changed on any node:", *refusals]))


def _given(state: State, host: Host, op_hash: str) -> dict[str, Any]:
    """Return the privilege arguments, such as ``_sudo``, that an operation has on ``host``."""
    global_arguments = cast("dict[str, Any]", state.ops[host][op_hash].global_arguments) if op_hash in state.ops[host] else {}
    return {key: global_arguments[key] for key in auth_argument_meta if key in global_arguments}


def _before_disconnecting() -> bool:
    """Make the pyinfra CLI release the lock before it disconnects; return False if there is no CLI.

    pyinfra's own callback for that moment runs in the same pool as the operations. That pool is full if the user
    interrupts the run during an operation.
    """

    def release_and_disconnect(disconnect: Callable[..., None], state: State) -> None:
        try:
            for handler in state.callback_handlers:
                if isinstance(handler, DeployLock):
                    handler.end(state)
        finally:
            disconnect(state)

    cli = sys.modules.get("pyinfra_cli.cli")
    if cli is not None:
        extend(cli, "disconnect_all", release_and_disconnect)
    return cli is not None


def _end_on_signals() -> None:
    """Make SIGTERM and SIGHUP end the run like Ctrl-C, unless they already have a handler."""
    for signal_number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(signal_number) is signal.SIG_DFL:
            signal.signal(signal_number, lambda number, _: sys.exit(128 + number))


@contextmanager
def _undisturbed() -> Generator[None]:
    """Ignore a second Ctrl-C, and also SIGTERM and SIGHUP, inside the block."""
    previous_handlers = {signal_number: signal.signal(signal_number, signal.SIG_IGN) for signal_number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        for signal_number, handler in previous_handlers.items():
            signal.signal(signal_number, handler)
