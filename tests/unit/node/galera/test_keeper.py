"""Three Galera recovery services on simulated nodes, in random order.

Exactly one bootstrap happens, on the most advanced node.
"""

from itertools import pairwise

import pytest

from tests.unit.stubs import NAMES

from .simulated_cluster import CLUSTER_UUID, Node, SimulatedCluster, build_cluster

A, B, C = NAMES
ENOUGH_STEPS = 300  # a bootstrap that is due happens within 180 steps


INITIAL_STATES = {
    "all crashed": {},
    "all wait": {name: Node("activating", since=1000.0) for name in NAMES},
    "all stopped cleanly and gave up": {name: Node("failed", saved_seqno=0) for name in NAMES},
    "all are active and serve nothing": {name: Node("active", status="non-Primary") for name in NAMES},
    "two crashed beside one": {A: Node("active", status="non-Primary")},
    "one waits, one crashed, one serves nothing": {
        A: Node("activating", since=1000.0),
        C: Node("active", status="non-Primary"),
    },
}


@pytest.mark.parametrize("seed", range(60))
@pytest.mark.parametrize("initial_state", INITIAL_STATES.values(), ids=INITIAL_STATES)
def test_galera_recovers_from_a_full_outage_with_one_bootstrap_and_all_nodes_join(initial_state, seed):
    cluster = build_cluster(seed, **initial_state)
    cluster.run_until_primary(NAMES)
    assert len(cluster.bootstraps) == 1, [node.last_reason for node in cluster.nodes.values()]
    assert cluster.primary == list(NAMES), [node.last_reason for node in cluster.nodes.values()]


@pytest.mark.parametrize("seed", range(60))
def test_galera_recovers_if_a_node_loses_power_and_returns_during_recovery(seed):
    cluster = build_cluster(seed)
    name = cluster.rng.choice(NAMES)
    cluster.run(cluster.rng.randint(1, 80))
    was_bootstrapped = bool(cluster.bootstraps)
    cluster.power_off(name)
    cluster.run(150)
    assert was_bootstrapped or cluster.bootstraps == []
    survivors = set(cluster.primary)
    if was_bootstrapped and not survivors:
        cluster.bootstraps.clear()  # the only primary node lost power: another bootstrap is due
    cluster.power_on(name)
    cluster.run_until_primary(NAMES)
    assert cluster.primary == list(NAMES), [node.last_reason for node in cluster.nodes.values()]


@pytest.mark.parametrize("seed", range(10))
def test_galera_recovery_resumes_without_the_retry_delay_once_full_disks_are_freed(seed):
    cluster = build_cluster(seed, **{name: Node(room=False) for name in NAMES})
    cluster.run(60)
    assert cluster.bootstraps == []
    for node in cluster.nodes.values():
        node.room = True
    cluster.run(180)  # about half of the delay
    assert len(cluster.bootstraps) == 1


@pytest.mark.parametrize("seed", range(40))
def test_galera_recovery_never_bootstraps_while_a_node_is_powered_off(seed):
    cluster = build_cluster(seed, **{name: Node("activating", since=1000.0) for name in NAMES})
    cluster.power_off(cluster.rng.choice(NAMES))
    cluster.run(ENOUGH_STEPS)
    assert cluster.bootstraps == []
    assert cluster.primary == []


@pytest.mark.parametrize("seed", range(40))
def test_galera_recovery_does_not_start_a_database_that_an_operator_stopped(seed):
    cluster = build_cluster(seed, **{B: Node("inactive", saved_seqno=0)})
    cluster.nodes[B].seqno = cluster.nodes[B].saved_seqno = 6
    cluster.run_until_primary((A, C), then=250)
    assert cluster.primary == [A, C]
    assert cluster.nodes[B].unit == "inactive"


