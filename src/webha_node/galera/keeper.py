"""Daemon that restores a lost Galera primary component and rejoins a failed mariadbd to one.

It runs on every node next to Pacemaker, which distributes the state that each node reports for its mariadbd. The state
travels in the private attribute webha-galera, which is never written to the CIB and disappears with its node. To take
manual control, run 'systemctl stop webha-galera-keeper' on all nodes.

Two nodes never both bootstrap, and a node that lacks a commit never bootstraps, for these reasons:

- Without a primary component, a node acts only while *every* node of the inventory is a member of its Corosync
  partition and has published a new value within the last 15 s. A single node, or two out of three, never act, because
  the missing node may have more commits.
- Before a bootstrap, every mariadbd is stopped, its position is read from its disk, and all nodes must belong to the
  same cluster. An acknowledged commit is on the disk of the node that accepted it (innodb_flush_log_at_trx_commit=1),
  and within one cluster the seqno orders all commits. The node with the highest seqno therefore has every commit.
  Histories with the same UUID diverge only if an administrator bootstraps while a node is missing.
- Nodes with the same UUID and seqno have the same state, so any of them may bootstrap. All nodes compute the same
  choice: first by safe_to_bootstrap, then by inventory order.
- The chosen node first publishes a claim. It bootstraps only after it has read its own claim back from the cluster and
  sees no other claim. Corosync delivers messages to all nodes in the same order, so if two nodes claim, at least one of
  them sees the other's claim.
- A published value can be out of date for at most 15 s, for example when a keeper has died and an administrator starts
  that node's mariadbd. Before the bootstrap, port 4567 of every peer must therefore *refuse* a connection. No answer
  does not count as a refusal. The only remaining race is an administrator who runs galera_new_cluster on another node
  within the same second.

The keeper never starts a mariadbd that an administrator has stopped, that is, one whose unit is inactive rather than
failed and was not stopped by the keeper.
"""

import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from webha_node.commands import said
from webha_node.galera import decisions
from webha_node.galera.machine import Machine
from webha_node.values import ValuesError

ROUND, REFRESH, STOPPING, AGAIN = 3.0, 60.0, 60.0, 300.0


@dataclass(frozen=True)
class Values:
    """Settings of the Galera keeper; ``nodes`` maps node names to addresses, in inventory order."""

    name: str
    nodes: dict[str, str]


