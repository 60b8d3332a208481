"""Three simulated nodes whose Galera recovery services run in random order.

A second primary component always fails an assertion.
"""

import random
from dataclasses import dataclass, field, replace

from tests.unit.stubs import NAMES
from webha_node.galera import keeper
from webha_node.galera.decisions import LocalObservation, RecoveredPosition
from webha_node.galera.grastate import Grastate

CLUSTER_UUID = "772159c2-e6ae-11f1-b424-5a194bf1f37b"


@dataclass
class Node:
    """One machine. ``seqno`` is the position of its data, and ``saved_seqno`` the one in grastate.dat."""

    unit: str = "failed"
    seqno: int = 7
    saved_seqno: int = -1
    powered: bool = True
    status: str | None = None
    is_new_cluster: bool = False
    stop_count: int = 1
    since: float = 0.0
    requested_stop: str = ""
    recovery_ends_at: float | None = None
    delivered: int = 0
    room: bool = True
    failing_bootstraps: int = 0
    hangs: bool = False
    has_peer: bool = True
    join_seconds: float = 3
    keeper: bool = True
    last_reason: str = ""
    saved_uuid: str = CLUSTER_UUID
    was_interrupted: bool = True


@dataclass
class SimulatedCluster:
    """The nodes, the clock, and the messages, which Corosync delivers in one order but with a delay per node."""

    seed: int
    nodes: dict[str, Node]
    time: float = 1000.0
    log: list[tuple[str, str]] = field(default_factory=list)
    bootstraps: list[str] = field(default_factory=list)
    bootstrap_times: list[float] = field(default_factory=list)

    def __post_init__(self):
        self.rng = random.Random(self.seed)  # noqa: S311 (reproducible test data)
        self.keepers = {name: keeper.GaleraKeeper(name, NAMES, SimulatedMachine(self, name)) for name in NAMES}

    @property
    def primary(self):
        return [name for name, node in self.nodes.items() if node.powered and node.status == "Primary"]

    def is_live(self, name):
        node = self.nodes[name]
        return node.powered and (
            node.unit in ("active", "activating", "deactivating") or node.recovery_ends_at is not None
        )

    def advance_units(self):
        """Complete the starts, stops and joins that are due."""
        for name, node in self.nodes.items():
            age = self.time - node.since
            if node.unit == "deactivating" and age > 2 and not node.hangs:
                self.mark_stopped(node, "inactive", self.rng.choice((-1, node.seqno)))
            elif node.unit == "activating" and node.is_new_cluster and age > 3:
                if node.failing_bootstraps:
                    node.failing_bootstraps -= 1
                    self.mark_stopped(node, "failed", -1)
                else:
                    assert self.primary == [], (self.seed, name, self.primary)
                    node.unit, node.status, node.is_new_cluster = "active", "Primary", False
            elif node.unit == "activating" and self.primary and node.has_peer and age > node.join_seconds:
                node.unit, node.status = "active", "Primary"
                node.seqno = self.nodes[self.primary[0]].seqno
            elif node.unit == "activating" and not self.primary and age > 34 and self.rng.random() < 0.3:
                self.mark_stopped(node, "failed", -1)

    def mark_stopped(self, node, unit, saved_seqno):
        node.unit, node.status, node.is_new_cluster, node.saved_seqno = unit, None, False, saved_seqno
        node.has_peer = True
        node.stop_count += 1
        node.since = self.time

    def step(self):
        self.time += self.rng.uniform(0.2, 1.6)
        self.advance_units()
        name = self.rng.choice([name for name, node in self.nodes.items() if node.powered] or NAMES)
        if not self.nodes[name].powered or not self.nodes[name].keeper:
            return
        if self.rng.random() < 0.01:
            self.nodes[name].recovery_ends_at = None
            self.keepers[name] = keeper.GaleraKeeper(name, NAMES, SimulatedMachine(self, name))
        self.keepers[name].run_round()

    def run(self, steps):
        for _ in range(steps):
            self.step()

    def run_until_primary(self, names, then=100):
        """Run until ``names`` form the primary component (1500 steps at most), then ``then`` more steps."""
        for _ in range(1500):
            if self.primary == list(names):
                break
            self.step()
        self.run(then)

    def power_off(self, name):
        node = self.nodes[name]
        node.powered, node.recovery_ends_at, node.requested_stop = False, None, ""
        self.mark_stopped(node, "inactive", -1)

    def power_on(self, name):
        node = self.nodes[name]
        node.powered, node.unit, node.since = True, "activating", self.time
        self.keepers[name] = keeper.GaleraKeeper(name, NAMES, SimulatedMachine(self, name))


