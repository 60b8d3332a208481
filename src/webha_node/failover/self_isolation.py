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

With SBD, the other nodes count a node that has left their majority as reset. It therefore freezes Corosync instead of
stopping it, and SBD resets the node.

Nothing is done in maintenance mode, when an administrator stops and starts nodes by hand.
"""

import re
import time
from concurrent.futures import ThreadPoolExecutor, wait
from dataclasses import dataclass
from pathlib import Path

from webha_node.system import maintenance, node_ids
from webha_node.system.commands import run, wait_until
from webha_node.system.corosync_log import LogFollower
from webha_node.system.reachability import find_unreachable_nodes

POLL_SECONDS, FAST_POLL_SECONDS = 0.5, 0.1
MIN_MINORITY_SECONDS = 1.0  # A shorter time without the majority is only a transient membership.
HEAD_START_SECONDS = 1.5  # Head start for the node that comes later in the inventory.
# Successive isolation times while a node stays unreachable. The last one repeats.
ISOLATION_TIMEOUTS_SECONDS = (
    30.0,
    60.0,
    120.0,
    300.0,
)
SBD_RESET_SECONDS = 60.0  # Twice the longest sbd_timeout.
# Tells the next process to start the daemons that this one stopped.
ISOLATION_MARKER_PATH = Path("/run/webha/stepped-aside")


@dataclass(frozen=True)
class Values:
    """Settings of the self-isolation daemon."""

    name: str
    nodes: dict[str, str]  # Node name to address.
    window: float  # Two memberships without a majority within this many seconds trigger the isolation.


class MembershipHistory:
    """The recent memberships in Corosync's log, each with its time and its nodes."""

    def __init__(self, values: Values) -> None:
        """Initialize the history from the last lines of Corosync's log."""
        self.values, self.names, self.log = values, list(values.nodes), LogFollower()
        self.recent: list[tuple[float, set[str]]] = []
        self.minority_since: float | None = None  # When this node lost the majority.
        logged_memberships = self._read_new_memberships()
        # The majority that this node is in, or was last in.
        self.majority = (
            logged_memberships[-1] if logged_memberships and not self.is_minority(logged_memberships[-1]) else set()
        )

    def _read_new_memberships(self) -> list[set[str]]:
        """Return the memberships that Corosync has logged since the previous read."""
        id_lists = re.findall(r"\[QUORUM\] Sync members\[\d+\]: ([\d ]+)", self.log.read_new_lines())
        names_by_id = node_ids.read_names_by_id(self.values.nodes) if id_lists else {}
        return [
            {names_by_id[int(node_id)] for node_id in id_list.split() if int(node_id) in names_by_id}
            for id_list in id_lists
        ]

    def update_from_log(self, now: float) -> None:
        """Add newly logged memberships to the history, and drop those older than the window."""
        for members in self._read_new_memberships():
            self.recent.append((now, members))
            if not self.is_minority(members):
                self.majority, self.minority_since = members, None
            elif self.majority and self.minority_since is None:
                self.minority_since = now
        self.recent = [entry for entry in self.recent if now - entry[0] <= self.values.window]

    def is_flapping(self) -> bool:
        """Return True if the last two memberships within the window both lacked a majority."""
        return [self.is_minority(members) for _, members in self.recent][-2:] == [True, True]

    def has_recently_lost_majority(self, now: float) -> bool:
        """Return True if this node lost the majority within the window, and not just for a moment."""
        return (
            self.minority_since is not None and MIN_MINORITY_SECONDS <= now - self.minority_since <= self.values.window
        )

    def is_minority(self, members: set[str]) -> bool:
        """Return True if ``members`` are at most half of all nodes."""
        return 2 * len(members) <= len(self.names)


