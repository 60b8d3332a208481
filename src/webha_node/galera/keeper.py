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
  The manual's bootstrap without a node starts a new UUID, so histories with the same one do not diverge.
- Nodes with the same UUID and seqno have the same state, so any of them may bootstrap. All nodes compute the same
  choice: first by safe_to_bootstrap, then by inventory order.
- grastate.dat names no cluster during a schema change or a state transfer, and after an inconsistency. Such a node's
  UUID and seqno are read from InnoDB. It bootstraps only if it is ahead of every node with an intact grastate.dat, and
  crashed as a member outside a transfer. MariaDB's schema changes are crash-safe, and all others take a full copy.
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
from dataclasses import replace

from webha_node.galera import decisions
from webha_node.galera.machine import Machine
from webha_node.system.commands import capture_stdout
from webha_node.values import Members as Values
from webha_node.values import ValuesError

ROUND_INTERVAL_SECONDS, REPUBLISH_SECONDS, STOP_TIMEOUT_SECONDS, RECOVERY_RETRY_SECONDS = 3.0, 60.0, 60.0, 300.0


def _keep_start_time(since: float | None, now: float) -> float:
    """Return since when a condition has held that holds now."""
    return now if since is None else since


class GaleraKeeper:
    """The keeper's control loop on one node, which observes and acts only through ``machine``."""

    def __init__(self, name: str, order: Iterable[str], machine: Machine) -> None:
        """Initialize the keeper, and load any stop of mariadbd that a previous keeper process began."""
        self.name, self.order, self.machine = name, tuple(order), machine
        self.requested_stop = machine.load_requested_stop()
        self.position: decisions.RecoveredPosition | None = None
        self.failed_at = 0.0
        self.was_disk_full = False
        self.start_attempts, self.next_start_at = 0, 0.0
        self.primary_since: float | None = None
        self.settled_since: float | None = None
        self.outside_since: float | None = None
        self.isolated_since: float | None = None
        self.stopping_since: float | None = None
        self.claims: set[str] | None = None
        self.published_value, self.published_at, self.heartbeat_count = "", float("-inf"), 0
        self.last_values: dict[str, tuple[str, float]] = {}

    def run_round(self) -> None:
        """Run one round: observe mariadbd, exchange states with the other nodes, decide and act."""
        now = self.machine.read_clock()
        observation = self.machine.observe_database()
        own_state = self._update_own_state(observation, now)
        if own_state.kind == "primary":
            self.primary_since = _keep_start_time(self.primary_since, now)
            if now - self.primary_since >= decisions.REJOIN_TIMEOUT_SECONDS:
                self.start_attempts, self.next_start_at = 0, 0.0
            self._publish_state(own_state, now)
            self.settled_since = self.outside_since = self.isolated_since = self.claims = None
            self.machine.log_reason("the database is in the primary component")
            return
        self.primary_since = None
        if self.claims is not None and own_state.kind == "down":
            own_state = replace(own_state, kind="claim")
        self._publish_state(own_state, now)
        members, values = self.machine.read_members_and_states()
        states = self._collect_fresh_states(members, values, now) | {self.name: own_state}
        confirmed = self.claims is not None and values.get(self.name) in self.claims
        view = decisions.ClusterView(self.name, self.order, frozenset(members), states, confirmed=confirmed)
        is_settled = not decisions.describe_unsettled_nodes(view)
        is_outside = own_state.kind == "outside" and view.primaries
        is_isolated = own_state.kind == "waiting" and not observation.has_peer and view.primaries
        self.settled_since = _keep_start_time(self.settled_since, now) if is_settled else None
        self.outside_since = _keep_start_time(self.outside_since, now) if is_outside else None
        self.isolated_since = _keep_start_time(self.isolated_since, now) if is_isolated else None
        view = replace(
            view,
            settled=self._seconds_since(self.settled_since, now),
            outside=self._seconds_since(self.outside_since, now),
            isolated=self._seconds_since(self.isolated_since, now),
        )
        decision = decisions.decide_next_action(view)
        self.machine.log_reason(decision.reason)
        self._perform_action(decision.action, own_state.uuid, now)

    @staticmethod
    def _seconds_since(start_time: float | None, now: float) -> float:
        return 0.0 if start_time is None else now - start_time

    def _update_own_state(self, observation: decisions.LocalObservation, now: float) -> decisions.DatabaseState:
        recovered_position = self.machine.collect_recovered_position()
        if recovered_position is not None:
            self.position, self.failed_at = recovered_position, now
        self._expire_failed_recovery(observation, now)
        if observation.unit == "deactivating" and self.requested_stop == "stopping":
            self.stopping_since = _keep_start_time(self.stopping_since, now)
            if now - self.stopping_since > STOP_TIMEOUT_SECONDS:
                self.machine.kill_database()
        elif self.requested_stop and not observation.queued:
            self.stopping_since = None
            if observation.unit in ("inactive", "failed"):
                if self.requested_stop == "stopping":
                    self._record_requested_stop(observation.stopped_at)
            else:
                self._record_requested_stop("")
        return decisions.derive_database_state(
            observation, self.requested_stop, self.position, now < self.next_start_at
        )

    def _expire_failed_recovery(self, observation: decisions.LocalObservation, now: float) -> None:
        """Allow another attempt to read the position after a delay, or as soon as a full disk has space again."""
        if not observation.room:
            self.was_disk_full = True
        if self.position is None or self.position.seqno is not None:
            return
        is_space_freed = self.was_disk_full and observation.room
        if is_space_freed or now - self.failed_at > RECOVERY_RETRY_SECONDS:
            self.position, self.was_disk_full = None, False

    def _record_requested_stop(self, requested_stop: str) -> None:
        self.requested_stop = requested_stop
        self.machine.save_requested_stop(requested_stop)

    def _publish_state(self, own_state: decisions.DatabaseState, now: float) -> None:
        # A primary node publishes a constant value, which keeps the logs of a healthy cluster quiet. Any other node
        # publishes a new value in every round.
        self.heartbeat_count += own_state.kind != "primary"
        instance_id = self.machine.get_instance_id()
        heartbeat = instance_id if own_state.kind == "primary" else f"{instance_id}x{self.heartbeat_count}"
        text = own_state.to_attribute_value(heartbeat)
        if text != self.published_value or now - self.published_at >= REPUBLISH_SECONDS:
            self.published_value, self.published_at = (text, now) if self.machine.publish_state(text) else ("", now)
        if own_state.kind == "claim" and self.claims is not None:
            self.claims.add(text)

    def _collect_fresh_states(
        self, members: set[str], values: Mapping[str, str], now: float
    ) -> dict[str, decisions.DatabaseState]:
        """Return the states of those member nodes whose published value is fresh.

        A value is fresh for 15 s after this keeper has seen it change. The value of a primary node stays fresh for as
        long as that node is a member.
        """
        states = {}
        for name in self.order:
            text = values.get(name)
            if text is None or name not in members:
                self.last_values.pop(name, None)
                continue
            previous_text, changed_at = self.last_values.get(name, (text, float("-inf")))
            self.last_values[name] = (text, changed_at if text == previous_text else now)
            state = decisions.parse_database_state(text)
            if state.kind == "primary" or now - self.last_values[name][1] <= decisions.MAX_STATE_AGE_SECONDS:
                states[name] = state
        return states

    def _perform_action(self, action: str, uuid: str, now: float) -> None:
        if action not in ("claim", "bootstrap"):
            self.claims = None
        if action == "claim" and self.claims is None:
            self.claims = set()
        elif action == "recover":
            self.machine.start_position_recovery()
        elif action == "stop":
            self._record_requested_stop("stopping")
            self.machine.stop_database()
        elif action in ("start", "rejoin", "bootstrap"):
            self.claims = None
            self.next_start_at = now + min(
                decisions.MAX_START_BACKOFF_SECONDS, 10.0 * 2 ** min(self.start_attempts, 10)
            )
            self.start_attempts += 1
            if action == "bootstrap":
                self.machine.bootstrap_cluster(uuid)
            else:
                self.machine.start_database(action == "rejoin")


def main(values: Values) -> None:
    """Run the keeper until systemd stops it.

    Raises ValuesError if Pacemaker knows this node by a name that is not in the inventory.
    """
    name = (capture_stdout("crm_node", "-n") or values.name).strip()
    if name not in values.nodes:
        raise ValuesError(f"{name} is none of {', '.join(values.nodes)}")
    keeper = GaleraKeeper(name, values.nodes, Machine(name, values.nodes))
    while True:
        keeper.run_round()
        time.sleep(ROUND_INTERVAL_SECONDS)
