"""Types and parsers for a node's lock file and journal entries.

Both files may contain anything, so invalid content is parsed as None instead of raising an error.
"""

import json
from base64 import b64decode
from collections.abc import Mapping
from dataclasses import dataclass, field
from hashlib import sha256
from typing import Any

from webha.ground.forms import AsJson
from webha_node.lock import INVALID, Run, of_json, printable, read

MOST_NAMES = 40


@dataclass(frozen=True)
class Lock(AsJson):
    """An existing lock file."""

    digest: str  # SHA-256 of the content, so that a takeover replaces exactly the lock that was seen
    run: Run | None  # None if the file is invalid; it still counts as held


@dataclass(frozen=True)
class Entry(AsJson):
    """One line of the journal, which records what a run did and when it ended (``until``)."""

    run: Run
    until: int
    result: str  # done, failed, refused, interrupted (by the user) or displaced (its lock was taken over)
    changed: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # operation name to hosts
    # Operations that failed or were interrupted on these hosts, and so may have changed something.
    unfinished: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    took: tuple[Lock, ...] = ()  # the locks that this run replaced
    left: tuple[str, ...] = ()  # written by version 0.2.0: nodes where the run could not release its lock

    @property
    def raw(self) -> bytes:
        bounded = {"changed": _bounded(self.changed), "unfinished": _bounded(self.unfinished)}
        return f"{json.dumps({**self.to_json(), **bounded})}\n".encode()


@dataclass(frozen=True)
class Notes(AsJson):
    """The lock and the journal entries of one node."""

    lock: Lock | None  # None if the node is not locked
    journal: tuple[Entry, ...] | None = ()  # the requested entries; None if the journal is unreadable


def lock(encoded: str) -> Lock:
    """Parse a lock file from its base64 content; raise ValueError if the input is not base64."""
    raw = b64decode(encoded, validate=True)
    return Lock(sha256(raw).hexdigest(), read(raw))


def entries(encoded: str) -> tuple[Entry, ...]:
    """Parse base64 journal lines and skip invalid ones; raise ValueError if the input is not base64."""
    parsed = map(_entry, b64decode(encoded, validate=True).splitlines())
    return tuple(entry for entry in parsed if entry is not None)


def _entry(line: bytes) -> Entry | None:
    try:
        record = json.loads(line)
        return Entry(
            of_json(record["run"]),
            int(record["until"]),
            printable(record["result"]),
            _hosts(record["changed"]),
            _hosts(record["unfinished"]),
            tuple(Lock(printable(replaced["digest"]), replaced["run"] and of_json(replaced["run"])) for replaced in record["took"]),
            tuple(map(printable, record["left"])),
        )
    except INVALID:
        return None


def _hosts(operations: Any) -> dict[str, tuple[str, ...]]:
    return {printable(name): tuple(map(printable, hosts)) for name, hosts in operations.items()}


def _bounded(operations: Mapping[str, tuple[str, ...]]) -> dict[str, tuple[str, ...]]:
    omitted = len(operations) - MOST_NAMES
    shown = {printable(name): hosts for name, hosts in list(operations.items())[:MOST_NAMES]}
    return shown | ({f"and {omitted} more": ()} if omitted > 0 else {})
