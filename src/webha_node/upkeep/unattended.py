"""Run Debian's unattended upgrade (apt-daily-upgrade.service) only during this node's turn.

The upgraded packages restart MariaDB and the cluster daemons immediately. The upgrade therefore starts only when no
deploy or other node holds the lock and the whole cluster is healthy. The virtual IP moves away before dpkg first runs
(``apt_hook``). The lock is released when the outdated services have restarted, and this node is healthy again.
If the turn does not come, the node skips that day's upgrade.
"""

import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from webha_node.system import behind, lock
from webha_node.upkeep import health, postponed_upgrades, rolling_update
from webha_node.upkeep.values import UpkeepError, Values

__all__ = ["Values", "main"]
APT_DAILY_COMMAND = ("/usr/lib/apt/apt.systemd.daily", "install")  # apt-daily-upgrade.service(8)
UNATTENDED_UPGRADE_PATH = Path("/usr/bin/unattended-upgrade")
DPKG_STATUS_PATH = Path("/var/lib/dpkg/status")
LOCK_OWNER, TURN_ENV_VAR = "unattended-upgrades", "WEBHA_TURN"
# The day's upgrade is skipped after this wait. Each other node may take an hour, and the timer spreads their starts
# over another hour.
TURN_TIMEOUT_SECONDS = 6 * 3600.0
RETRY_INTERVAL_SECONDS = 30.0
RECOVERY_TIMEOUT_SECONDS = 1800.0  # for this node to be healthy again after the upgrade


def main(values: Values) -> None:
    """Wait for this node's turn, and then run Debian's daily upgrade."""
    if not UNATTENDED_UPGRADE_PATH.exists():  # without unattended-upgrade, the command upgrades nothing
        subprocess.run(APT_DAILY_COMMAND, check=False)
        return
    reason = run_in_turn(
        values,
        lambda: subprocess.run(APT_DAILY_COMMAND, check=False, env=os.environ | {TURN_ENV_VAR: "1"}),
        TURN_TIMEOUT_SECONDS,
    )
    if reason:
        print(f"no upgrades today, after {TURN_TIMEOUT_SECONDS / 3600:.0f} hours: {reason}", flush=True)


def run_in_turn(
    values: Values, work: Callable[[], object], seconds: float, should_keep_waiting: Callable[[], bool] = lambda: True
) -> str:
    """Wait for this node's turn and run ``work``; return an empty string, or why the turn did not come.

    The wait ends after ``seconds``, or as soon as ``should_keep_waiting`` returns False.
    """
    deadline, last_reason = time.monotonic() + seconds, ""
    while reason := _try_run_in_turn(values, work):
        if reason != last_reason:
            print(f"waiting: {reason}", flush=True)
        if time.monotonic() > deadline or not should_keep_waiting():
            postponed_upgrades.record_postponement(reason)
            return reason
        last_reason = reason
        time.sleep(RETRY_INTERVAL_SECONDS)
    postponed_upgrades.record_postponement("")
    return ""


def _find_problems(values: Values) -> list[str]:
    """A node that has returned during a command lacks that command's lock, and knows of it only by its ban."""
    late_nodes = [name for name in values.nodes if behind.read_bans(name)]
    return [f"{name} has missed a command" for name in late_nodes] or health.find_cluster_problems(values)


def _try_run_in_turn(values: Values, work: Callable[[], object]) -> str:
    """Run ``work`` if the cluster is healthy and the lock is free; otherwise return the reason."""
    if problems := _find_problems(values):
        return "; ".join(problems)
    try:
        with lock.hold_cluster_turn(LOCK_OWNER, "Debian's security updates"):
            # Check again, because the previous holder of the lock may have changed something.
            if problems := _find_problems(values):
                return "; ".join(problems)
            print("this node's turn", flush=True)
            # An upgrade may trigger a shutdown. On SIGTERM, let the running work finish, as Debian's unit does, and
            # skip the health wait after it.
            received_signals: list[int] = []
            signal.signal(signal.SIGTERM, lambda number, _: received_signals.append(number))
            packages_changed_at = DPKG_STATUS_PATH.stat().st_mtime_ns
            work()
            try:
                if not received_signals and DPKG_STATUS_PATH.stat().st_mtime_ns != packages_changed_at:
                    rolling_update.restart_outdated_services(values)
                health.wait_until_no_problems(
                    lambda: [] if received_signals else health.find_cluster_problems(values),
                    RECOVERY_TIMEOUT_SECONDS,
                    "this node to be healthy again",
                )
            except UpkeepError as error:
                print(f"{error}: the other nodes wait with their upgrades", flush=True)
    except (lock.LockedError, OSError) as error:
        return str(error)
    return ""
