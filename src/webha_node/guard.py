"""Lets go of the virtual IP where this node may have lost its right to it unknowingly, and of connections to nodes that were lost.

Pacemaker gives the address up when it learns that the quorum is gone. It learns nothing while corosync hangs, and a machine
that stood still (a paused guest, a node starved of CPU) wakes up with an address that others may hold by now. Neither is
fencing: a kernel that answers by itself while all of its processes stand still keeps the address until they go on.
What a person does in maintenance mode is no such loss (``webha_node.detach``).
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
PATIENCE = 30.0  # seconds for ip, on a node that wakes up starved
LONGEST_LOOK = 10.0  # seconds that a look at a detach takes at most, else this node stood still in it


@dataclass(frozen=True)
class Values:
    """What the guard knows of its node and the cluster."""

    name: str
    nodes: dict[str, str]  # name to address
    vip: str
    patience: float  # seconds without an answer of a quorate corosync
    detection: float  # seconds after which the others have a membership without this node
    confirm: float  # seconds that a loss must last before the node's connections go

    @property
    def calm_step(self) -> float:
        """Seconds between two checks while all nodes are members and Corosync's log is quiet."""
        return min(max((self.detection - 3) / 10, STEP), LONGEST_STEP)  # short timers leave no margin


class Quorum:
    """What corosync says of the quorum and of the nodes; asked in a thread of its own, for the answer may never come.

    ``heard``: when it last said that this node is in the majority. ``lost``: it said so, and now says that it is not; a
    corosync that has just started has no majority yet and lost none.
    """

    def __init__(self, values: Values) -> None:
        self.values = values
        self.heard, self.lost = time.monotonic(), False
        self.news = threading.Event()
        self.losses = reaper.Losses((), values.confirm)
        self.departures = Departures(values.nodes)

    def watch(self) -> None:
        """Ask for ever; end the whole program where that fails: a guard that hears nothing takes the address off for nothing."""
        try:
            self._watch()
        except Exception:
            traceback.print_exc()
            os._exit(1)

    def _watch(self) -> None:
        corosync, had, alert_until = Votequorum(self.values.nodes), None, 0.0
        while True:
            now, seen = time.monotonic(), corosync.look()
            if seen is None:
                self.lost, had = False, None
                time.sleep(STEP)
                continue
            if had is None:  # another corosync than before
                self.losses, had = reaper.Losses(self.values.nodes, self.values.confirm), False
            # Corosync numbers the nodes as its own file lists them; where this node is another one there, it is an older file.
            if seen.own == self.values.name:
                # Corosync logs a late token long before it calls a node dead, so the checks speed up in time.
                if self.departures.read():
                    alert_until = now + 2 * self.values.detection
                self._reap(self.losses.saw(seen.states, seen.quorate, now, self.departures.names))
            # After the others' states, by which a lost majority is judged.
            if seen.quorate:
                if not had:
                    NOTE.unlink(missing_ok=True)
                self.heard, had = now, True
            self.lost = had and not seen.quorate
            if self.lost:
                self.news.set()
            is_calm = seen.quorate and len(seen.members) == len(self.values.nodes) and now > alert_until
            time.sleep(self.values.calm_step if is_calm else STEP / 2)

    def away(self) -> tuple[set[str], set[str]]:
        """Return the other nodes that are no members, and those that have left in order."""
        others = set(self.values.nodes) - {self.values.name}
        return others - self.losses.members, self.departures.names

    def _reap(self, names: Iterable[str]) -> None:
        for name in names:
            threading.Thread(target=reaper.reap, args=(name, self.values.nodes[name]), daemon=True).start()


def release_vip(vip: str, reason: str) -> None:
    """Take the address off every device that has it, with whatever prefix somebody gave it there."""
    removed = False
    shown = run("ip", "-4", "-o", "address", "show", seconds=PATIENCE)
    if shown.returncode != 0:
        print(f"cannot release {vip} yet: ip says {shown.stderr.strip() or shown.returncode}", flush=True)
    for line in shown.stdout.splitlines():
        words = line.split()
        # Number, device, "inet", the address with its prefix.
        for found in (one for one in words[3:4] if one.startswith(f"{vip}/")):
            done = run("ip", "address", "del", found, "dev", words[1], seconds=PATIENCE)
            if done.returncode == 0:
                removed = True
                print(f"released {vip}: {reason}", flush=True)
            else:
                print(f"cannot release {vip} yet: ip says {done.stderr.strip() or done.returncode}", flush=True)
    if not removed:
        return
    # So that it stays where the others have put it; not waited for, as Pacemaker may hang with corosync.
    subprocess.Popen(["timeout", "-k", "1", "8", *ask_to_leave()], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def verdict(gap: float, silence: float, lost: bool, values: Values) -> str | None:
    """Why the address must go: ``gap`` seconds since this program last ran, ``silence`` since corosync was heard with quorum."""
    if gap > values.detection:
        return f"this node was frozen for {gap:.1f} s, another may have it by now"
    if lost:
        return "Corosync says that this node is no longer in the majority"
    if silence > values.patience:
        return f"no quorum reported by Corosync for {silence:.1f} s"
    return None


def main(values: Values) -> None:
    quorum = Quorum(values)
    threading.Thread(target=quorum.watch, daemon=True).start()
    before, wanted, slept = time.monotonic(), None, False
    detach = Detach(values.name, values.nodes, values.vip)
    while True:
        until_silence = quorum.heard + values.patience - time.monotonic()
        quorum.news.wait(STEP if wanted else max(STEP, min(values.calm_step, until_silence)))
        quorum.news.clear()
        now = time.monotonic()
        gap, before = now - before, now
        if gap > 10 * STEP:
            quorum.heard = min(now, quorum.heard + gap)  # this program stood still and could hear nobody
        # A reason stays one until the address has gone: a standstill shows in one round only, and ip may take its time.
        reason = verdict(gap, now - quorum.heard, quorum.lost, values)
        if reason is None:
            detach.calm(heard=now - quorum.heard < 10 * STEP)
        slept = gap > values.detection or (slept and wanted is not None)
        wanted = reason or wanted
        if wanted is not None and held(values.vip):
            if not slept and maintenance.on():
                kept = detach.keeps(*quorum.away())
                before = time.monotonic()
                slept = before - now > LONGEST_LOOK
                if kept and not slept:
                    wanted = None
            if wanted is not None:
                release_vip(values.vip, wanted)
        if wanted is not None and not held(values.vip):
            wanted = None
