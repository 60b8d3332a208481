"""The rules for when a run may acquire the cluster lock, and the messages about it.

A run holds the lock once it has locked every node that its lock file names. If one of those nodes is free, the run has
either ended or not reached that node yet. A new run locks the free node first, which ensures that the old run never
gets there, and then replaces the old run's locks on the other nodes.

A lock that is present on all of its nodes stays valid until it is released. Only the user can know that its run is
dead, and says so with ``takeover=True``.
"""

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from webha.ground.conversions import JsonSerializable
from webha.lock.manifest import LOCK_FILE
from webha.lock.state import JournalEntry, Lock, NodeLockState
from webha_node.system.hints import OptionHint, format_task_files
from webha_node.system.lock import LockHolder

LockStatesByNode = Mapping[str, NodeLockState | None]


@dataclass(frozen=True)
class LockCopies(JsonSerializable):
    """One lock, and the nodes that have a copy of it."""

    lock: Lock
    nodes: tuple[str, ...]

    def describe_holder(self, now: float) -> str:
        node_names = ", ".join(self.nodes)
        if self.lock.run is None:
            return f"{node_names}: {LOCK_FILE} is not a valid lock file; the cluster counts as locked"
        return f"{self.lock.run.describe_lock(now)}, on {node_names}"

    def describe_conflict(self, now: float) -> str:
        """Return a message that names the lock's holder and tells the user how to proceed."""
        return (
            f"{self.describe_holder(now)}: wait for it ({OptionHint('wait', 'SECONDS')}); if it is dead: --data "
            "takeover=True"
        )


@dataclass(frozen=True)
class ClusterLockStatus(JsonSerializable):
    """The state of the lock across the cluster.

    ``held`` is empty if the lock is free, and has several items only after a mishap. ``unknown`` lists the nodes that
    did not answer.
    """

    held: tuple[LockCopies, ...] = ()
    unknown: tuple[str, ...] = ()

    def describe_holders(self, now: float) -> list[str]:
        messages = [lock_copies.describe_holder(now) for lock_copies in self.held]
        messages += [f"{name}: unknown, no answer" for name in self.unknown]
        return messages or ["free"]


def group_lock_copies(locks: Mapping[str, Lock]) -> tuple[LockCopies, ...]:
    """Group the nodes by the lock that each one has."""
    return tuple(
        LockCopies(lock, tuple(name for name in locks if locks[name] == lock)) for lock in dict.fromkeys(locks.values())
    )


def summarize_lock_status(nodes: LockStatesByNode) -> ClusterLockStatus:
    """Combine the lock states of all nodes into one cluster-wide status."""
    locks = {
        name: lock_state.lock
        for name, lock_state in nodes.items()
        if lock_state is not None and lock_state.lock is not None
    }
    return ClusterLockStatus(
        group_lock_copies(locks), tuple(name for name, lock_state in nodes.items() if lock_state is None)
    )


def find_lock_conflicts(nodes: LockStatesByNode, takeover: bool, now: float) -> list[str]:
    """Return the reasons why the lock cannot be acquired.

    A node that did not answer does not count as free, and cannot be taken over.
    """
    status = summarize_lock_status(nodes)
    free = {name for name, lock_state in nodes.items() if lock_state is not None and lock_state.lock is None}
    held = [lock_copies for lock_copies in status.held if not takeover and not _has_ended(lock_copies.lock.run, free)]
    return [
        f"{name}: cannot read {LOCK_FILE}, so another run may hold the cluster's lock: log in there as this run does, "
        "and look at that file"
        for name in status.unknown
    ] + [lock_copies.describe_conflict(now) for lock_copies in held]


def _has_ended(run: LockHolder | None, free: set[str]) -> bool:
    return run is not None and not free.isdisjoint(run.nodes or free)


def describe_lost_lock(run: LockHolder, name: str, lock_state: NodeLockState | None, now: float) -> str | None:
    """Return why ``run`` must stop, given the lock on the node ``name``, or None if it still holds it."""
    if lock_state is None:
        return f"{name}: cannot tell whether this run still holds the cluster's lock, so it stops here: run again"
    if lock_state.lock is None:
        return f"{name}: somebody removed this run's lock, {LOCK_FILE}, so it stops here: run again"
    if lock_state.lock.run != run:
        return f"this run has lost the lock and stops here: {LockCopies(lock_state.lock, (name,)).describe_holder(now)}"
    return None


def merge_recent_entries(nodes: LockStatesByNode, count: int) -> tuple[JournalEntry, ...]:
    """Return the last ``count`` entries of all nodes' journals, one per run, with the newest last."""
    entries_by_run = {
        entry.run.id: entry
        for lock_state in nodes.values()
        if lock_state is not None
        for entry in lock_state.journal or ()
    }
    return tuple(sorted(entries_by_run.values(), key=lambda entry: (entry.until, entry.run.id))[-count:])


def format_journal_entry(entry: JournalEntry) -> str:
    """Format a journal entry as one line for the user."""
    start_time = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(entry.run.since))
    command = format_task_files(entry.run.task)
    parts = [f"{start_time}  {entry.run.who} from {entry.run.folder}: {command}, {entry.result}"]
    parts += [f"changed {_format_operations(entry.changed)}"] if entry.changed else []
    parts += [f"not finished {_format_operations(entry.unfinished)}"] if entry.unfinished else []
    parts += [f"replaced the lock of {replaced_lock.run or 'nobody known'}" for replaced_lock in entry.took]
    return "; ".join(parts)


_MAX_LISTED_OPERATIONS = 3  # in each part of a formatted journal entry


def _format_operations(operations: Mapping[str, Iterable[str]]) -> str:
    shown = [f"“{name}” ({', '.join(hosts)})" for name, hosts in list(operations.items())[:_MAX_LISTED_OPERATIONS]]
    omitted = len(operations) - _MAX_LISTED_OPERATIONS
    return ", ".join(shown) + (f" and {omitted} more" if omitted > 0 else "")