class SimulatedMachine:
    """A simulated node behind the interface of the recovery service's ``Machine``."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.instance_id = cluster, name, f"{int(cluster.time * 1000):x}"

    @property
    def node(self):
        return self.cluster.nodes[self.name]

    def read_clock(self):
        return self.cluster.time

    def get_instance_id(self):
        return self.instance_id

    def observe_database(self):
        node = self.node
        return LocalObservation(
            unit=node.unit,
            stopped_at=str(node.stop_count),
            listens=node.unit == "activating" and self.cluster.time - node.since > 2,
            has_peer=node.has_peer,
            new_cluster=node.is_new_cluster,
            status=node.status if node.unit == "active" else None,
            uuid=CLUSTER_UUID if node.status == "Primary" else "",
            grastate=Grastate(node.saved_uuid, node.saved_seqno, False),
            was_interrupted=node.was_interrupted,
            room=node.room,
            job="recovering" if node.recovery_ends_at is not None and self.cluster.time < node.recovery_ends_at else "",
        )

    def publish_state(self, text):
        self.cluster.log.append((self.name, text))
        return True

    def read_members_and_states(self):
        node, rng = self.node, self.cluster.rng
        node.delivered = rng.randint(node.delivered, len(self.cluster.log))
        if rng.random() < 0.7:
            node.delivered = len(self.cluster.log)
        members = {name for name, peer in self.cluster.nodes.items() if peer.powered}
        values = {name: text for name, text in self.cluster.log[: node.delivered] if name in members}
        return members, values

    def log_reason(self, reason):
        self.node.last_reason = reason

    def load_requested_stop(self):
        return self.node.requested_stop

    def save_requested_stop(self, stopped_at):
        self.node.requested_stop = stopped_at

    def stop_database(self):
        assert self.cluster.primary == [] or not self.node.has_peer, self.cluster.seed
        self.node.unit, self.node.since = "deactivating", self.cluster.time

    def kill_database(self):
        assert self.node.hangs
        assert self.cluster.time - self.node.since > 60
        self.node.hangs = False
        self.cluster.mark_stopped(self.node, "inactive", -1)

    def start_database(self, again):
        assert self.cluster.primary, self.cluster.seed
        self.node.unit, self.node.status, self.node.since = "activating", None, self.cluster.time
        self.node.is_new_cluster = False
        assert again is False or self.node.powered

    def start_position_recovery(self):
        assert self.node.unit in ("inactive", "failed")
        self.node.recovery_ends_at = self.cluster.time + self.cluster.rng.uniform(0.5, 8)

    def collect_recovered_position(self):
        node = self.node
        if node.recovery_ends_at is None or self.cluster.time < node.recovery_ends_at:
            return None
        node.recovery_ends_at = None
        if not node.room:
            return RecoveredPosition(str(node.stop_count))
        return RecoveredPosition(str(node.stop_count), CLUSTER_UUID, node.seqno)

    def bootstrap_cluster(self, uuid):
        assert uuid == CLUSTER_UUID
        cluster = self.cluster
        if any(
            cluster.nodes[name].unit in ("active", "activating", "deactivating") for name in NAMES if name != self.name
        ):
            return
        assert not any(cluster.is_live(name) for name in NAMES), cluster.seed
        assert all(node.powered for node in cluster.nodes.values()), cluster.seed
        assert self.node.seqno == max(node.seqno for node in cluster.nodes.values()), cluster.seed
        cluster.bootstraps.append(self.name)
        cluster.bootstrap_times.append(cluster.time)
        self.node.unit, self.node.is_new_cluster, self.node.since = "activating", True, cluster.time


def build_cluster(seed, **nodes):
    rng = random.Random(seed)  # noqa: S311 (reproducible test data)
    seeded_nodes = {name: replace(nodes.get(name, Node()), seqno=rng.randint(7, 9)) for name in NAMES}
    for node in seeded_nodes.values():
        node.saved_seqno = node.seqno if node.saved_seqno >= 0 else -1
    return SimulatedCluster(seed, seeded_nodes)
