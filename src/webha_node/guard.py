"""Daemon that releases the virtual IP when this node may have lost the right to hold it.

It also destroys connections to lost nodes.

Pacemaker releases the virtual IP when it learns that quorum is lost. It learns nothing while Corosync hangs, however,
and a machine that was frozen (a paused guest, or a node starved of CPU) wakes up with an address that another node may
hold by now. The guard covers both cases, but it is not fencing: a kernel that still answers while all its processes are
frozen keeps the address until they resume.

Stopping the cluster daemons in maintenance mode does not count as such a loss (``webha_node.detach``).
"""

import os
import subprocess
import threading
import time
import traceback
from collections.abc import Iterable
from dataclasses import dataclass

from webha_node import maintenance, reaper
from webha_node.address import ask_to_leave, held
from webha_node.commands import run
from webha_node.corosync_log import Departures
from webha_node.detach import NOTE, Detach
from webha_node.votequorum import Votequorum

STEP = 0.1
LONGEST_STEP = 0.5
PATIENCE = 30.0  # ip can be slow on a node that wakes up starved of CPU.
LONGEST_LOOK = 10.0  # If a detach check takes longer, this node was frozen during it.


@dataclass(frozen=True)
class Values:
    """Settings of the guard: this node, the cluster and the timeouts."""

    name: str
    nodes: dict[str, str]  # Node name to address.
    vip: str
    patience: float  # Seconds to tolerate without an answer from a quorate Corosync.
    detection: float  # Seconds after which the other nodes have formed a membership without this one.
    confirm: float  # Seconds for which a node must stay lost before connections to it are destroyed.

    @property
    def calm_step(self) -> float:
        """The interval between checks while all nodes are members and Corosync's log is quiet."""
        return min(max((self.detection - 3) / 10, STEP), LONGEST_STEP)  # Short timers leave no margin.


class Quorum:
    """A monitor of Corosync's quorum and membership, run in its own thread because queries can hang.

    ``last_quorate_at`` is when Corosync last reported quorum. ``quorum_lost`` is True if Corosync reported quorum
    earlier and no longer does. A Corosync that has just started has no quorum yet, but has not lost it.
    """

    def __init__(self, values: Values) -> None:
        self.values = values
        self.heard, self.lost = time.monotonic(), False
        self.news = threading.Event()
        self.losses = reaper.Losses((), values.confirm)
        self.departures = Departures(values.nodes)

    def watch(self) -> None:
        """Poll Corosync forever, and exit the whole process if polling fails.

        A guard that receives no answers would release the virtual IP for no reason.
        """
        try:
            self._watch()
        except Exception:
            traceback.print_exc()
            os._exit(1)

    def _watch(self) -> None:
        corosync, had_quorum, alert_until = Votequorum(self.values.nodes), None, 0.0
        while True:
            now, membership = time.monotonic(), corosync.look()
            if membership is None:
                self.lost, had_quorum = False, None
                time.sleep(STEP)
                continue
            if had_quorum is None:  # This is a new Corosync process.
                self.losses, had_quorum = reaper.Losses(self.values.nodes, self.values.confirm), False
            # Corosync numbers the nodes according to its own configuration. If it has another name for this node's ID,
            # that configuration is outdated.
            if membership.own == self.values.name:
                # Corosync logs a late token long before it declares a node dead, so the polling speeds up in time.
                if self.departures.read():
                    alert_until = now + 2 * self.values.detection
                self._reap(self.losses.saw(membership.states, membership.quorate, now, self.departures.names))
            # The quorum is evaluated after the other nodes' states, by which a loss of quorum is judged.
            if membership.quorate:
                if not had_quorum:
                    NOTE.unlink(missing_ok=True)
                self.heard, had_quorum = now, True
            self.lost = had_quorum and not membership.quorate
            if self.lost:
                self.news.set()
            is_idle = membership.quorate and len(membership.members) == len(self.values.nodes) and now > alert_until
            time.sleep(self.values.calm_step if is_idle else STEP / 2)

    def away(self) -> tuple[set[str], set[str]]:
        """Return two sets: the other nodes that are not members, and the nodes that left cleanly."""
        others = set(self.values.nodes) - {self.values.name}
        return others - self.losses.members, self.departures.names

    def _reap(self, names: Iterable[str]) -> None:
        for name in names:
            threading.Thread(target=reaper.reap, args=(name, self.values.nodes[name]), daemon=True).start()


