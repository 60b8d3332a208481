"""Tell a deliberate stop of Corosync in maintenance mode (a detach) from a crash."""

import os

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import detach
from webha_node.system import maintenance, reachability

NODES = {"nodoha": "10.0.0.133", "nodoha2": "10.0.0.134", "nodoha3": "10.0.0.135"}
VIP = "10.0.0.250"
PEERS = {"nodoha2", "nodoha3"}
STOPPED, RUNNING = "ActiveState=inactive\nResult=success", "ActiveState=active\nResult=success"
KILLED = "ActiveState=failed\nResult=signal"


def build_cib(*sets):
    return "<cib><configuration><crm_config>" + "".join(sets) + "</crm_config></configuration></cib>"


def build_property_set(value, name="maintenance-mode", rule=""):
    return f'<cluster_property_set id="a">{rule}<nvpair id="b" name="{name}" value="{value}"/></cluster_property_set>'


@pytest.fixture
def configure_node(tmp_path, monkeypatch):
    """Return a function that sets Corosync's unit state, the CIB, the unreachable nodes and arping's exit code."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(detach, "COROSYNC_RESULT_PATH", tmp_path / "corosync.ended")
    monkeypatch.setattr(maintenance, "CIB_PATH", tmp_path / "cib.xml")
    fake_program(tmp_path, "ip", f"echo '2: eth0    inet {VIP}/24 scope global secondary eth0'")
    state = {"away": set(), "conflict": 0, "corosync": STOPPED}
    monkeypatch.setattr(reachability, "is_reachable", lambda address: address not in state["away"])

    def configure(**changes):
        state.update(changes)
        fake_program(tmp_path, "systemctl", f"printf '{state['corosync']}\\n'")
        fake_program(tmp_path, "arping", f"exit {state['conflict']}")
        maintenance.CIB_PATH.write_text(state.get("cib", build_cib(build_property_set("true"))))

    configure()
    return configure


def build_tracker():
    return detach.DetachTracker("nodoha", NODES, VIP)


@pytest.mark.parametrize("state", ["inactive", "deactivating"])
def test_node_may_keep_the_vip_after_a_clean_corosync_stop_in_maintenance_mode(configure_node, state, capsys):
    configure_node(corosync=f"ActiveState={state}\nResult=success")
    assert build_tracker().is_safely_detached(PEERS, set())
    assert "detached in maintenance mode" in capsys.readouterr().out


@pytest.mark.parametrize(
    "state",
    [
        KILLED,
        "ActiveState=activating\nResult=signal",
        "ActiveState=inactive\nResult=timeout",
        "ActiveState=active\nResult=core-dump",
        "ActiveState=maintenance\nResult=success",
        "",
    ],
)
def test_node_may_not_keep_the_vip_after_a_corosync_crash_even_in_maintenance_mode(configure_node, state):
    configure_node(corosync=state)
    assert not build_tracker().is_safely_detached(PEERS, set())


@pytest.mark.parametrize(
    "text",
    [
        build_cib(),
        build_cib(build_property_set("false")),
        build_cib(build_property_set("true", rule="<rule/>")),
        build_cib(build_property_set("true"), build_property_set("false")),
        build_cib(build_property_set("true", name="maintenance")),
        "<cib><configuration>",
        "",
    ],
)
def test_node_may_not_keep_the_vip_if_corosync_is_stopped_outside_maintenance_mode(configure_node, text):
    configure_node(cib=text)
    assert not build_tracker().is_safely_detached(PEERS, PEERS)


@pytest.mark.parametrize("value", ["true", "TRUE", "on", "yes", "y", "1"])
def test_maintenance_mode_accepts_the_same_true_values_as_pacemaker(configure_node, value):
    configure_node(cib=build_cib(build_property_set(value)))
    assert maintenance.is_enabled()


def test_maintenance_mode_is_off_if_the_cib_file_is_missing(configure_node):
    configure_node()
    maintenance.CIB_PATH.unlink()
    assert not maintenance.is_enabled()


@pytest.mark.parametrize(
    ("missing", "departed", "is_detached"),
    [
        (PEERS, PEERS, True),  # all others were stopped cleanly before this one
        (PEERS, {"nodoha2"}, False),  # one was lost
        (PEERS, set(), False),  # a cut network, or a corosync that hangs
        (set(), PEERS, False),  # no node is missing, but Corosync reports no quorum
    ],
)
def test_node_running_corosync_without_quorum_keeps_the_vip_in_maintenance_only_if_the_others_left_cleanly(
    configure_node, missing, departed, is_detached
):
    configure_node(corosync=RUNNING)
    assert build_tracker().is_safely_detached(missing, departed) is is_detached


def test_node_may_keep_the_vip_in_maintenance_mode_after_a_clean_corosync_restart_while_awaiting_quorum(configure_node):
    configure_node(corosync=RUNNING)
    assert not build_tracker().is_safely_detached(PEERS, set())
    detach.COROSYNC_RESULT_PATH.write_text("success\n")
    assert build_tracker().is_safely_detached(PEERS, set()), (
        "also for a restarted guard that never saw Corosync stopped"
    )
    detach.COROSYNC_RESULT_PATH.unlink()  # as the guard does when quorum returns
    assert not build_tracker().is_safely_detached(PEERS, set())


@pytest.mark.parametrize("result", ["signal", "core-dump", "timeout", "watchdog", "exit-code", ""])
def test_node_without_quorum_may_not_keep_the_vip_if_corosync_was_restarted_after_a_crash(configure_node, result):
    configure_node(corosync=RUNNING)
    detach.COROSYNC_RESULT_PATH.write_text(f"{result}\n")
    assert not build_tracker().is_safely_detached(PEERS, set())


@pytest.mark.usefixtures("configure_node")
def test_start_and_end_of_running_without_corosync_in_maintenance_mode_are_each_logged_once(capsys):
    tracker = build_tracker()
    for _ in range(3):
        assert tracker.is_safely_detached(PEERS, set())
    assert capsys.readouterr().out.count("detached in maintenance mode") == 1
    tracker.end_detach()
    tracker.end_detach()
    assert capsys.readouterr().out.count("no longer detached") == 1


@pytest.mark.parametrize(
    ("unreachable", "is_detached"), [({"10.0.0.134"}, True), ({"10.0.0.134", "10.0.0.135"}, False)]
)
def test_node_with_corosync_stopped_for_maintenance_keeps_the_vip_only_while_it_reaches_most_nodes(
    configure_node, unreachable, is_detached
):
    configure_node(away=unreachable)
    assert build_tracker().is_safely_detached(PEERS, set()) is is_detached


@pytest.mark.parametrize("conflict", [1, 2, 127])
def test_node_with_corosync_stopped_may_not_keep_the_vip_if_another_host_answers_for_it_or_arping_fails(
    configure_node, conflict
):
    configure_node(conflict=conflict)
    assert not build_tracker().is_safely_detached(PEERS, set())
    configure_node(conflict=0)
    assert build_tracker().is_safely_detached(PEERS, set())


def test_vip_is_kept_for_a_one_second_grace_period_after_a_corosync_crash_and_the_period_can_be_reset(
    configure_node, monkeypatch
):
    clock = [100.0]
    monkeypatch.setattr(detach.time, "monotonic", lambda: clock[0])
    configure_node(corosync=KILLED)
    tracker = build_tracker()
    for now, is_kept in ((100.0, True), (100.9, True), (101.1, False), (102.0, False)):
        clock[0] = now
        assert tracker.can_keep_vip(PEERS, set()) is is_kept
    tracker.reset_grace_period(has_quorum=False)
    assert tracker.can_keep_vip(PEERS, set())
    configure_node(corosync=STOPPED)
    assert tracker.can_keep_vip(PEERS, set())
    assert tracker.detached
    tracker.reset_grace_period(has_quorum=True)
    assert not tracker.detached