@pytest.mark.parametrize("seed", range(40))
def test_manual_database_start_during_galera_recovery_causes_no_second_bootstrap(seed):
    cluster = build_cluster(seed)
    cluster.run(cluster.rng.randint(1, 60))
    node = cluster.nodes[cluster.rng.choice(NAMES)]
    if node.unit in ("failed", "inactive"):
        node.unit, node.since, node.recovery_ends_at = "activating", cluster.time, None
    cluster.run_until_primary(NAMES)
    assert len(cluster.bootstraps) == 1
    assert cluster.primary == list(NAMES)


@pytest.mark.parametrize("seed", range(20))
def test_failed_galera_bootstrap_is_retried_after_a_delay(seed):
    cluster = build_cluster(seed)
    for node in cluster.nodes.values():
        node.failing_bootstraps = 2
    cluster.run_until_primary(NAMES)
    assert len(cluster.bootstraps) >= 3
    attempt_times = [
        at
        for name, at in zip(cluster.bootstraps, cluster.bootstrap_times, strict=True)
        if name == cluster.bootstraps[0]
    ]
    assert all(later - earlier >= 10 for earlier, later in pairwise(attempt_times))
    assert cluster.primary == list(NAMES)


@pytest.mark.parametrize("seed", range(20))
def test_galera_recovery_kills_a_mariadb_that_does_not_stop_within_a_minute(seed):
    cluster = build_cluster(seed, **{name: Node("activating", since=1000.0, hangs=name == B) for name in NAMES})
    cluster.run_until_primary(NAMES)
    assert len(cluster.bootstraps) == 1
    assert cluster.primary == list(NAMES)


def test_peers_database_state_is_trusted_only_after_it_is_seen_to_update_and_for_15_seconds():
    cluster = SimulatedCluster(0, {name: Node() for name in NAMES})
    service = cluster.keepers[A]

    def collect_fresh(counter, now, members=NAMES):
        return sorted(service._collect_fresh_states(set(members), {B: f"down/{CLUSTER_UUID}/7/0/wants/{counter}"}, now))

    assert collect_fresh("1", 0.0) == []
    assert collect_fresh("1", 3.0) == []  # its recovery service may have died long ago
    assert collect_fresh("2", 6.0) == [B]
    assert collect_fresh("2", 21.0) == [B]
    assert collect_fresh("2", 21.1) == []
    assert collect_fresh("3", 22.0, members=(A,)) == []
    assert collect_fresh("4", 23.0) == []


def test_peers_report_of_being_in_galeras_primary_component_stays_valid_while_it_is_a_cluster_member():
    service = SimulatedCluster(0, {name: Node() for name in NAMES}).keepers[A]
    value = {B: f"primary/{CLUSTER_UUID}/?/0/left/1"}
    assert sorted(service._collect_fresh_states({A, B}, value, 0.0)) == [B]
    assert sorted(service._collect_fresh_states({A, B}, value, 900.0)) == [B]
    assert service._collect_fresh_states({A}, value, 901.0) == {}


@pytest.mark.parametrize("seed", range(40))
def test_galera_is_not_bootstrapped_while_one_recovery_service_is_down(seed):
    cluster = build_cluster(seed)
    cluster.nodes[cluster.rng.choice(NAMES)].keeper = False
    cluster.run(ENOUGH_STEPS)
    assert cluster.bootstraps == []


def build_cluster_with_joiner(seed, joiner):
    return build_cluster(seed, **{A: joiner, B: Node("active", status="Primary"), C: Node("active", status="Primary")})


@pytest.mark.parametrize("seed", range(10))
def test_a_database_that_never_connects_after_a_crash_is_restarted(seed):
    cluster = build_cluster_with_joiner(seed, Node("activating", since=1000.0, has_peer=False, hangs=True))
    cluster.run_until_primary(NAMES)
    assert (cluster.primary, cluster.bootstraps) == (list(NAMES), [])


@pytest.mark.parametrize("seed", range(10))
def test_galera_recovery_does_not_interrupt_a_long_state_transfer(seed):
    cluster = build_cluster_with_joiner(seed, Node("activating", since=1000.0, join_seconds=600))
    cluster.run_until_primary(NAMES)
    assert (cluster.primary, cluster.nodes[A].stop_count) == (list(NAMES), 1)
