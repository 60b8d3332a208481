"""The life cycle of the cluster lock during a pyinfra run.

The lock is checked while the run is prepared, acquired before the first operation, and released at the end. It is not
an operation, so it is not acquired with ``--dry``, when the user answers "no", or when there is nothing to do. The
round trip that releases the lock also writes the run's changes to the journal on every node. With ``--data wait=``,
the lock is acquired before the run is prepared, so that its plan is based on what the previous holder has left.

The end of a run can only be detected under the pyinfra CLI. A program that uses pyinfra's API therefore checks the lock
but does not acquire it.
"""

import random
import time
from collections.abc import Callable
from itertools import count
from typing import Any, cast

import gevent
from gevent.event import AsyncResult
from pyinfra import logger
from pyinfra.api.arguments import auth_argument_meta
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import BaseStateCallback, State
from pyinfra.context import state

from webha.lock import commands, decisions
from webha.lock.facts import LockAndJournal
from webha.lock.state import JournalEntry, Lock, decode_lock
from webha.run import changes, fact_cache, inputs, login_errors, outcome, pyinfra_patches, summary
from webha.run.current import get_run
from webha.run.evicted_node import query_evicted_node
from webha.run.refusal import RunRefusedError, format_refusal, refuse_run
from webha.run.remote import get_operation_privileges, query_fact, run_or_none, run_or_raise
from webha_node.system.lock import LockHolder

LOCK_TIMEOUT_SECONDS = 60  # for an answer that the run depends on
RELEASE_TIMEOUT_SECONDS = 10  # short, so that a dead node does not delay the end of the run
# After a check of the lock, operations start without another check for one second, or for this factor times the
# duration of the check if that is longer.
MIN_RECHECK_SECONDS, RECHECK_FACTOR = 1.0, 10
WAIT_POLL_SECONDS = 3.0


class LockHeldError(RunRefusedError):
    """The refusal of a run because another one holds the lock."""

    def __init__(self, refusals: list[str], lock: decisions.LockCopies) -> None:
        super().__init__(format_refusal(*refusals))
        self.holder = lock.describe_holder(time.time())


def release_lock_before(operation_name: str) -> None:
    """Release the lock before an operation that changes nothing, unless the run has further tasks."""
    get_run().get_part(DeployLock).unlocked_operations += (operation_name,)


def remove_journal_on_success() -> None:
    """Remove the journal along with the lock from every node if this run ends successfully."""
    get_run().get_part(DeployLock).should_remove_journal = True


