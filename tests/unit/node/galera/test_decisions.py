"""What the Galera recovery service decides in each situation, and how it parses a node's state."""

import pytest

from tests.unit.stubs import NAMES
from webha_node.galera import decisions, grastate, machine
from webha_node.galera.decisions import DatabaseState, LocalObservation, RecoveredPosition
from webha_node.system import attributes, reachability

A, B, C = NAMES
CLUSTER_UUID = "772159c2-e6ae-11f1-b424-5a194bf1f37b"
OTHER_UUID = "0a0a0a0a-e6ae-11f1-b424-5a194bf1f37b"
NO_HISTORY_UUID = grastate.NO_HISTORY_UUID
LONG_SECONDS = 1000.0

PRIMARY = DatabaseState("primary", CLUSTER_UUID)
WAITING = DatabaseState("waiting", CLUSTER_UUID)
OUTSIDE = DatabaseState("outside", CLUSTER_UUID, will="wants")


def down(seqno=7, uuid=CLUSTER_UUID, safe=False, will="wants"):
    return DatabaseState("down", uuid, seqno, safe, will)


def claim(seqno=7):
    return DatabaseState("claim", CLUSTER_UUID, seqno, False, "wants")


def build_view(own, second, third, *, name=A, settled=LONG_SECONDS, members=NAMES, **changes):
    states = {node: state for node, state in zip(NAMES, (own, second, third), strict=True) if state is not None}
    return decisions.ClusterView(name, NAMES, frozenset(members), states, settled=settled, **changes)


def decide_actions(*states, **changes):
    """Return each node's action, or None for a node whose recovery service publishes no state."""
    return [
        decisions.decide_next_action(build_view(*states, name=name, **changes)).action
        if states[index] is not None
        else None
        for index, name in enumerate(NAMES)
    ]