def needs_isolation_for_broken_link(memberships: MembershipHistory) -> bool:
    """Return True if this node must isolate itself because it reaches only part of the last majority.

    The earlier node in the inventory first waits, to give the node at the other end of the link time to isolate itself.
    Flapping ends every wait, because each further membership prolongs the outage by Corosync's consensus timeout.
    """
    names, local_node = memberships.names, memberships.values.name
    former_peers = memberships.majority - {local_node}
    pool = ThreadPoolExecutor(1)
    probe = pool.submit(find_unreachable_nodes, memberships.values.nodes)
    pool.shutdown(wait=False)
    while wait([probe], FAST_POLL_SECONDS).not_done:
        if _has_begun_flapping(memberships):
            return True
    unreachable = former_peers & set(probe.result())
    if not 0 < len(unreachable) < len(former_peers):
        return False
    is_earlier = names.index(local_node) < max(map(names.index, unreachable))
    if wait_until(lambda: _has_begun_flapping(memberships), HEAD_START_SECONDS if is_earlier else 0, FAST_POLL_SECONDS):
        return True
    return memberships.has_recently_lost_majority(time.monotonic())


def _has_begun_flapping(memberships: MembershipHistory) -> bool:
    memberships.update_from_log(time.monotonic())
    return memberships.is_flapping()


def wait_for_sbd_reset() -> None:
    """If SBD runs, freeze Corosync and wait for the reset. SBD does not reset a node whose Pacemaker is stopped.

    Stopping Corosync would stop SBD too (PartOf= in sbd.service), which disarms the watchdog.
    """
    if run("systemctl", "is-active", "sbd.service", seconds=2).stdout.strip() == "active":
        print("freezing Corosync, so that SBD resets this node", flush=True)
        run("systemctl", "kill", "--kill-whom=main", "-s", "STOP", "corosync.service", seconds=2)
        time.sleep(SBD_RESET_SECONDS)


def stop_cluster_daemons() -> None:
    """Stop Pacemaker and Corosync, and kill them if they do not exit promptly.

    Pacemaker would otherwise wait for a Corosync that never settles. The guard has already released the virtual IP. If
    Apache is left running, Pacemaker finds it again when it starts.
    """
    units = ("pacemaker.service", "corosync.service")
    run("systemctl", "--no-block", "stop", *units, seconds=2)
    for unit in units:
        time.sleep(POLL_SECONDS)
        states = run("systemctl", "is-active", *units, seconds=2).stdout.split()
        if len(states) == len(units) and set(states) <= {"inactive", "failed"}:
            return
        # Kill only the main process. Without --kill-whom=main, the whole unit is killed, including Apache
        # (systemctl(1)). Pacemaker's other daemons exit with Corosync, or are found again at the next start (pacemakerd
        # logs "Tracking existing … process").
        run("systemctl", "kill", "--kill-whom=main", "-s", "KILL", unit, seconds=2)
    run("systemctl", "stop", *units, seconds=60)


def wait_and_rejoin(values: Values, isolation_count: int) -> None:
    """Wait until every node is reachable or the timeout expires, then start the cluster daemons."""
    started_at = time.monotonic()
    timeout = ISOLATION_TIMEOUTS_SECONDS[min(isolation_count, len(ISOLATION_TIMEOUTS_SECONDS) - 1)]
    wait_until(lambda: not find_unreachable_nodes(values.nodes), timeout, POLL_SECONDS)
    print(f"back after {time.monotonic() - started_at:.0f} s", flush=True)
    run("systemctl", "start", "corosync.service", "pacemaker.service", seconds=120)
    ISOLATION_MARKER_PATH.unlink(missing_ok=True)


def main(values: Values) -> None:
    memberships, isolation_count, stable_since = MembershipHistory(values), 0, time.monotonic()
    if ISOLATION_MARKER_PATH.exists():
        wait_and_rejoin(values, 0)
    while True:
        time.sleep(POLL_SECONDS)
        now = time.monotonic()
        memberships.update_from_log(now)
        if now - stable_since > ISOLATION_TIMEOUTS_SECONDS[-1]:
            isolation_count = 0
        if (
            memberships.is_flapping()
            or (memberships.has_recently_lost_majority(now) and needs_isolation_for_broken_link(memberships))
        ) and not maintenance.is_enabled():
            print("without a majority, but still disturbing the others: this node isolates itself", flush=True)
            ISOLATION_MARKER_PATH.parent.mkdir(parents=True, exist_ok=True)
            ISOLATION_MARKER_PATH.touch()
            if memberships.majority:  # A node that never joined runs nothing, and would be reset after every boot.
                wait_for_sbd_reset()
            stop_cluster_daemons()
            wait_and_rejoin(values, isolation_count)
            memberships = MembershipHistory(values)
            isolation_count += 1
            stable_since = time.monotonic()