class DeployLock(BaseStateCallback):
    """A pyinfra callback that acquires, verifies and releases the cluster lock.

    pyinfra declares its callback methods as static, but calls them on the handler instance.
    """

    def __init__(self) -> None:
        self.hosts: list[Host] = []
        self.takeover = False  # the user has declared the lock's holder dead
        self.should_acquire = pyinfra_patches.is_cli_loaded()
        self.should_remove_journal = False
        self.tasks: list[str] = []
        self.unlocked_operations: tuple[str, ...] = ()
        self.existing_locks: dict[str, Lock] = {}  # by node: the lock that this run may replace there
        self.replaced_locks: tuple[decisions.LockCopies, ...] = ()
        self.run: LockHolder | None = None  # set while this run holds the lock
        self.result = ""  # set if a problem with the lock ended the run
        self.last_check_time, self.recheck_seconds = 0.0, MIN_RECHECK_SECONDS
        self.privileges: dict[str, dict[str, Any]] = {}
        self.started_operations: list[tuple[Host, str]] = []
        self.availability = AsyncResult()  # the error of the first check, or None

    @property
    def is_held(self) -> bool:
        return self.run is not None

    def require_free(self, hosts: list[Host]) -> None:
        """Note the current task, and raise PyinfraError if another run holds the lock. Only the first call checks."""
        if (task := str(state.current_deploy_filename)) not in self.tasks:
            self.tasks.append(task)
        if not self.hosts:
            # Never read this from group_data: a takeover refers to one particular lock that the user has seen.
            options = inputs.get_command_line_data()
            self.hosts, self.takeover = hosts, options.get("takeover") is True
            self._check_or_wait(options.get("wait", 0))
        if refusal := self.availability.get():
            raise refusal

    def _check_or_wait(self, seconds: object) -> None:
        """Check that the lock is free, or wait up to ``seconds`` for it, and put the result into ``availability``."""
        try:
            if isinstance(seconds, bool) or not isinstance(seconds, int) or seconds < 0:
                refuse_run(f"wait is {seconds!r}: allowed is a number of seconds, such as 600")
            if seconds:
                self._wait_and_acquire(seconds)
            else:
                self.require_lock_available()
        except PyinfraError as error:
            self.availability.set(error)
        else:
            self.availability.set()

    def _wait_and_acquire(self, seconds: int) -> None:
        deadline = time.monotonic() + seconds
        privileges = dict.fromkeys((node.name for node in self.hosts), get_operation_privileges())
        for attempt in count():
            try:
                self.require_lock_available()
                if self.should_acquire and not pyinfra_patches.get_cli_parameter("dry"):
                    self._acquire(privileges)
            except LockHeldError as error:
                if self.is_held:
                    with outcome.ignore_signals():
                        self.release(self.build_journal_entry(state))  # another run was quicker on some nodes
                if time.monotonic() >= deadline:
                    raise RunRefusedError(f"{error}. This run has waited for {seconds} s") from None
                if attempt == 0:
                    logger.info("Waiting up to %s s, because %s.", seconds, error.holder)
                # A random pause keeps two waiting runs from blocking each other again and again.
                gevent.sleep(WAIT_POLL_SECONDS * random.uniform(0.5, 1.5))  # noqa: S311 (it is no secret)
            else:
                return

    def require_lock_available(self) -> None:
        """Raise PyinfraError if another run holds the lock or a node does not answer."""
        lock_states = self._call_for_each_node(lambda node: query_fact(node, LockAndJournal(), LOCK_TIMEOUT_SECONDS))
        refusals = decisions.find_lock_conflicts(lock_states, self.takeover, time.time())
        status = decisions.summarize_lock_status(lock_states)
        if refusals and not status.unknown:
            raise LockHeldError(refusals, status.held[0])
        if refusals:
            refuse_run(*refusals, *login_errors.get_advice(lock_states).values())
        self.existing_locks = {name: copies.lock for copies in status.held for name in copies.nodes}

    def _call_for_each_node[T](self, call: Callable[[Host], T]) -> dict[str, T | None]:
        """Run ``call`` for all nodes in parallel. A node's result is None if its call raises an error."""
        jobs = {node.name: gevent.spawn(call, node) for node in self.hosts}
        gevent.joinall(list(jobs.values()))
        return {name: job.value for name, job in jobs.items()}

    def acquire_or_verify(self, state: State, op_hash: str) -> None:
        """Acquire the lock before the first operation; before later ones, verify that it is still held."""
        if self.run is None and self.should_acquire:
            self._acquire({node.name: _get_operation_privileges(state, node, op_hash) for node in self.hosts})
        elif self.run is not None and time.monotonic() - self.last_check_time >= self.recheck_seconds:
            self._verify_still_held(self.run)

    def is_released_before(self, state: State, op_hash: str) -> bool:
        if not self.unlocked_operations or len(self.tasks) > 1:
            return False
        return any(name.endswith(self.unlocked_operations) for name in state.get_op_meta(op_hash).names)

    def operation_host_start(self, state: State, host: Host, op_hash: str) -> None:  # type: ignore[override]
        """Record that an operation started on ``host``; pyinfra also calls this for uninvolved hosts."""
        if op_hash in state.ops[host]:
            self.started_operations.append((host, op_hash))

    def _acquire(self, privileges: dict[str, dict[str, Any]]) -> None:
        """Acquire the lock on all nodes or on none, using the privileges of the upcoming operation.

        Nodes are locked one at a time, starting with those that have no lock. If the operation does not run as root on
        the first node, it is not one of this package's, so the attempt is repeated at the next operation.
        """
        outcome.exit_on_signals()
        names = tuple(node.name for node in self.hosts)
        # From here on, the lock is released however the run ends
        self.run = changes.create_run_record(self.tasks, names)
        self.privileges = privileges
        self.result = "refused"
        for index, node in enumerate(sorted(self.hosts, key=lambda node: node.name in self.existing_locks)):
            command = commands.build_acquire_command(self.run, self.existing_locks.get(node.name))
            try:
                with fact_cache.read_only():  # no operation reads the lock, so cached facts stay valid
                    output = run_or_raise(node, command, LOCK_TIMEOUT_SECONDS, self.privileges[node.name])
            except PyinfraError as error:
                refuse_run(f"cannot create the cluster's lock on {error}")
            answer = output.split("\n")[-1]
            if answer == commands.REPLY_NOT_ROOT:
                if index == 0:
                    self.run = None
                    return
                refuse_run(f"cannot create the cluster's lock on {node.name}: commands do not run as root there")
            if answer != commands.REPLY_ACQUIRED:
                other = decisions.LockCopies(decode_lock(answer), (node.name,))
                raise LockHeldError([other.describe_conflict(time.time())], other)
        self.result, self.last_check_time = "", time.monotonic()
        self.replaced_locks = decisions.group_lock_copies(self.existing_locks)
        for copies in self.replaced_locks:
            summary.add_final_note(
                f"Replaced the lock on {', '.join(copies.nodes)} of {copies.lock.run or 'nobody known'}."
            )

    def _verify_still_held(self, run: LockHolder) -> None:
        """Raise PyinfraError if this run has lost the lock.

        Only the first node is checked, and these checks take at most one eleventh of the run's time.
        """
        first_node, start_time = self.hosts[0], time.monotonic()
        lock_state = query_fact(first_node, LockAndJournal(), LOCK_TIMEOUT_SECONDS, self.privileges[first_node.name])
        problem = decisions.describe_lost_lock(run, first_node.name, lock_state, time.time())
        if problem is not None:
            self.result = "" if lock_state is None else "displaced"
            raise PyinfraError(problem)
        self.last_check_time = time.monotonic()
        self.recheck_seconds = max(MIN_RECHECK_SECONDS, RECHECK_FACTOR * (self.last_check_time - start_time))

    def build_journal_entry(self, state: State, is_done: bool = False) -> JournalEntry:
        """Return what this run, which holds the lock, has changed so far."""
        result = self.result or ("done" if is_done else changes.determine_run_result(state, self.started_operations))
        changed = changes.find_changed_operations(state, self.started_operations)
        unfinished = changes.find_unfinished_operations(state, self.started_operations)
        replaced = tuple(copies.lock for copies in self.replaced_locks)
        return JournalEntry(cast("LockHolder", self.run), int(time.time()), result, changed, unfinished, replaced)

    def _report_lost_nodes(self, unresponsive: list[str]) -> None:
        """Name the nodes that an unfinished run has lost. An evicted node's own error is only a symptom."""
        evicted = query_evicted_node([node for node in self.hosts if node.name not in unresponsive])
        if evicted.fault and any(node.name == evicted.name for node in self.hosts):
            summary.add_final_note(
                f"{evicted.name} is evicted, because {evicted.fault}. Run the same command again: it goes on without "
                "that node, or says why it cannot."
            )
        elif unresponsive:
            summary.add_final_note(
                f"{' and '.join(unresponsive)} did not answer at the end of this run. When every node answers, "
                "run the same command again."
            )

    def release(self, entry: JournalEntry) -> None:
        """Release the lock on all nodes in parallel, and write this run's changes to their journals."""
        command = commands.build_release_command(
            entry.run,
            entry if entry.changed or entry.unfinished or entry.took else None,
            self.should_remove_journal and entry.result == "done",
        )
        replies = self._call_for_each_node(
            lambda node: run_or_none(node, command, RELEASE_TIMEOUT_SECONDS, self.privileges[node.name])
        )
        unresponsive = [name for name, reply in replies.items() if reply is None]
        if entry.result != "done":
            self._report_lost_nodes(unresponsive)
        still_locked = [name for name, reply in replies.items() if commands.REPLY_RELEASED not in (reply or ())]
        if still_locked:
            next_step = "removes it" if len(still_locked) < len(replies) else "needs --data takeover=True"
            summary.add_final_note(
                f"Cannot remove the cluster's lock on {', '.join(still_locked)}: the next run {next_step}."
            )
        self.run = None


def _get_operation_privileges(state: State, host: Host, op_hash: str) -> dict[str, Any]:
    """Return the privilege arguments, such as ``_sudo``, that an operation has on ``host``."""
    if op_hash not in state.ops[host]:
        return {}
    global_arguments = cast("dict[str, Any]", state.ops[host][op_hash].global_arguments)
    return {key: global_arguments[key] for key in auth_argument_meta if key in global_arguments}