def release_vip(vip: str, reason: str) -> None:
    """Remove the virtual IP from every interface that has it, whatever its prefix length."""
    removed = False
    listing = run("ip", "-4", "-o", "address", "show", seconds=PATIENCE)
    if listing.returncode != 0:
        print(f"cannot release {vip} yet: ip says {listing.stderr.strip() or listing.returncode}", flush=True)
    for line in listing.stdout.splitlines():
        columns = line.split()
        # The columns are: index, interface, "inet", address with prefix length.
        for cidr in (column for column in columns[3:4] if column.startswith(f"{vip}/")):
            result = run("ip", "address", "del", cidr, "dev", columns[1], seconds=PATIENCE)
            if result.returncode == 0:
                removed = True
                print(f"released {vip}: {reason}", flush=True)
            else:
                print(f"cannot release {vip} yet: ip says {result.stderr.strip() or result.returncode}", flush=True)
    if not removed:
        return
    # Publish a readiness score of 0, so that the virtual IP stays where the other nodes have moved it. Do not wait for
    # the command, because Pacemaker may hang together with Corosync.
    subprocess.Popen(["timeout", "-k", "1", "8", *ask_to_leave()], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def verdict(gap: float, silence: float, quorum_lost: bool, values: Values) -> str | None:
    """Return why the virtual IP must be released, or None if it may stay.

    ``gap`` is the number of seconds since this program last ran, and ``silence`` the number since Corosync last
    reported quorum.
    """
    if gap > values.detection:
        return f"this node was frozen for {gap:.1f} s, another may have it by now"
    if quorum_lost:
        return "Corosync says that this node is no longer in the majority"
    if silence > values.patience:
        return f"no quorum reported by Corosync for {silence:.1f} s"
    return None


def main(values: Values) -> None:
    quorum = Quorum(values)
    threading.Thread(target=quorum.watch, daemon=True).start()
    previous_check_at, pending_reason, was_frozen = time.monotonic(), None, False
    detach = Detach(values.name, values.nodes, values.vip)
    while True:
        seconds_until_timeout = quorum.heard + values.patience - time.monotonic()
        quorum.news.wait(STEP if pending_reason else max(STEP, min(values.calm_step, seconds_until_timeout)))
        quorum.news.clear()
        now = time.monotonic()
        gap, previous_check_at = now - previous_check_at, now
        if gap > 10 * STEP:
            quorum.heard = min(now, quorum.heard + gap)  # This program was frozen, so it could not have received an answer.
        # A reason stays pending until the virtual IP is gone: a freeze shows in only one iteration, and ip may be slow.
        reason = verdict(gap, now - quorum.heard, quorum.lost, values)
        if reason is None:
            detach.calm(heard=now - quorum.heard < 10 * STEP)
        was_frozen = gap > values.detection or (was_frozen and pending_reason is not None)
        pending_reason = reason or pending_reason
        if pending_reason is not None and held(values.vip):
            if not was_frozen and maintenance.on():
                may_keep_vip = detach.keeps(*quorum.away())
                previous_check_at = time.monotonic()
                was_frozen = previous_check_at - now > LONGEST_LOOK
                if may_keep_vip and not was_frozen:
                    pending_reason = None
            if pending_reason is not None:
                release_vip(values.vip, pending_reason)
        if pending_reason is not None and not held(values.vip):
            pending_reason = None