class Keeper:
    """The keeper's control loop on one node, which observes and acts only through ``machine``."""

    def __init__(self, name: str, order: Iterable[str], machine: Machine) -> None:
        """Initialize the keeper, and load any stop of mariadbd that a previous keeper process began."""
        self.name, self.order, self.machine = name, tuple(order), machine
        self.asked = machine.recall()
        self.position: decisions.Position | None = None
        self.failed_at = 0.0
        self.tries, self.not_before = 0, 0.0
        self.primary_since: float | None = None
        self.settled_since: float | None = None
        self.outside_since: float | None = None
        self.isolated_since: float | None = None
        self.stopping_since: float | None = None
        self.claims: set[str] | None = None
        self.said_text, self.said_at, self.beats = "", float("-inf"), 0
        self.heard: dict[str, tuple[str, float]] = {}

    def round(self) -> None:
        """Run one round: observe mariadbd, exchange states with the other nodes, decide and act."""
        now = self.machine.now()
        observation = self.machine.look()
        own_state = self._own(observation, now)
        if own_state.kind == "primary":
            self.primary_since = now if self.primary_since is None else self.primary_since
            if now - self.primary_since >= decisions.REJOIN:
                self.tries, self.not_before = 0, 0.0
            self._tell(own_state, now)
            self.settled_since = self.outside_since = self.isolated_since = self.claims = None
            self.machine.say("the database is in the primary component")
            return
        self.primary_since = None
        if self.claims is not None and own_state.kind == "down":
            own_state = replace(own_state, kind="claim")
        self._tell(own_state, now)
        members, values = self.machine.hear()
        states = self._fresh(members, values, now) | {self.name: own_state}
        confirmed = self.claims is not None and values.get(self.name) in self.claims
        view = decisions.View(self.name, self.order, frozenset(members), states, confirmed=confirmed)
        self.settled_since = (
            None if decisions.unsettled(view) else now if self.settled_since is None else self.settled_since
        )
        is_outside = own_state.kind == "outside" and view.primaries
        self.outside_since = None if not is_outside else now if self.outside_since is None else self.outside_since
        is_isolated = own_state.kind == "waiting" and not observation.has_peer and view.primaries
        self.isolated_since = None if not is_isolated else now if self.isolated_since is None else self.isolated_since
        view = replace(
            view,
            settled=self._since(self.settled_since, now),
            outside=self._since(self.outside_since, now),
            isolated=self._since(self.isolated_since, now),
        )
        decision = decisions.decide(view)
        self.machine.say(decision.reason)
        self._act(decision.action, now)

    @staticmethod
    def _since(start_time: float | None, now: float) -> float:
        return 0.0 if start_time is None else now - start_time

    def _own(self, observation: decisions.Seen, now: float) -> decisions.State:
        recovered_position = self.machine.recovered()
        if recovered_position is not None:
            self.position, self.failed_at = recovered_position, now
        if self.position and self.position.seqno is None and now - self.failed_at > AGAIN:
            self.position = None
        if observation.unit == "deactivating" and self.asked == "stopping":
            self.stopping_since = now if self.stopping_since is None else self.stopping_since
            if now - self.stopping_since > STOPPING:
                self.machine.kill()
        elif self.asked and not observation.queued:
            self.stopping_since = None
            if observation.unit in ("inactive", "failed"):
                if self.asked == "stopping":
                    self._remember(observation.stopped_at)
            else:
                self._remember("")
        return decisions.state_of(observation, self.asked, self.position, now < self.not_before)

    def _remember(self, requested_stop: str) -> None:
        self.asked = requested_stop
        self.machine.remember(requested_stop)

    def _tell(self, own_state: decisions.State, now: float) -> None:
        # A primary node publishes a constant value, which keeps the logs of a healthy cluster quiet. Any other node
        # publishes a new value in every round.
        self.beats += own_state.kind != "primary"
        text = own_state.text(self.machine.boot() if own_state.kind == "primary" else f"{self.machine.boot()}x{self.beats}")
        if text != self.said_text or now - self.said_at >= REFRESH:
            self.said_text, self.said_at = (text, now) if self.machine.tell(text) else ("", now)
        if own_state.kind == "claim" and self.claims is not None:
            self.claims.add(text)

    def _fresh(self, members: set[str], values: Mapping[str, str], now: float) -> dict[str, decisions.State]:
        """Return the states of those member nodes whose published value is fresh.

        A value is fresh for 15 s after this keeper has seen it change. The value of a primary node stays fresh for as
        long as that node is a member.
        """
        states = {}
        for name in self.order:
            text = values.get(name)
            if text is None or name not in members:
                self.heard.pop(name, None)
                continue
            previous_text, changed_at = self.heard.get(name, (text, float("-inf")))
            self.heard[name] = (text, changed_at if text == previous_text else now)
            state = decisions.parse(text)
            if state.kind == "primary" or now - self.heard[name][1] <= decisions.FRESH:
                states[name] = state
        return states

    def _act(self, action: str, now: float) -> None:
        if action not in ("claim", "bootstrap"):
            self.claims = None
        if action == "claim" and self.claims is None:
            self.claims = set()
        elif action == "recover":
            self.machine.recover()
        elif action == "stop":
            self._remember("stopping")
            self.machine.stop()
        elif action in ("start", "rejoin", "bootstrap"):
            self.claims = None
            self.not_before = now + min(decisions.LONGEST_PAUSE, 10.0 * 2 ** min(self.tries, 10))
            self.tries += 1
            if action == "bootstrap":
                self.machine.bootstrap()
            else:
                self.machine.start(action == "rejoin")


def main(values: Values) -> None:
    """Run the keeper until systemd stops it.

    Raises ValuesError if Pacemaker knows this node by a name that is not in the inventory.
    """
    name = (said("crm_node", "-n") or values.name).strip()
    if name not in values.nodes:
        raise ValuesError(f"{name} is none of {', '.join(values.nodes)}")
    keeper = Keeper(name, values.nodes, Machine(name, values.nodes))
    while True:
        keeper.round()
        time.sleep(ROUND)
