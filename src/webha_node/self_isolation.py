"""Daemon that takes this node out of the cluster when it can reach only some of the other nodes.

If only the link between two nodes is broken, Corosync never settles. Each time two nodes have formed a membership, the
third node's messages reach one of them and break it up again, every three seconds. The third node recognizes the
situation by one of two signs:

- It has just lost the majority, although it can reach some, but not all, of the nodes that were in it.
- It forms one membership after another without a majority.

It then stops its cluster daemons, and starts them when it can reach every node again. Because an unreachable node may
be dead, it also starts them after a timeout, which grows with each attempt.

Of the two nodes at the ends of a broken link, the later one in the inventory isolates itself first. A node that reaches
no other node, or that was not in the majority before (after a boot), forms a single membership of its own and disturbs
nobody, so it does nothing. Nodes that were lost earlier do not count, and neither does a majority that was lost long
ago: the last remaining node of three must be available when the first of the others boots.

Nothing is done in maintenance mode, when an administrator stops and starts nodes by hand.
"""

import re
import time
from dataclasses import dataclass
from pathlib import Path

from webha_node import maintenance, numbering
from webha_node.commands import run, wait_until
from webha_node.corosync_log import Log
from webha_node.reach import out_of_reach

STEP = 0.5
HOLD = 1.0  # A shorter time without the majority is only a transient membership.
FIRST = 1.5  # Head start for the node that comes later in the inventory.
AGAIN = (30.0, 60.0, 120.0, 300.0)  # Successive isolation times while a node stays unreachable. The last one repeats.
NOTE = Path("/run/webha/stepped-aside")  # Tells the next process to start the daemons that this one stopped.


@dataclass(frozen=True)
class Values:
    """Settings of the self-isolation daemon."""

    name: str
    nodes: dict[str, str]  # Node name to address.
    window: float  # Two memberships without a majority within this many seconds trigger the isolation.


class Memberships:
    """The recent memberships in Corosync's log, each with its time and its nodes."""

    def __init__(self, values: Values) -> None:
        """Initialize the history from the last lines of Corosync's log."""
        self.values, self.names, self.log = values, list(values.nodes), Log()
        self.seen: list[tuple[float, set[str]]] = []
        self.lonely_since: float | None = None  # When this node lost the majority.
        logged_memberships = self._new_memberships()
        # The majority that this node is in, or was last in.
        self.majority = logged_memberships[-1] if logged_memberships and not self.small(logged_memberships[-1]) else set()

    def _new_memberships(self) -> list[set[str]]:
        """Return the memberships that Corosync has logged since the previous read."""
        id_lists = re.findall(r"\[QUORUM\] Sync members\[\d+\]: ([\d ]+)", self.log.new_lines())
        names_by_id = numbering.numbers(self.values.nodes) if id_lists else {}
        return [{names_by_id[int(node_id)] for node_id in id_list.split() if int(node_id) in names_by_id} for id_list in id_lists]

    def read(self, now: float) -> None:
        """Add newly logged memberships to the history, and drop those older than the window."""
        for members in self._new_memberships():
            self.seen.append((now, members))
            if not self.small(members):
                self.majority, self.lonely_since = members, None
            elif self.majority and self.lonely_since is None:
                self.lonely_since = now
        self.seen = [entry for entry in self.seen if now - entry[0] <= self.values.window]

    def unsettled(self) -> bool:
        """Return True if the last two memberships within the window both lacked a majority."""
        return [self.small(members) for _, members in self.seen][-2:] == [True, True]

    def left(self, now: float) -> bool:
        """Return True if this node lost the majority within the window, and not just for a moment."""
        return self.lonely_since is not None and HOLD <= now - self.lonely_since <= self.values.window

    def small(self, members: set[str]) -> bool:
        """Return True if ``members`` are at most half of all nodes."""
        return 2 * len(members) <= len(self.names)


def link_broken(memberships: Memberships) -> bool:
    """Return True if this node must isolate itself because it reaches only part of the last majority.

    The earlier node in the inventory first waits, to give the node at the other end of the link time to isolate itself.
    """
    names, local_node = memberships.names, memberships.values.name
    former_peers = memberships.majority - {local_node}
    unreachable = former_peers & set(out_of_reach(memberships.values.nodes))
    if not 0 < len(unreachable) < len(former_peers):
        return False
    if names.index(local_node) < max(map(names.index, unreachable)):
        time.sleep(FIRST)
    now = time.monotonic()
    memberships.read(now)
    return memberships.left(now)


def step_aside() -> None:
    """Stop Pacemaker and Corosync, and kill them if they do not exit promptly.

    Pacemaker would otherwise wait for a Corosync that never settles. The guard has already released the virtual IP. If
    Apache is left running, Pacemaker finds it again when it starts.
    """
    units = ("pacemaker.service", "corosync.service")
    run("systemctl", "--no-block", "stop", *units, seconds=2)
    for unit in units:
        time.sleep(STEP)
        states = run("systemctl", "is-active", *units, seconds=2).stdout.split()
        if len(states) == len(units) and set(states) <= {"inactive", "failed"}:
            return
        # Kill only the main process. Without --kill-whom=main, the whole unit is killed, including Apache
        # (systemctl(1)). Pacemaker's other daemons exit with Corosync, or are found again at the next start (pacemakerd
        # logs "Tracking existing … process").
        run("systemctl", "kill", "--kill-whom=main", "-s", "KILL", unit, seconds=2)
    run("systemctl", "stop", *units, seconds=60)


def stay_aside(values: Values, isolation_count: int) -> None:
    """Wait until every node is reachable or the timeout expires, then start the cluster daemons."""
    started_at, timeout = time.monotonic(), AGAIN[min(isolation_count, len(AGAIN) - 1)]
    wait_until(lambda: not out_of_reach(values.nodes), timeout, STEP)
    print(f"back after {time.monotonic() - started_at:.0f} s", flush=True)
    run("systemctl", "start", "corosync.service", "pacemaker.service", seconds=120)
    NOTE.unlink(missing_ok=True)


def main(values: Values) -> None:
    memberships, isolation_count, stable_since = Memberships(values), 0, time.monotonic()
    if NOTE.exists():
        stay_aside(values, 0)
    while True:
        time.sleep(STEP)
        now = time.monotonic()
        memberships.read(now)
        if now - stable_since > AGAIN[-1]:
            isolation_count = 0
        if (memberships.unsettled() or (memberships.left(now) and link_broken(memberships))) and not maintenance.on():
            print("without a majority, but still disturbing the others: this node isolates itself", flush=True)
            NOTE.parent.mkdir(parents=True, exist_ok=True)
            NOTE.touch()
            step_aside()
            stay_aside(values, isolation_count)
            memberships, isolation_count, stable_since = Memberships(values), isolation_count + 1, time.monotonic()
