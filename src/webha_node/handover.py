"""Shutdown hook that waits for the virtual IP to move away and then stops the Gluster bricks.

It runs when webha-handover.service stops, which at shutdown is before MariaDB, Gluster and the network stop. Pacemaker
is being stopped at the same time, and gets at most a minute to hand over the virtual IP. A brick that exits while the
network is still up notifies its clients, whereas one that is cut off with the network would make every client wait.
"""

import time
from dataclasses import dataclass

from webha_node import maintenance
from webha_node.address import held
from webha_node.commands import run, wait_until

LONGEST = 60.0  # Time allowed for the virtual IP to move.
PATIENCE = 20.0  # Commands are slow while the whole machine is shutting down.
NONE = 1  # pgrep(1): no process matched
BRICK = "glusterfsd"
LOOKS, PAUSE = 10, 0.3  # How long a brick gets to exit before it is killed.


@dataclass(frozen=True)
class Values:
    """Settings of the shutdown hook: the virtual IP."""

    vip: str


def main(values: Values) -> None:
    """Wait for the virtual IP to move away, then stop the bricks if the machine is shutting down."""
    timeout = 0 if maintenance.on() else LONGEST  # Nothing moves in maintenance mode.
    wait_until(lambda: not held(values.vip), timeout, 0.1)
    if run("systemctl", "is-system-running", seconds=PATIENCE).stdout.strip() != "stopping":
        return  # Only this unit was stopped.
    if run("pkill", "-TERM", "-x", BRICK, seconds=PATIENCE).returncode == NONE:
        return
    for _ in range(LOOKS):
        if run("pgrep", "-x", BRICK, seconds=PATIENCE).returncode == NONE:
            return
        time.sleep(PAUSE)
    run("pkill", "-KILL", "-x", BRICK, seconds=PATIENCE)
