"""Run by apt before each dpkg: an unattended-upgrade that a person or cron started waits for this node's turn, too.

That of apt-daily-upgrade.service has it already (``unattended``), and says so in its environment. The turn is held by a process of its own
until the unattended-upgrade has ended, for that calls dpkg many times. Where there is none in time, dpkg is not run.
"""

import os
import sys
import time
from pathlib import Path

from webha_node import lock
from webha_node.upkeep import unattended
from webha_node.upkeep.values import Values

__all__ = ["Values", "main"]
CALLER = "unattended-upgr"  # its name as the kernel has it: 15 characters
REFUSED = 75  # sysexits.h: EX_TEMPFAIL
LONGEST = 1800.0  # seconds: apt's own lock is held meanwhile
PROC = Path("/proc")


def main(values: Values) -> None:
    """Return once the turn is this node's; at once for whoever else calls dpkg."""
    caller = ancestor(os.getppid())
    if caller is None or os.environ.get(unattended.TURN) or (lock.holder() or "").startswith(unattended.WHO):
        return
    reading, writing = os.pipe()
    if os.fork() == 0:
        os.close(reading)
        _hold(values, caller, writing)
        os._exit(0)
    os.close(writing)
    with os.fdopen(reading) as answer:
        said = answer.readline().strip()  # empty where the other process ended without its turn
    if said != "held":
        print(f"no upgrade now: {said or 'this node did not get its turn'}", file=sys.stderr)
        sys.exit(REFUSED)


def ancestor(pid: int) -> int | None:
    """Return the unattended-upgrade above ``pid``, or None.

    apt runs its hooks in a short-lived fork with the same name, so the outermost of adjacent matches is the real one.
    """
    caller = None
    while pid > 1:
        status = (PROC / str(pid) / "status").read_text()
        found = dict(line.split(":\t", 1) for line in status.splitlines() if ":\t" in line)
        if found["Name"] == CALLER:
            caller = pid
        elif caller is not None:
            break
        pid = int(found["PPid"])
    return caller


def _hold(values: Values, caller: int, answer: int) -> None:
    """Take the turn, say so, and keep it until ``caller`` has ended and this node is well again."""
    os.setsid()
    nothing = os.open(os.devnull, os.O_RDWR)  # apt waits for whoever has its output open
    for number in range(3):
        os.dup2(nothing, number)

    def work() -> None:
        os.write(answer, b"held\n")
        os.close(answer)
        while (PROC / str(caller)).exists():
            time.sleep(1)

    reason = unattended.in_turn(values, work, LONGEST, (PROC / str(caller)).exists)
    if reason:
        os.write(answer, f"{reason}\n".encode())
