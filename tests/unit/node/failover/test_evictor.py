"""Three guards decide together which node to evict and when it returns. Only the packet filter is simulated."""

import random
from dataclasses import replace

import pytest

from webha_node.failover import eviction, evictor
from webha_node.failover.eviction_rules import DATABASE_STALLS, SILENT, Eviction, Report, decode_report, find_obstacle
from webha_node.failover.vitals import DISK_HANGS, DISK_SLOW, NO_CPU

NODES = {"web1": "10.0.0.1", "web2": "10.0.0.2", "web3": "10.0.0.3"}
HEALTHY = Report(is_busy=False, obstacle="", pending=dict.fromkeys(NODES, 0))
ROUND_SECONDS = 0.25


class Cluster:
    """The guards, each of which sees the reports that the others sent in their last round."""

    def __init__(self, monkeypatch, folder):
        self.now, self.current, self.members = 1000.0, "", set(NODES)
        self.decisions = dict.fromkeys(NODES, Eviction())
        self.symptoms, self.states, self.sent, self.commands = {}, dict.fromkeys(NODES, HEALTHY), {}, []
        self.random = random.Random(1)  # noqa: S311 -- reproducible on purpose
        monkeypatch.setattr(eviction, "SUSPECT_PATH", folder / "suspect")
        monkeypatch.setattr(eviction, "SHUT_OUT_PATH", folder / "shut-out")
        monkeypatch.setattr(eviction, "read_decision", lambda: self.decisions.get(self.current, Eviction()))
        monkeypatch.setattr(eviction, "apply_decision", lambda new, _: self.decisions.update({self.current: new}))
        monkeypatch.setattr(eviction, "is_filter_missing", lambda: False)
        monkeypatch.setattr(evictor, "start_detached", lambda *argv: self.commands.append((self.current, *argv)))
        monkeypatch.setattr(evictor.time, "monotonic", lambda: self.now)
        self.guards = {name: evictor.Evictor(name, NODES, may_evict=True) for name in NODES}

    def strike(self, name, kind=DISK_HANGS):
        self.symptoms[name] = kind, self.now

    def switch_off(self, name):
        self.members.remove(name)
        del self.guards[name]
        self.sent.pop(name, None)

    def run(self, seconds):
        """Return the node that each guard shuts out afterwards."""
        for _ in range(round(seconds / ROUND_SECONDS)):
            self.now += ROUND_SECONDS
            for name, guard in self.random.sample(list(self.guards.items()), len(self.guards)):
                self.current, own = name, self.states[name]
                if symptom := self.symptoms.get(self.current):
                    own = replace(own, symptoms={symptom[0]: self.now - symptom[1]}, obstacle="it has trouble too")
                members = self.members - {guard.decision.node}
                guard.run_round(self.now, self.sent | {self.current: own}, members if len(members) > 1 else None)
                self.sent[self.current] = decode_report(replace(own, vote=guard.vote, eviction=guard.decision).encode())
        return {name: self.decisions[name].node for name in self.guards if self.decisions[name].node}


@pytest.fixture
def cluster(monkeypatch, tmp_path):
    return Cluster(monkeypatch, tmp_path)


EVICTED = {"web1": "web3", "web2": "web3"}


@pytest.mark.parametrize(
    ("kind", "seconds"), [(DISK_HANGS, 5), (DISK_SLOW, 10), (NO_CPU, 8), (DATABASE_STALLS, 12), (SILENT, 10)]
)
def test_both_other_nodes_evict_a_node_once_its_symptom_has_lasted(cluster, kind, seconds):
    cluster.states["web1"] = replace(HEALTHY, is_held_up=True)
    cluster.strike("web3", kind)
    assert cluster.run(seconds - 0.5) == {}
    assert cluster.run(1.5) == EVICTED
    assert cluster.run(3600) == EVICTED
    assert cluster.guards["web3"].shut_out_since is not None