SITUATIONS = {
    "all are in the primary component": ((PRIMARY, PRIMARY, PRIMARY), ["nothing"] * 3),
    "all wait for each other": ((WAITING, WAITING, WAITING), ["stop"] * 3),
    "all are active in a component that serves nothing": ((OUTSIDE, OUTSIDE, OUTSIDE), ["stop"] * 3),
    "one waits, two gave up": ((WAITING, down(7), down(7)), ["stop", "nothing", "nothing"]),
    "one crashed beside two survivors": ((down(None), WAITING, OUTSIDE), ["recover", "stop", "stop"]),
    "crashed, no position is read yet": ((down(None), down(None), down(None)), ["recover"] * 3),
    "one has still to read its position": ((down(9), down(None), down(7)), ["nothing", "recover", "nothing"]),
    "one reads its position": ((down(9), DatabaseState("recovering", CLUSTER_UUID), down(7)), ["nothing"] * 3),
    "one stops": ((down(9), DatabaseState("stopping", CLUSTER_UUID), down(7)), ["nothing"] * 3),
    "the most advanced is the first": ((down(9), down(8), down(7)), ["claim", "nothing", "nothing"]),
    "the most advanced is the last": ((down(7), down(8), down(9)), ["nothing", "nothing", "claim"]),
    "all are equal": ((down(7), down(7), down(7)), ["claim", "nothing", "nothing"]),
    "seqno 0 is a position": ((down(0), down(0), down(0)), ["claim", "nothing", "nothing"]),
    "equal, and one was the last to leave": ((down(7), down(7, safe=True), down(7)), ["nothing", "claim", "nothing"]),
    "safe to bootstrap, yet behind": ((down(7, safe=True), down(8), down(7)), ["nothing", "claim", "nothing"]),
    "the most advanced was stopped by a person": ((down(9, will="left"), down(8), down(8)), ["nothing"] * 3),
    "one as advanced was stopped by a person": (
        (down(9, will="left"), down(9), down(8)),
        ["nothing", "claim", "nothing"],
    ),
    "all were stopped by a person": ((down(7, will="left"),) * 3, ["nothing"] * 3),
    "stopped by a person, and no position on disk": ((down(None, will="left"), WAITING, down(7)), ["nothing"] * 3),
    "the most advanced has a full disk": ((down(9, will="held"), down(8), down(8)), ["nothing"] * 3),
    "one as advanced has a full disk": ((down(9, will="held"), down(9), down(8)), ["nothing", "claim", "nothing"]),
    "two clusters": ((down(9), down(9), down(9, OTHER_UUID)), ["nothing"] * 3),
    "two clusters, still waiting": ((WAITING, WAITING, DatabaseState("waiting", OTHER_UUID)), ["nothing"] * 3),
    "one has no history": ((down(9), down(9), down(None, NO_HISTORY_UUID)), ["nothing", "nothing", "recover"]),
    "nobody has a history": ((down(None, NO_HISTORY_UUID),) * 3, ["recover"] * 3),
    "one was never a member": ((down(9), down(9), down(None, "")), ["nothing"] * 3),
    "one position cannot be read": ((down(9), down(9), DatabaseState("unknown")), ["nothing"] * 3),
    "one is silent": ((down(9), down(9), None), ["nothing", "nothing", None]),
    "two are silent": ((down(9, safe=True), None, None), ["nothing", None, None]),
    "one is silent, the others wait": ((WAITING, WAITING, None), ["nothing", "nothing", None]),
    "one starts": ((WAITING, WAITING, DatabaseState("starting", CLUSTER_UUID)), ["nothing"] * 3),
    "one is bootstrapping": ((DatabaseState("bootstrapping", CLUSTER_UUID), down(7), WAITING), ["nothing"] * 3),
    "another claims": ((down(9), down(8), claim(8)), ["nothing"] * 3),
    "a primary, and both others failed": ((PRIMARY, down(7), down(None)), ["nothing", "start", "nothing"]),
    "a primary, one joins": ((PRIMARY, WAITING, down(7)), ["nothing"] * 3),
    "a primary, one starts": ((PRIMARY, DatabaseState("starting", CLUSTER_UUID), down(7)), ["nothing"] * 3),
    "a primary, one is held back": ((PRIMARY, down(7, will="held"), down(7)), ["nothing", "nothing", "start"]),
    "a primary, one was stopped by a person": (
        (down(7, will="left"), PRIMARY, down(7)),
        ["nothing", "nothing", "start"],
    ),
    "a primary, one has another cluster's data": (
        (down(7, OTHER_UUID), PRIMARY, down(7)),
        ["nothing", "nothing", "start"],
    ),
    "a primary, a transfer was cut off": (
        (down(None, NO_HISTORY_UUID), PRIMARY, PRIMARY),
        ["start", "nothing", "nothing"],
    ),
    "a primary, one was never a member": ((down(None, ""), PRIMARY, PRIMARY), ["nothing"] * 3),
    "two primary components": ((PRIMARY, DatabaseState("primary", OTHER_UUID), down(7)), ["nothing"] * 3),
    "a primary, one silent": ((PRIMARY, None, down(7)), ["nothing", None, "start"]),
    "a claim came too late": ((PRIMARY, claim(), down(7)), ["nothing", "start", "nothing"]),
    "a primary, one unknown": ((PRIMARY, DatabaseState("unknown"), down(7)), ["nothing", "nothing", "start"]),
}


@pytest.mark.parametrize(("states", "expected"), SITUATIONS.values(), ids=SITUATIONS)
def test_galera_recovery_decides_from_all_database_states_which_node_waits_stops_starts_or_bootstraps(states, expected):
    assert decide_actions(*states) == expected


@pytest.mark.parametrize(("states", "_"), SITUATIONS.values(), ids=SITUATIONS)
@pytest.mark.parametrize("members", [(A,), (A, B), (B, C), ()])
def test_galera_recovery_does_nothing_if_there_is_no_primary_component_and_a_node_is_missing(states, _, members):
    if not any(state is not None and state.kind == "primary" for state in states):
        assert set(decide_actions(*states, members=members)) <= {"nothing", None}


@pytest.mark.parametrize(("states", "_"), SITUATIONS.values(), ids=SITUATIONS)
def test_galera_recovery_gives_a_reason_for_each_decision_and_picks_at_most_one_node_to_bootstrap(states, _):
    decided = [
        decisions.decide_next_action(build_view(*states, name=name))
        for name, state in zip(NAMES, states, strict=True)
        if state is not None
    ]
    assert all(decision.reason for decision in decided)
    assert [decision.action for decision in decided].count("claim") <= 1
    assert "bootstrap" not in [decision.action for decision in decided]


