"""Shutdown hook that waits for the virtual IP to move away and then stops the Gluster bricks.

It runs when webha-handover.service stops, which at shutdown is before MariaDB, Gluster and the network stop. Pacemaker
is being stopped at the same time, and gets at most a minute to hand over the virtual IP. A brick that exits while the
network is still up notifies its clients, whereas one that is cut off with the network would make every client wait.

Behind a load balancer, the unit stops before Pacemaker. The hook then moves the address itself, and Apache keeps
serving until the balancer has noticed.
"""

import time

from webha_node.failover import departure
from webha_node.failover.departure import Values
from webha_node.system import maintenance
from webha_node.system.commands import run, wait_until
from webha_node.system.vip import MARKER_ADDRESS, is_vip_local

HANDOVER_TIMEOUT_SECONDS = 60.0  # Time allowed for the virtual IP to move.
COMMAND_TIMEOUT_SECONDS = 20.0  # Commands are slow while the whole machine is shutting down.
EXIT_NO_MATCH = 1  # pgrep(1): no process matched
BRICK_PROCESS_NAME = "glusterfsd"
BRICK_EXIT_CHECKS, BRICK_EXIT_POLL_SECONDS = 10, 0.3  # How long a brick gets to exit before it is killed.


def main(values: Values) -> None:
    """Wait for the virtual IP to move away, then stop the bricks if the machine is shutting down."""
    is_balanced = values.vip == MARKER_ADDRESS
    timeout = 0 if is_balanced or maintenance.is_enabled() else HANDOVER_TIMEOUT_SECONDS  # Nothing would move.
    wait_until(lambda: not is_vip_local(values.vip), timeout, 0.1)
    if run("systemctl", "is-system-running", seconds=COMMAND_TIMEOUT_SECONDS).stdout.strip() != "stopping":
        return  # Only this unit was stopped.
    if is_balanced:
        departure.main(values, HANDOVER_TIMEOUT_SECONDS)
    if run("pkill", "-TERM", "-x", BRICK_PROCESS_NAME, seconds=COMMAND_TIMEOUT_SECONDS).returncode == EXIT_NO_MATCH:
        return
    for _ in range(BRICK_EXIT_CHECKS):
        if run("pgrep", "-U0", "-x", BRICK_PROCESS_NAME, seconds=COMMAND_TIMEOUT_SECONDS).returncode == EXIT_NO_MATCH:
            return
        time.sleep(BRICK_EXIT_POLL_SECONDS)
    run("pkill", "-KILL", "-x", BRICK_PROCESS_NAME, seconds=COMMAND_TIMEOUT_SECONDS)