@pytest.mark.parametrize("kind", [NO_CPU, SILENT])
def test_starved_or_silent_node_stays_while_nobody_waits_for_it(cluster, kind):
    cluster.strike("web3", kind)
    assert cluster.run(120) == {}


def test_repeated_stalls_of_four_seconds_evict_nobody(cluster):
    for _ in range(20):
        cluster.strike("web3")
        assert cluster.run(4.5) == {}
        cluster.symptoms.clear()
        assert cluster.run(1) == {}


def test_stall_of_all_nodes_evicts_nobody_even_if_one_recovers_last(cluster):
    for name in NODES:
        cluster.strike(name)
    assert cluster.run(60) == {}
    del cluster.symptoms["web1"], cluster.symptoms["web2"]
    assert cluster.run(4.5) == {}
    assert cluster.run(2) == EVICTED


def test_hung_node_stays_and_is_named_while_another_node_is_off(cluster):
    cluster.switch_off("web2")
    cluster.strike("web3")
    assert cluster.run(120) == {}
    assert eviction.read_suspect() == ("web3", "its disk hangs", "web2 is not in the cluster")


def test_nothing_is_evicted_if_the_setting_is_off(cluster):
    for guard in cluster.guards.values():
        guard.may_evict = False
    cluster.strike("web3")
    assert cluster.run(60) == {}
    assert eviction.read_suspect() == ("web3", "its disk hangs", "")


def test_evicted_node_returns_after_a_healthy_period_that_doubles_each_time_and_is_forgotten_after_a_day(cluster):
    for delay, pause in ((30, 1), (60, 1), (120, 86400), (30, 1)):
        cluster.strike("web3")
        assert cluster.run(20) == EVICTED
        cluster.symptoms.clear()
        assert cluster.run(delay - 1) == EVICTED
        assert cluster.run(2) == {}
        cluster.now += pause


def test_symptom_during_the_healthy_period_starts_it_again(cluster):
    cluster.strike("web3")
    for _ in range(5):
        assert cluster.run(7) == EVICTED
        cluster.symptoms.clear()
        assert cluster.run(25) == EVICTED
        cluster.strike("web3")


def test_administrators_eviction_spreads_and_lasts_until_it_is_ended(cluster):
    cluster.decisions["web1"] = Eviction(1, "web3")
    assert cluster.run(600) == EVICTED
    cluster.decisions["web2"] = cluster.decisions["web2"].end()
    assert cluster.run(1) == {}


def test_node_whose_own_corosync_is_down_does_not_end_an_eviction_that_a_majority_keeps(cluster):
    cluster.current, cluster.decisions["web1"] = "web1", Eviction(1, "web3")
    reports = {"web1": HEALTHY, "web2": replace(HEALTHY, has_quorum=True, eviction=Eviction(1, "web3"))}
    for second in range(60):
        cluster.guards["web1"].run_round(cluster.now + second, reports, None)
    assert cluster.decisions["web1"].node == "web3"


def test_eviction_ends_when_a_second_node_is_lost(cluster):
    cluster.strike("web3")
    assert cluster.run(7) == EVICTED
    cluster.switch_off("web2")
    assert cluster.run(16) == {}


@pytest.mark.parametrize(("kind", "expected"), [(DISK_SLOW, {}), (DISK_HANGS, EVICTED)])
def test_slow_node_returns_when_another_brick_fails_but_a_hung_one_does_not(cluster, kind, expected):
    cluster.strike("web3", kind)
    assert cluster.run(12) == EVICTED
    cluster.states["web2"] = replace(HEALTHY, pending=None)
    assert cluster.run(20) == expected


@pytest.mark.parametrize(
    ("own", "seconds", "expected"),
    [
        ({"outliers": {"web3": 13}}, 13, EVICTED),
        ({"outliers": {"web3": 600}, "is_busy": True}, 600, {}),
        ({}, 60, {}),
        ({}, 80, EVICTED),
    ],
    ids=["slow brick", "overload, backup or heal", "a minute of packet loss", "slow network"],
)
def test_node_that_all_writes_wait_for_is_evicted_unless_it_is_busy(cluster, own, seconds, expected):
    cluster.states = dict.fromkeys(NODES, replace(HEALTHY, outliers={"web3": seconds}))
    cluster.states["web3"] = replace(HEALTHY, **own)
    assert cluster.run(2) == expected


