"""An apt hook that makes unattended-upgrade wait for this node's turn, and moves the virtual IP away first.

apt runs the hook before each dpkg call. An upgrade started by apt-daily-upgrade.service already has the turn (see
``unattended``), and says so in its environment. Because unattended-upgrade calls dpkg many times, a separate process
holds the turn until it has exited. If the turn does not come in time, dpkg is not run.
"""

import os
import sys
import time
from pathlib import Path

from webha_node.system import lock
from webha_node.upkeep import drain, unattended
from webha_node.upkeep.values import UpkeepError, Values

__all__ = ["Values", "main"]
UPGRADER_PROCESS_NAME = "unattended-upgr"  # the kernel truncates process names to 15 characters
NO_TURN_EXIT_STATUS = 75  # sysexits.h: EX_TEMPFAIL
TURN_TIMEOUT_SECONDS = 1800.0  # apt's own lock is held while waiting
PROC = Path("/proc")


def main(values: Values) -> None:
    """Wait for this node's turn if unattended-upgrade is the caller; otherwise return at once."""
    upgrader_pid = find_unattended_upgrade_ancestor(os.getppid())
    if upgrader_pid is None:
        return
    holder = lock.describe_current_holder() or ""
    if not (os.environ.get(unattended.TURN_ENV_VAR) or holder.startswith(unattended.LOCK_OWNER)):
        _wait_for_turn(values, upgrader_pid)
    try:
        drain.drain_virtual_ip(values)
    except UpkeepError as error:
        print(f"no upgrade now: {error}", file=sys.stderr)
        sys.exit(NO_TURN_EXIT_STATUS)


def _wait_for_turn(values: Values, upgrader_pid: int) -> None:
    read_fd, write_fd = os.pipe()
    if os.fork() == 0:
        os.close(read_fd)
        _hold_upgrade_turn(values, upgrader_pid, write_fd)
        os._exit(0)
    os.close(write_fd)
    with os.fdopen(read_fd) as pipe:
        reply = pipe.readline().strip()  # empty if the child exited without getting the turn
    if reply != "held":
        print(f"no upgrade now: {reply or 'this node did not get its turn'}", file=sys.stderr)
        sys.exit(NO_TURN_EXIT_STATUS)


def find_unattended_upgrade_ancestor(pid: int) -> int | None:
    """Return the PID of the unattended-upgrade among ``pid`` and its ancestors, or None.

    apt runs its hooks in a short-lived fork with the same name, so the outermost of adjacent matches is the real one.
    """
    upgrader_pid = None
    while pid > 1:
        status = (PROC / str(pid) / "status").read_text()
        fields = dict(line.split(":\t", 1) for line in status.splitlines() if ":\t" in line)
        if fields["Name"] == UPGRADER_PROCESS_NAME:
            upgrader_pid = pid
        elif upgrader_pid is not None:
            break
        pid = int(fields["PPid"])
    return upgrader_pid


def _hold_upgrade_turn(values: Values, upgrader_pid: int, reply_fd: int) -> None:
    """Acquire the upgrade turn, and hold it until the upgrade has exited and this node is healthy.

    The outcome is written to ``reply_fd``: ``held``, or the reason why the turn did not come.
    """
    os.setsid()
    devnull_fd = os.open(os.devnull, os.O_RDWR)  # apt waits for every process that has its output open
    for fd in range(3):
        os.dup2(devnull_fd, fd)

    def confirm_turn_and_wait_for_upgrader() -> None:
        os.write(reply_fd, b"held\n")
        os.close(reply_fd)
        while (PROC / str(upgrader_pid)).exists():
            time.sleep(1)

    reason = unattended.run_in_turn(
        values, confirm_turn_and_wait_for_upgrader, TURN_TIMEOUT_SECONDS, (PROC / str(upgrader_pid)).exists
    )
    if reason:
        os.write(reply_fd, f"{reason}\n".encode())
