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
    nodes_by_lock: dict[Lock, list[str]] = {}
    for name, lock in locks.items():
        nodes_by_lock.setdefault(lock, []).append(name)
    return tuple(LockCopies(lock, tuple(names)) for lock, names in nodes_by_lock.items())


def summarize_lock_status(nodes: LockStatesByNode) -> ClusterLockStatus:
    """Combine the lock states of all nodes into one cluster-wide status."""
    locks = {name: lock_state.lock for name, lock_state in nodes.items() if lock_state and lock_state.lock}
    unknown = [name for name, lock_state in nodes.items() if lock_state is None]
    return ClusterLockStatus(group_lock_copies(locks), tuple(unknown))


def find_lock_conflicts(nodes: LockStatesByNode, takeover: bool, now: float) -> list[str]:
    """Return the reasons why the lock cannot be acquired.

    A node that did not answer does not count as free, and cannot be taken over.
    """
    status = summarize_lock_status(nodes)
    free = {name for name, lock_state in nodes.items() if lock_state is not None and lock_state.lock is None}
    unreadable_message = (
        f"cannot read {LOCK_FILE}, so another run may hold the cluster's lock: log in there as this run does, "
        "and look at that file. The cause can also be an expired password, or a sudo that asks for one"
    )
    conflicts = [f"{name}: {unreadable_message}" for name in status.unknown]
    if not takeover:
        conflicts += [copies.describe_conflict(now) for copies in status.held if not _has_ended(copies.lock.run, free)]
    return conflicts


def _has_ended(run: LockHolder | None, free: set[str]) -> bool:
    if run is None:
        return False
    if not run.nodes:
        return bool(free)
    return not free.isdisjoint(run.nodes)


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
    journals = [lock_state.journal for lock_state in nodes.values() if lock_state and lock_state.journal]
    entries_by_run = {entry.run.id: entry for journal in journals for entry in journal}
    entries = sorted(entries_by_run.values(), key=lambda entry: (entry.until, entry.run.id))
    return tuple(entries[-count:])


def format_journal_entry(entry: JournalEntry) -> str:
    """Format a journal entry as one line for the user."""
    start_time = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(entry.run.since))
    command = format_task_files(entry.run.task)
    parts = [f"{start_time}  {entry.run.who} from {entry.run.folder}: {command}, {entry.result}"]
    if entry.changed:
        parts.append(f"changed {_format_operations(entry.changed)}")
    if entry.unfinished:
        parts.append(f"not finished {_format_operations(entry.unfinished)}")
    for replaced_lock in entry.took:
        owner = replaced_lock.run or "nobody known"
        parts.append(f"replaced the lock of {owner}")
    return "; ".join(parts)


_MAX_LISTED_OPERATIONS = 3  # in each part of a formatted journal entry


def _format_operations(operations: Mapping[str, Iterable[str]]) -> str:
    shown = [f"“{name}” ({', '.join(hosts)})" for name, hosts in list(operations.items())[:_MAX_LISTED_OPERATIONS]]
    omitted = len(operations) - _MAX_LISTED_OPERATIONS
    text = ", ".join(shown)
    if omitted > 0:
        text += f" and {omitted} more"
    return text
