"""Daemon that releases the virtual IP when this node may have lost the right to hold it.

It also destroys connections to lost nodes, reports an address that someone else has removed, and evicts a faulty
node (``webha_node.failover.evictor``).

Pacemaker releases the virtual IP when it learns that quorum is lost. It learns nothing while Corosync hangs, however,
and a machine that was frozen (a paused guest, or a node starved of CPU) wakes up with an address that another node may
hold by now. The guard covers both cases, but it is not fencing: a kernel that still answers while all its processes are
frozen keeps the address until they resume.

Stopping the cluster daemons in maintenance mode does not count as such a loss (``webha_node.failover.detach``).
"""

import os
import threading
import time
import traceback
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial

from webha_node.failover import address_watch, reaper
from webha_node.failover.detach import COROSYNC_RESULT_PATH, DetachTracker
from webha_node.failover.evictor import Evictor
from webha_node.failover.own_report import OwnReporter
from webha_node.system import maintenance
from webha_node.system.commands import run, start_detached
from webha_node.system.corosync_log import DepartureTracker
from webha_node.system.vip import VIP6_RESOURCE, VIP_RESOURCE, is_vip_local, prepare_handover_command
from webha_node.system.votequorum import Votequorum

POLL_SECONDS = 0.1
MAX_POLL_SECONDS = 0.5
IP_COMMAND_TIMEOUT_SECONDS = 30.0  # ip can be slow on a node that wakes up starved of CPU.
MAX_DETACH_CHECK_SECONDS = 10.0  # If a detach check takes longer, this node was frozen during it.


@dataclass(frozen=True)
class Values:
    """Settings of the guard: this node, the cluster and the timeouts."""

    name: str
    nodes: dict[str, str]  # Node name to address.
    vip: str
    patience: float  # Seconds to tolerate without an answer from a quorate Corosync.
    detection: float  # Seconds after which the other nodes have formed a membership without this one.
    confirm: float  # Seconds for which a node must stay lost before connections to it are destroyed.
    vip6: str | None = None
    active_port: int = 0  # Port of the health URL; 0 if the nodes reach the virtual IP.
    evicts: int = 0  # 1 if a faulty node is evicted automatically.
    volume: str = ""
    brick: str = ""

    @property
    def idle_poll_seconds(self) -> float:
        """The interval between checks while all nodes are members and Corosync's log is quiet."""
        return min(max((self.detection - 3) / 4, POLL_SECONDS), MAX_POLL_SECONDS)  # Short timers leave no margin.


class QuorumMonitor:
    """A monitor of Corosync's quorum and membership, run in its own thread because queries can hang.

    ``last_quorate_at`` is when Corosync last reported quorum. ``quorum_lost`` is True if Corosync reported quorum
    earlier and no longer does. A Corosync that has just started has no quorum yet, but has not lost it.
    """

    def __init__(self, values: Values) -> None:
        self.values = values
        self.last_quorate_at, self.quorum_lost = time.monotonic(), False
        self.loss_event = threading.Event()
        self.lost_node_tracker = reaper.LostNodeTracker((), values.confirm)
        self.departures = DepartureTracker(values.nodes)

    def poll_forever(self) -> None:
        corosync, had_quorum, alert_until = Votequorum(self.values.nodes), None, 0.0
        while True:
            now, membership = time.monotonic(), corosync.query_membership()
            if membership is None:
                self.quorum_lost, had_quorum = False, None
                time.sleep(POLL_SECONDS)
                continue
            if had_quorum is None:  # This is a new Corosync process.
                self.lost_node_tracker = reaper.LostNodeTracker(self.values.nodes, self.values.confirm)
                had_quorum = False
            # Corosync numbers the nodes according to its own configuration. If it has another name for this node's ID,
            # that configuration is outdated.
            if membership.own == self.values.name:
                # Corosync logs a late token long before it declares a node dead, so the polling speeds up in time.
                if self.departures.update_from_log():
                    alert_until = now + 2 * self.values.detection
                    self.departures.log.empty_if_large()
                self._start_connection_cleanup(
                    self.lost_node_tracker.detect_lost_nodes(
                        membership.states, membership.quorate, now, self.departures.names
                    )
                )
            # The quorum is evaluated after the other nodes' states, by which a loss of quorum is judged.
            if membership.quorate:
                if not had_quorum:
                    COROSYNC_RESULT_PATH.unlink(missing_ok=True)
                self.last_quorate_at, had_quorum = now, True
            self.quorum_lost = had_quorum and not membership.quorate
            if self.quorum_lost:
                self.loss_event.set()
            is_idle = membership.quorate and len(membership.members) == len(self.values.nodes) and now > alert_until
            time.sleep(self.values.idle_poll_seconds if is_idle else POLL_SECONDS / 2)

    def get_quorate_members(self) -> set[str] | None:
        """Return the members, or None if this node is not known to be in a majority."""
        is_quorate = time.monotonic() - self.last_quorate_at < self.values.patience
        return set(self.lost_node_tracker.members) if is_quorate else None

    def get_missing_and_departed_nodes(self) -> tuple[set[str], set[str]]:
        """Return two sets: the other nodes that are not members, and the nodes that left cleanly."""
        others = set(self.values.nodes) - {self.values.name}
        return others - self.lost_node_tracker.members, self.departures.names

    def _start_connection_cleanup(self, names: Iterable[str]) -> None:
        for name in names:
            threading.Thread(
                target=reaper.destroy_connections, args=(name, self.values.nodes[name]), daemon=True
            ).start()