@pytest.mark.parametrize(
    ("web1", "web2", "obstacle"),
    [
        ({"pending": {"web1": 0, "web2": 0, "web3": 900}}, {}, ""),
        ({"pending": {"web1": 0, "web2": 557, "web3": 0}}, {}, ""),
        (
            {"pending": {"web1": 0, "web2": 5, "web3": 0}},
            {"pending": {"web1": 1, "web2": 0, "web3": 0}},
            "it may have the only copy of some files",
        ),
        ({"may_serve": False}, {}, ""),
        ({"may_serve": False}, {"may_serve": False}, "no other node may take the virtual IP"),
        ({"pending": None}, {}, "the volume would lose its majority"),
        ({}, {"obstacle": "its database is not synced"}, "web2 could not take over: its database is not synced"),
    ],
)
def test_node_stays_if_the_others_lack_a_majority_or_a_complete_copy(web1, web2, obstacle):
    reports = {"web1": replace(HEALTHY, **web1), "web2": replace(HEALTHY, **web2), "web3": HEALTHY}
    assert find_obstacle("web3", NODES, NODES, reports) == obstacle


def test_node_of_five_stays_if_the_volume_needs_its_brick():
    names, bricks = [*NODES, "web4", "web5"], {"web1": HEALTHY, "web3": HEALTHY}
    reports = {name: bricks.get(name, replace(HEALTHY, pending=None)) for name in names}
    assert find_obstacle("web3", names, names, reports) == "the volume would lose its majority"
    assert find_obstacle("web5", names, names, reports) == ""


def test_score_of_a_node_that_stops_proving_its_readiness_is_withdrawn_by_every_node(cluster):
    cluster.run(60)
    assert cluster.commands == []
    cluster.states["web2"] = replace(HEALTHY, proves_readiness=False)
    cluster.run(1)
    assert sorted(cluster.commands) == [
        (name, "attrd_updater", "-n", "webha-ready", "-U", "0", "-d", "0", "--node", "web2") for name in NODES
    ]


@pytest.mark.parametrize("seed", range(20))
def test_random_faults_never_evict_two_nodes_and_always_end_with_all_nodes_back(cluster, seed):
    choices = random.Random(seed)  # noqa: S311 -- reproducible on purpose
    for _ in range(60):
        name = choices.choice(list(NODES))
        if cluster.symptoms.pop(name, None) is None:
            cluster.strike(name, choices.choice([DISK_HANGS, DISK_SLOW]))
        assert len(set(cluster.run(choices.choice([0.25, 2, 5.5, 6, 11])).values())) <= 1
    cluster.symptoms.clear()
    assert cluster.run(max(decision.delay for decision in cluster.decisions.values()) + 1) == {}


@pytest.mark.parametrize("line", [b"", b"[]", b"{}", b'{"symptoms": 1}', b"\xff"])
def test_invalid_report_is_ignored(line):
    assert decode_report(line) is None


@pytest.mark.parametrize("has_quorum", [True, False])
def test_evicted_node_knows_whether_the_others_go_on_and_clears_standby_and_failed_jobs_on_return(cluster, has_quorum):
    cluster.states = dict.fromkeys(NODES, replace(HEALTHY, has_quorum=has_quorum))
    cluster.strike("web3")
    assert cluster.run(8) == EVICTED
    assert eviction.is_shut_out() == has_quorum
    cluster.symptoms.clear()
    cluster.commands.clear()
    assert cluster.run(40) == {}
    assert cluster.commands == [
        ("web3", "crm_standby", "--lifetime", "reboot", "--delete"),
        ("web3", "systemctl", "reset-failed", "webha-*"),
    ]
