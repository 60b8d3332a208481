"""Builders for lock owners, locks and journal entries."""

import time
from base64 import b64encode

from webha.lock import state
from webha.lock.state import JournalEntry, NodeLockState
from webha_node.system.lock import LockHolder

SINCE = int(time.mktime((2025, 11, 27, 12, 31, 4, 0, 0, -1)))  # 12:31:04 in whatever time zone this machine has
NOW = SINCE + 190


def run(number=0, **changes):
    fields = {"who": "ana@control", "folder": "/srv/ha", "task": "deploy.py", "version": "0.2.0", "pid": 4711}
    return LockHolder(**{"id": f"{number:032x}", **fields, "since": SINCE} | changes)


def lock(holder):
    return state.decode_lock(encoded(holder.file_content))


def held(holder, *journal):
    return NodeLockState(lock(holder), journal)


def free(*journal):
    return NodeLockState(None, journal)


def entry(holder, **changes):
    return JournalEntry(**{"run": holder, "until": NOW, "result": "done"} | changes)


def encoded(raw):
    return b64encode(raw).decode()
