"""Runs, locks and lines of the journal, as values for tests."""

import time
from base64 import b64encode

from webha.lock import state
from webha.lock.state import JournalEntry, NodeLockState
from webha_node.system.lock import LockHolder

SINCE = int(time.mktime((2025, 11, 27, 12, 31, 4, 0, 0, -1)))  # 12:31:04 in whatever time zone this machine has
NOW = SINCE + 190


def run(number=0, **changes):
    words = {"who": "ana@control", "folder": "/srv/ha", "task": "deploy.py", "version": "0.2.0", "pid": 4711}
    return LockHolder(**{"id": f"{number:032x}", **words, "since": SINCE} | changes)


def lock(one):
    return state.decode_lock(encoded(one.file_content))


def held(one, *journal):
    return NodeLockState(lock(one), journal)


def free(*journal):
    return NodeLockState(None, journal)


def entry(one, **changes):
    return JournalEntry(**{"run": one, "until": NOW, "result": "done"} | changes)


def encoded(raw):
    return b64encode(raw).decode()
