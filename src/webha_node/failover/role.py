"""Adapt the node when it becomes active or passive.

A node applies the other nodes' commits with a delay. Until it is active and has caught up, the sites' statements
therefore wait for all earlier commits (wsrep_sync_wait). That costs a round trip each, so it ends as soon as it can.
MariaDB starts with it, and does not run init_connect for root, so no monitor waits.

A returning node accepts logins while it still has the old passwords. Galera rejects DO until the node is synced, and a
failed init_connect ends the session.
"""

import math
import threading
import time
from typing import NoReturn

from webha_node.system import sql
from webha_node.system.commands import run
from webha_node.system.vip import is_vip_local
from webha_node.web import fpm

PASSIVE_STATEMENT = "DO 0; SET SESSION wsrep_sync_wait = 7"  # 7 is for reads, updates, deletions and insertions
JOB_UNITS = ("webha-cron*.service", "webha-mail*.service")
SETTLE_SECONDS = 10.0  # for the requests that the previous active node still finishes
_POLL_SECONDS, _REPEAT_SECONDS, _QUERY_TIMEOUT_SECONDS = 0.25, 10.0, 35.0
_STOP_TIMEOUT_SECONDS = 3600.0  # the disk may hang
_SET_PASSIVE = f"SET GLOBAL init_connect = '{PASSIVE_STATEMENT}'"
# The client stops at the first error, such as a wait that has timed out.
_SET_ACTIVE = (
    "SET SESSION wsrep_sync_wait = 1; SELECT COUNT(*) FROM information_schema.engines; "
    "SET SESSION wsrep_sync_wait = 0; SET GLOBAL init_connect = ''"
)


def stop_jobs() -> None:
    """Stop the sites' jobs, and forget their failures: a job also fails when its node is cut off."""
    run("systemctl", "stop", *JOB_UNITS, seconds=_STOP_TIMEOUT_SECONDS)
    run("systemctl", "reset-failed", *JOB_UNITS, seconds=_STOP_TIMEOUT_SECONDS)


class RoleFollower:
    """Applies the node's role when it changes, and now and then again, because MariaDB may have restarted."""

    def __init__(self) -> None:
        self._connection = sql.PersistentConnection(lifetime=math.inf)
        self._active_since = math.inf
        self._statement, self._applied_at = "", -math.inf

    def follow(self, is_active: bool, now: float) -> None:
        was_active = self._active_since != math.inf
        self._active_since = min(self._active_since, now) if is_active else math.inf
        if was_active and not is_active:  # the next node runs the same jobs
            threading.Thread(target=stop_jobs, daemon=True).start()
        if is_active and not was_active:  # APCu has missed the other node's writes
            for path in fpm.list_health_sockets():
                threading.Thread(target=fpm.clear_apcu, args=(path,), daemon=True).start()
        statement = _SET_ACTIVE if now - self._active_since >= SETTLE_SECONDS else _SET_PASSIVE
        if statement != self._statement or now - self._applied_at >= _REPEAT_SECONDS:
            self._connection.query(statement, _QUERY_TIMEOUT_SECONDS)
            self._statement, self._applied_at = statement, now


def follow_forever(vip: str) -> NoReturn:
    follower = RoleFollower()
    while True:
        follower.follow(is_vip_local(vip), time.monotonic())
        time.sleep(_POLL_SECONDS)
