"""Types and parsers for a node's lock file and journal entries.

Both files may contain anything, so invalid content is parsed as None instead of raising an error.
"""

import json
from base64 import b64decode
from collections.abc import Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

from webha.ground.conversions import JsonSerializable
from webha_node.system.lock import (
    INVALID_LOCK_ERRORS,
    LockHolder,
    parse_holder_json,
    parse_lock_file,
    sanitize_for_display,
)

MAX_OPERATIONS_PER_ENTRY = 40


@dataclass(frozen=True)
class Lock(JsonSerializable):
    """An existing lock file."""

    digest: str  # SHA-256 of the content, so that a takeover replaces exactly the lock that was seen
    run: LockHolder | None  # None if the file is invalid; it still counts as held


@dataclass(frozen=True)
class JournalEntry(JsonSerializable):
    """One line of the journal, which records what a run did and when it ended (``until``)."""

    run: LockHolder
    until: int
    result: str  # done, failed, refused, interrupted (by the user) or displaced (its lock was taken over)
    changed: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # operation name to hosts
    # Operations that failed or were interrupted on these hosts, and so may have changed something.
    unfinished: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    took: tuple[Lock, ...] = ()  # the locks that this run replaced
    left: tuple[str, ...] = ()  # written by version 0.2.0: nodes where the run could not release its lock

    @property
    def raw(self) -> bytes:
        bounded = {"changed": _truncate_operations(self.changed), "unfinished": _truncate_operations(self.unfinished)}
        return f"{json.dumps({**self.to_json(), **bounded})}\n".encode()


@dataclass(frozen=True)
class NodeLockState(JsonSerializable):
    """The lock and the journal entries of one node."""

    lock: Lock | None  # None if the node is not locked
    journal: tuple[JournalEntry, ...] | None = ()  # the requested entries; None if the journal is unreadable


def decode_lock(encoded: str) -> Lock:
    """Parse a lock file from its base64 content; raise ValueError if the input is not base64."""
    raw = b64decode(encoded, validate=True)
    return Lock(sha256(raw).hexdigest(), parse_lock_file(raw))


def decode_journal(encoded: str) -> tuple[JournalEntry, ...]:
    """Parse base64 journal lines and skip invalid ones; raise ValueError if the input is not base64."""
    parsed = map(_parse_entry, b64decode(encoded, validate=True).splitlines())
    return tuple(entry for entry in parsed if entry is not None)


def _parse_entry(line: bytes) -> JournalEntry | None:
    try:
        record = json.loads(line)
        return JournalEntry(
            parse_holder_json(record["run"]),
            int(record["until"]),
            sanitize_for_display(record["result"]),
            _parse_operation_hosts(record["changed"]),
            _parse_operation_hosts(record["unfinished"]),
            tuple(
                Lock(sanitize_for_display(replaced["digest"]), replaced["run"] and parse_holder_json(replaced["run"]))
                for replaced in record["took"]
            ),
            tuple(map(sanitize_for_display, record["left"])),
        )
    except INVALID_LOCK_ERRORS:
        return None


def _parse_operation_hosts(operations: Any) -> dict[str, tuple[str, ...]]:
    return {sanitize_for_display(name): tuple(map(sanitize_for_display, hosts)) for name, hosts in operations.items()}


def _truncate_operations(operations: Mapping[str, tuple[str, ...]]) -> dict[str, tuple[str, ...]]:
    omitted = len(operations) - MAX_OPERATIONS_PER_ENTRY
    shown = {sanitize_for_display(name): hosts for name, hosts in list(operations.items())[:MAX_OPERATIONS_PER_ENTRY]}
    return shown | ({f"and {omitted} more": ()} if omitted > 0 else {})