@pytest.mark.parametrize(("settled", "action"), [(0.0, "nothing"), (29.0, "nothing"), (30.0, "stop")])
def test_galera_recovery_stops_databases_that_have_waited_30_seconds_for_a_primary_component(settled, action):
    assert decide_actions(WAITING, WAITING, WAITING, settled=settled) == [action] * 3


@pytest.mark.parametrize(("settled", "action"), [(0.0, "nothing"), (5.0, "nothing"), (6.0, "claim")])
def test_most_advanced_node_announces_a_galera_bootstrap_after_all_databases_are_down_for_6_seconds(settled, action):
    assert decide_actions(down(9), down(8), down(8), settled=settled)[0] == action


def test_node_bootstraps_galera_only_after_its_announcement_to_the_other_nodes_is_confirmed():
    states = (claim(9), down(8), down(9))
    assert decisions.decide_next_action(build_view(*states)).action == "claim"
    assert decisions.decide_next_action(build_view(*states, confirmed=True)).action == "bootstrap"


@pytest.mark.parametrize("other", [claim(9), down(10), down(None), WAITING, PRIMARY, DatabaseState("unknown"), None])
def test_node_cancels_its_announced_galera_bootstrap_if_another_nodes_database_state_changes(other):
    assert decisions.decide_next_action(build_view(claim(9), down(8), other, confirmed=True)).action not in (
        "bootstrap",
        "claim",
    )


@pytest.mark.parametrize(("outside", "action"), [(0.0, "nothing"), (59.0, "nothing"), (60.0, "rejoin")])
def test_mariadb_outside_a_running_primary_component_is_restarted_after_a_minute(outside, action):
    assert decisions.decide_next_action(build_view(OUTSIDE, PRIMARY, PRIMARY, outside=outside)).action == action


@pytest.mark.parametrize(
    ("own", "others"),
    [
        (DatabaseState("outside", OTHER_UUID, will="wants"), (PRIMARY, PRIMARY)),
        (DatabaseState("outside", CLUSTER_UUID, will="held"), (PRIMARY, PRIMARY)),
        (OUTSIDE, (PRIMARY, WAITING)),
        (WAITING, (PRIMARY, PRIMARY)),
    ],
)
def test_mariadb_is_not_restarted_to_rejoin_if_it_has_other_cluster_data_is_paused_or_a_node_is_joining(own, others):
    assert decisions.decide_next_action(build_view(own, *others, outside=LONG_SECONDS)).action == "nothing"


ON_DISK = (CLUSTER_UUID, 12, True)
CRASHED = (CLUSTER_UUID, -1, False)


@pytest.mark.parametrize(
    ("observation", "state"),
    [
        (LocalObservation("active", status="Primary", uuid=CLUSTER_UUID), PRIMARY),
        (LocalObservation("active", status="non-Primary", grastate=CRASHED), OUTSIDE),
        (LocalObservation("active", status="disconnected", grastate=CRASHED), OUTSIDE),
        (LocalObservation("active", status=None, grastate=CRASHED), DatabaseState("unknown")),
        (LocalObservation("activating", grastate=CRASHED), DatabaseState("starting", CLUSTER_UUID)),
        (LocalObservation("activating", listens=True, grastate=CRASHED), WAITING),
        (
            LocalObservation("activating", listens=True, new_cluster=True, grastate=CRASHED),
            DatabaseState("bootstrapping", CLUSTER_UUID),
        ),
        (LocalObservation("deactivating", grastate=CRASHED), DatabaseState("stopping", CLUSTER_UUID)),
        (LocalObservation("inactive", queued=True, grastate=CRASHED), DatabaseState("starting", CLUSTER_UUID)),
        (LocalObservation("failed", grastate=ON_DISK), down(12, safe=True)),
        (LocalObservation("failed", grastate=ON_DISK, enabled=False), down(12, safe=True, will="left")),
        (LocalObservation("failed", grastate=ON_DISK, room=False), down(12, safe=True, will="held")),
        (LocalObservation("failed", grastate=CRASHED), down(None)),
        (LocalObservation("failed", grastate=CRASHED, job="recovering"), DatabaseState("recovering", CLUSTER_UUID)),
        (LocalObservation("failed", grastate=CRASHED, stopped_at="5"), down(9)),
        (LocalObservation("failed", grastate=(OTHER_UUID, -1, False), stopped_at="5"), DatabaseState("unknown")),
        (LocalObservation("failed", grastate=CRASHED, stopped_at="6"), DatabaseState("unknown")),
        (LocalObservation("failed", grastate=None), DatabaseState("unknown")),
        (LocalObservation("failed", grastate=()), down(None, "")),
        (LocalObservation("inactive", grastate=ON_DISK), down(12, safe=True, will="left")),
        (LocalObservation("inactive", grastate=ON_DISK, stopped_at="3"), down(12, safe=True)),
    ],
)
def test_database_state_is_derived_from_the_systemd_unit_galera_status_and_grastate(observation, state):
    position = {"5": RecoveredPosition("5", CLUSTER_UUID, 9), "6": RecoveredPosition("6")}.get(observation.stopped_at)
    assert decisions.derive_database_state(observation, "3", position, False) == state


