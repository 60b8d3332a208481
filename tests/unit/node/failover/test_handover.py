"""What a node's shutdown waits for, and which processes it stops."""

import os
from types import SimpleNamespace

import pytest

from tests.unit.stubs import fake_program
from webha_node.failover import handover
from webha_node.system import commands


@pytest.fixture
def run_handover(tmp_path, monkeypatch):
    """Run the handover in the systemd state ``system``, with a VIP that stays for ``checks`` checks.

    Return the commands that it ran.
    """

    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(handover.maintenance, "CIB_PATH", tmp_path / "cib.xml")

    def fake_logged_program(name, body):
        fake_program(tmp_path, name, f'echo "{name} $*" >> {tmp_path}/done\n{body}')

    def run(system="stopping", *, checks=0, bricks=1, clock=None, can_count=True, address="10.0.0.250"):
        def is_vip_local(_vip):
            with (tmp_path / "done").open("a") as log:
                log.write("look\n")
            return (tmp_path / "done").read_text().count("look") <= checks

        monkeypatch.setattr(handover, "is_vip_local", is_vip_local)
        fake_logged_program("systemctl", f"echo {system}")
        fake_logged_program("pkill", f"exit {0 if bricks else 1}")
        fake_logged_program(
            "pgrep", f"[ $(grep -c ^pgrep {tmp_path}/done) -lt {bricks} ] || exit 1" if can_count else "exit 3"
        )
        ticks = iter(range(1, 1000))
        time = SimpleNamespace(monotonic=lambda: (clock or 0) * next(ticks), sleep=lambda _: None)
        for module in (handover, commands):
            monkeypatch.setattr(module, "time", time)
        handover.main(handover.Values("nodoha", address, 30))
        return (tmp_path / "done").read_text().splitlines()

    return run


def filter_commands(commands, *names):
    return [line for line in commands if line.split()[0] in names]


@pytest.mark.parametrize(("system", "programs"), [("stopping", ["grace", "pkill"]), ("running", [])])
def test_shutdown_behind_a_load_balancer_hands_over_traffic_before_stopping_the_brick(
    run_handover, monkeypatch, tmp_path, system, programs
):
    fake_program(tmp_path, "grace", f"echo grace $1 >> {tmp_path}/done")
    monkeypatch.setattr(handover.departure, "main", lambda values, _: commands.run("grace", str(values.grace)))
    lines = run_handover(system, checks=100, address=handover.MARKER_ADDRESS)
    assert [line.split()[0] for line in filter_commands(lines, "grace", "pkill")] == programs
    assert len(filter_commands(lines, "look")) == 1, "Pacemaker still runs, so nothing moves by itself"


def test_shutdown_waits_for_the_vip_to_move_before_stopping_the_brick(run_handover):
    commands = run_handover(checks=3)
    assert [line.split()[0] for line in commands] == ["look"] * 4 + ["systemctl", "pkill", "pgrep"]
    assert filter_commands(commands, "pkill") == ["pkill -TERM -x glusterfsd"]


def test_shutdown_in_maintenance_mode_does_not_wait_for_the_vip_to_move(run_handover, monkeypatch):
    monkeypatch.setattr(handover.maintenance, "is_enabled", lambda: True)
    commands = run_handover(checks=3)
    assert len(filter_commands(commands, "look")) == 1
    assert filter_commands(commands, "pkill") == ["pkill -TERM -x glusterfsd"]


@pytest.mark.parametrize("system", ["running", "degraded", "starting", "maintenance", ""])
def test_stopping_the_vip_handover_service_leaves_the_gluster_brick_running_unless_the_node_shuts_down(
    run_handover, system
):
    commands = run_handover(system, checks=2)
    assert len(filter_commands(commands, "look")) == 3
    assert filter_commands(commands, "pkill", "pgrep") == []


def test_shutdown_waits_at_most_a_minute_for_the_vip_to_move(run_handover):
    commands = run_handover(checks=99, clock=10)
    assert len(filter_commands(commands, "look")) == 6
    assert filter_commands(commands, "pkill") == ["pkill -TERM -x glusterfsd"]


def test_shutdown_does_not_wait_for_brick_processes_if_none_is_running(run_handover):
    assert filter_commands(run_handover(bricks=0), "pkill", "pgrep") == ["pkill -TERM -x glusterfsd"]


def test_shutdown_kills_a_brick_process_that_ignores_sigterm(run_handover):
    commands = filter_commands(run_handover(bricks=99), "pkill", "pgrep")
    assert commands[0] == "pkill -TERM -x glusterfsd"
    assert commands[-1] == "pkill -KILL -x glusterfsd"
    assert len(commands) == 12


def test_shutdown_does_not_kill_a_brick_process_that_exits_slowly(run_handover):
    assert filter_commands(run_handover(bricks=4), "pkill") == ["pkill -TERM -x glusterfsd"]


def test_shutdown_kills_brick_processes_if_pgrep_cannot_confirm_that_they_exited(run_handover):
    assert filter_commands(run_handover(bricks=99, can_count=False), "pkill")[-1] == "pkill -KILL -x glusterfsd"
