"""Suppression of alerts while an administrator works on the cluster or this node has just booted."""

import time
from typing import NamedTuple

from webha_node.backup.coordinator import get_uptime_seconds
from webha_node.failover import eviction
from webha_node.system import lock, maintenance
from webha_node.system.hints import format_task_files

MAX_RUN_SILENCE_SECONDS = 3600.0  # a killed pyinfra run leaves its lock behind, which must not silence alerts forever
MAX_MAINTENANCE_SILENCE_SECONDS = 4 * 3600.0  # maintenance mode may have been left on by mistake
BOOT_GRACE_SECONDS = 120.0  # time for services to start after a boot


class RunningCommand(NamedTuple):
    """An administrator's command that holds the cluster's lock."""

    name: str
    since: float  # Unix time, by this node's clock


def find_running_command() -> RunningCommand | None:
    """Return the command that a control machine is running. The nodes' own jobs and an old lock do not count."""
    try:
        holder, since = lock.read_holder(), lock.LOCK_PATH.lstat().st_mtime
    except OSError:
        return None
    if holder is None or holder.flock or not _is_recent(since):
        return None
    return RunningCommand(format_task_files(holder.task), since)


def _is_recent(lock_time: float) -> bool:
    return 0 <= time.time() - lock_time < MAX_RUN_SILENCE_SECONDS


def get_silence_reason(maintenance_seconds: float = 0.0) -> str:
    """Return the reason why alerts are suppressed now, or "" if they are not.

    ``maintenance_seconds`` is how long maintenance mode has been on.
    """
    if maintenance_seconds < MAX_MAINTENANCE_SILENCE_SECONDS and maintenance.is_enabled():
        return "maintenance mode"
    if get_uptime_seconds() < BOOT_GRACE_SECONDS:
        return "this node has just started"
    try:
        locked_at = lock.LOCK_PATH.lstat().st_mtime
        has_fault = eviction.read_evicted_node().fault and eviction.MARKER_PATH.stat().st_mtime > locked_at
        return "a run" if lock.describe_current_holder() and _is_recent(locked_at) and not has_fault else ""
    except OSError:  # the lock was removed meanwhile or is unreadable
        return ""