def test_galera_seqno_recovered_before_mariadb_last_stopped_is_ignored_as_outdated():
    assert decisions.derive_database_state(
        LocalObservation("failed", grastate=CRASHED, stopped_at="8"), "", RecoveredPosition("5", CLUSTER_UUID, 9), False
    ) == down(None)


def test_failed_mariadb_is_marked_as_on_hold_during_the_pause_between_start_attempts():
    assert decisions.derive_database_state(LocalObservation("failed", grastate=ON_DISK), "", None, True).will == "held"


@pytest.mark.parametrize("state", [PRIMARY, WAITING, down(None), down(0), down(9, "", safe=True), claim()])
def test_database_state_round_trips_through_its_pacemaker_attribute(state):
    assert decisions.parse_database_state(state.to_attribute_value("1fx3")) == state
    assert state.to_attribute_value("1") != state.to_attribute_value("2")


@pytest.mark.parametrize(
    "text", ["", "primary", f"down/{CLUSTER_UUID}/x/0/wants/1", f"down/{CLUSTER_UUID}/-1/0/wants/1", "🜁"]
)
def test_invalid_database_state_attribute_parses_as_unknown(text):
    assert decisions.parse_database_state(text) == DatabaseState("unknown")


@pytest.mark.parametrize(
    "text",
    [
        f'name="webha-galera" host="{A}" value="x/1"\nname="webha-galera" host="{B}" value="y"\n',
        f'scope="status" name="webha-galera" host="{A}" value="x/1"\nname="webha-galera" host="{B}" value="y"',
        f'<result>\n  <attribute name="webha-galera" value="x/1" host="{A}"/>\n'
        f'  <attribute name="webha-galera" value="y" host="{B}"/>\n</result>',
    ],
)
def test_attrd_updater_output_is_parsed_in_text_and_xml_formats(text):
    assert attributes.parse_attrd_output(text, "webha-galera") == {A: "x/1", B: "y"}


def test_grastate_file_is_parsed_and_a_damaged_one_is_rejected():
    text = f"# GALERA saved state\nversion: 2.1\nuuid:    {CLUSTER_UUID}\nseqno:   -1\nsafe_to_bootstrap: 1\n"
    assert grastate.parse_grastate(text) == (CLUSTER_UUID, -1, True)
    for damaged in (text.replace("-1", ""), ""):
        with pytest.raises(ValueError, match="damaged"):
            grastate.parse_grastate(damaged)


def test_galera_listener_is_detected_in_the_kernel_tcp_table():
    head = "  sl  local_address rem_address   st\n"
    assert machine.has_galera_listener(head + "   0: 00000000:11D7 00000000:0000 0A 0\n")
    assert not machine.has_galera_listener(head + "   0: 00000000:11D7 0100007F:0050 01 0\n")
    assert not machine.has_galera_listener(head + "   0: 00000000:0CEA 00000000:0000 0A 0\n")


def test_galera_port_counts_as_closed_only_if_the_connection_is_refused(monkeypatch):
    def is_closed_after(error):
        def connect(*_args, **_kwargs):
            raise error

        monkeypatch.setattr(reachability.socket, "create_connection", connect)
        return machine.is_galera_port_closed("10.0.0.134")

    assert is_closed_after(ConnectionRefusedError())
    assert not is_closed_after(TimeoutError())
    assert not is_closed_after(OSError("no route to host"))