def release_vip(vip: str, reason: str) -> None:
    """Remove a virtual IP from every interface that has it, whatever its prefix length."""
    removed = False
    listing = run("ip", "-6" if ":" in vip else "-4", "-o", "address", "show", seconds=IP_COMMAND_TIMEOUT_SECONDS)
    if listing.returncode != 0:
        print(f"cannot release {vip} yet: ip says {listing.stderr.strip() or listing.returncode}", flush=True)
    for line in listing.stdout.splitlines():
        columns = line.split()
        # The columns are: index, interface, "inet", address with prefix length.
        for cidr in (column for column in columns[3:4] if column.startswith(f"{vip}/")):
            result = run("ip", "address", "del", cidr, "dev", columns[1], seconds=IP_COMMAND_TIMEOUT_SECONDS)
            if result.returncode == 0:
                removed = True
                print(f"released {vip}: {reason}", flush=True)
            else:
                print(f"cannot release {vip} yet: ip says {result.stderr.strip() or result.returncode}", flush=True)
    if not removed:
        return
    # Publish a readiness score of 0, so that the virtual IP stays where the other nodes have moved it. Do not wait for
    # the command, because Pacemaker may hang together with Corosync.
    start_detached(*prepare_handover_command())


def find_release_reason(gap: float, silence: float, quorum_lost: bool, values: Values) -> str | None:
    """Return why the virtual IP must be released, or None if it may stay.

    ``gap`` is the number of seconds since this program last ran, and ``silence`` the number since Corosync last
    reported quorum.
    """
    if gap > values.detection:
        return f"this node was frozen for {gap:.1f} s, another may have it by now"
    if quorum_lost:
        return "Corosync reports that this node is no longer in the majority"
    if silence > values.patience:
        return f"no quorum reported by Corosync for {silence:.1f} s"
    return None


def run_or_exit(task: Callable[[], None]) -> None:
    """Exit the whole process if the task fails. A guard without answers would release the virtual IP for no reason."""
    try:
        task()
    except Exception:
        traceback.print_exc()
        os._exit(1)


def start_threads(values: Values) -> tuple[QuorumMonitor, Evictor]:
    quorum, evictor = QuorumMonitor(values), Evictor(values.name, values.nodes, may_evict=bool(values.evicts))
    reporter = OwnReporter(values.name, values.volume, values.brick)
    for task in (quorum.poll_forever, partial(evictor.run_forever, reporter, quorum.get_quorate_members)):
        threading.Thread(target=run_or_exit, args=(task,), daemon=True).start()
    resources = {values.vip: VIP_RESOURCE} | ({values.vip6: VIP6_RESOURCE} if values.vip6 else {})
    threading.Thread(target=address_watch.watch_forever, args=(resources, values.name), daemon=True).start()
    return quorum, evictor


def main(values: Values) -> None:
    quorum, evictor = start_threads(values)
    previous_check_at, pending_reason, was_frozen = time.monotonic(), None, False
    detach = DetachTracker(values.name, values.nodes, values.vip, values.active_port)
    while True:
        seconds_until_timeout = quorum.last_quorate_at + values.patience - time.monotonic()
        quorum.loss_event.wait(
            POLL_SECONDS if pending_reason else max(POLL_SECONDS, min(values.idle_poll_seconds, seconds_until_timeout))
        )
        quorum.loss_event.clear()
        now = time.monotonic()
        gap, previous_check_at = now - previous_check_at, now
        if gap > 10 * POLL_SECONDS:
            # This program was frozen, so it could not have received an answer.
            quorum.last_quorate_at = min(now, quorum.last_quorate_at + gap)
        # A reason stays pending until the virtual IP is gone: a freeze shows in only one iteration, and ip may be slow.
        reason = find_release_reason(gap, now - quorum.last_quorate_at, quorum.quorum_lost, values)
        # A faulty node's Corosync is late in noticing an eviction. With a hung disk, cached pages are served meanwhile.
        is_evicted = now - (evictor.shut_out_since or now) > values.patience * evictor.is_disk_hung
        reason = "the other nodes have evicted this one" if is_evicted else reason
        if reason is None:
            detach.reset_grace_period(has_quorum=now - quorum.last_quorate_at < 10 * POLL_SECONDS)
        was_frozen = gap > values.detection or (was_frozen and pending_reason is not None)
        pending_reason = reason or pending_reason
        if pending_reason is not None and is_vip_local(values.vip):
            if not was_frozen and not is_evicted and maintenance.is_enabled():
                may_keep_vip = detach.can_keep_vip(*quorum.get_missing_and_departed_nodes())
                previous_check_at = time.monotonic()
                was_frozen = previous_check_at - now > MAX_DETACH_CHECK_SECONDS
                if may_keep_vip and not was_frozen:
                    pending_reason = None
            if pending_reason is not None:
                for address in filter(None, (values.vip, values.vip6)):
                    release_vip(address, pending_reason)
        if pending_reason is not None and not is_vip_local(values.vip):
            pending_reason = None
