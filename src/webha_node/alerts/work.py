"""Suppression of alerts while an administrator works on the cluster or this node has just booted."""

import time

from webha_node import lock, maintenance
from webha_node.backup.watch import up

LONGEST = 3600.0  # a killed pyinfra run leaves its lock behind, which must not silence alerts forever
FORGOTTEN = 4 * 3600.0  # maintenance mode may have been left on by mistake
BEGUN = 120.0  # time for services to start after a boot


def reason(maintenance_seconds: float = 0.0) -> str:
    """Return the reason why alerts are suppressed now, or "" if they are not.

    ``maintenance_seconds`` is how long maintenance mode has been on.
    """
    if maintenance_seconds < FORGOTTEN and maintenance.on():
        return "maintenance mode"
    if up() < BEGUN:
        return "this node has just started"
    try:
        return "a run" if lock.holder() and 0 <= time.time() - lock.LOCK.lstat().st_mtime < LONGEST else ""
    except OSError:  # the lock was removed meanwhile or is unreadable
        return ""
