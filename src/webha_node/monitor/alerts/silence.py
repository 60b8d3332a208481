"""Suppression of alerts while an administrator works on the cluster or this node has just booted."""

import time

from webha_node.backup.coordinator import get_uptime_seconds
from webha_node.system import lock, maintenance

MAX_RUN_SILENCE_SECONDS = 3600.0  # a killed pyinfra run leaves its lock behind, which must not silence alerts forever
MAX_MAINTENANCE_SILENCE_SECONDS = 4 * 3600.0  # maintenance mode may have been left on by mistake
BOOT_GRACE_SECONDS = 120.0  # time for services to start after a boot


def get_silence_reason(maintenance_seconds: float = 0.0) -> str:
    """Return the reason why alerts are suppressed now, or "" if they are not.

    ``maintenance_seconds`` is how long maintenance mode has been on.
    """
    if maintenance_seconds < MAX_MAINTENANCE_SILENCE_SECONDS and maintenance.is_enabled():
        return "maintenance mode"
    if get_uptime_seconds() < BOOT_GRACE_SECONDS:
        return "this node has just started"
    try:
        return (
            "a run"
            if lock.describe_current_holder()
            and 0 <= time.time() - lock.LOCK_PATH.lstat().st_mtime < MAX_RUN_SILENCE_SECONDS
            else ""
        )
    except OSError:  # the lock was removed meanwhile or is unreadable
        return ""
