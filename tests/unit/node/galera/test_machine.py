"""How the Galera recovery service queries and changes a node, with fake programs."""

import socket
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from tests.unit.stubs import NAMES, fake_program
from webha_node.galera import decisions, machine

ADDRESSES = dict(zip(NAMES, ("10.0.0.133", "10.0.0.134", "10.0.0.135"), strict=True))
CLUSTER_UUID = "772159c2-e6ae-11f1-b424-5a194bf1f37b"
GRASTATE = f"# GALERA saved state\nversion: 2.1\nuuid:    {CLUSTER_UUID}\nseqno:   {{}}\nsafe_to_bootstrap: 0\n"
PRIMARY = f"printf 'wsrep_cluster_status\\tPrimary\\nwsrep_cluster_state_uuid\\t{CLUSTER_UUID}\\n'"
UNIT_PROPERTIES = "ActiveState={}\\nJob=0\\nUnitFileState=enabled\\nInactiveEnterTimestampMonotonic=42\\nMainPID=0"


@pytest.fixture
def node(tmp_path, monkeypatch):
    """A node whose mariadbd has crashed, and whose peers refuse connections to the Galera port."""
    programs, data, runtime_dir = tmp_path / "bin", tmp_path / "mysql", tmp_path / "run"
    data.mkdir()
    runtime_dir.mkdir()
    (data / "grastate.dat").write_text(GRASTATE.format(-1))
    (data / "grastate.dat").chmod(0o660)
    monkeypatch.setenv("PATH", f"{programs}:/usr/bin:/bin")
    monkeypatch.setattr(machine, "DATA_DIR", data)
    monkeypatch.setattr(machine, "RUNTIME_DIR", runtime_dir)
    monkeypatch.setattr(machine, "is_mariadb_running", lambda: False)
    monkeypatch.setattr(machine, "is_galera_port_closed", lambda _address: True)
    monkeypatch.setattr(machine.os, "statvfs", lambda _: SimpleNamespace(f_bavail=9**9, f_frsize=4096, f_files=0))
    set_unit_state(programs, "failed")
    fake_program(programs, "galera_new_cluster", f"echo new >> {tmp_path}/done")
    fake_program(programs, "runuser", f"echo '--wsrep_start_position={CLUSTER_UUID}:12,0-1-3'")
    return SimpleNamespace(
        machine=machine.Machine(NAMES[0], ADDRESSES),
        programs=programs,
        data=data,
        done=tmp_path / "done",
        runtime_dir=runtime_dir,
    )


def set_unit_state(programs, unit):
    fake_program(programs, "systemctl", f'[ "$1" = show ] && printf "{UNIT_PROPERTIES.format(unit)}\\n"; true')


def wait_for_position(machine):
    for _ in range(100):
        position = machine.collect_recovered_position()
        if position is not None:
            return position
        time.sleep(0.02)
    raise AssertionError("galera_recovery does not end")


def test_galera_recovery_reads_the_systemd_state_and_grastate_file_of_a_failed_mariadb(node):
    observation = node.machine.observe_database()
    assert (observation.unit, observation.stopped_at, observation.enabled, observation.queued) == (
        "failed",
        "42",
        True,
        False,
    )
    assert (observation.grastate, observation.room, observation.job) == ((CLUSTER_UUID, -1, False), True, "")


def test_galera_recovery_reads_the_cluster_status_and_uuid_of_a_running_mariadb(node):
    set_unit_state(node.programs, "active")
    fake_program(node.programs, "mariadb", PRIMARY)
    observation = node.machine.observe_database()
    assert (observation.status, observation.uuid) == ("Primary", CLUSTER_UUID)


@pytest.mark.parametrize(
    ("answer", "unit"),
    [
        (PRIMARY, "active"),
        ("exit 1", "failed"),
        (PRIMARY.replace("Primary", "non-Primary"), "failed"),
        (PRIMARY.replace(CLUSTER_UUID, "another"), "failed"),
    ],
)
def test_galera_recovery_skips_the_systemd_query_while_mariadb_keeps_reporting_the_same_primary_cluster(
    node, answer, unit
):
    set_unit_state(node.programs, "active")
    fake_program(node.programs, "mariadb", PRIMARY)
    node.machine.observe_database()
    set_unit_state(node.programs, "failed")
    fake_program(node.programs, "mariadb", answer)
    assert node.machine.observe_database().unit == unit


def test_database_state_is_unknown_if_mariadb_does_not_answer(node):
    set_unit_state(node.programs, "active")
    fake_program(node.programs, "mariadb", "exit 1")
    assert decisions.derive_database_state(node.machine.observe_database(), "", None, False).kind == "unknown"


@pytest.mark.parametrize("body", ["exit 1", "kill $$"])
def test_database_state_is_unknown_if_systemctl_fails(node, body):
    fake_program(node.programs, "systemctl", body)
    assert decisions.derive_database_state(node.machine.observe_database(), "", None, False).kind == "unknown"


def test_recovered_galera_seqno_is_returned_only_once_together_with_the_time_mariadb_stopped(node):
    node.machine.observe_database()
    node.machine.start_position_recovery()
    assert wait_for_position(node.machine) == decisions.RecoveredPosition("42", CLUSTER_UUID, 12)
    assert node.machine.collect_recovered_position() is None


@pytest.mark.parametrize("body", ["exit 1", "echo", f"echo '--wsrep_start_position={CLUSTER_UUID}:-1'"])
def test_failed_wsrep_recover_run_yields_no_galera_seqno(node, body):
    fake_program(node.programs, "runuser", body)
    node.machine.observe_database()
    node.machine.start_position_recovery()
    assert wait_for_position(node.machine) == decisions.RecoveredPosition("42")


def test_wsrep_recover_is_not_started_while_mariadb_runs(node, monkeypatch):
    monkeypatch.setattr(machine, "is_mariadb_running", lambda: True)
    node.machine.observe_database()
    node.machine.start_position_recovery()
    assert node.machine.job_process is None


@pytest.mark.parametrize(
    ("method", "arguments"), [("start_position_recovery", ()), ("start_database", (False,)), ("bootstrap_cluster", ())]
)
@pytest.mark.parametrize(
    ("content", "is_running", "is_kept"),
    [
        pytest.param(b"", False, False, id="empty"),
        pytest.param(bytes(12288), False, False, id="only zeros"),
        pytest.param(bytes(12288), True, True, id="being created"),
        pytest.param(b"\xfe\x23\x05\x74" + bytes(24572), False, True, id="complete"),
        pytest.param(bytes(12288) + b"\x07", False, True, id="damaged header"),
    ],
)
def test_only_a_blank_tc_log_is_removed_before_mariadb_starts(
    node, monkeypatch, *, method, arguments, content, is_running, is_kept
):
    monkeypatch.setattr(machine, "is_mariadb_running", lambda: is_running)
    (node.data / "tc.log").write_bytes(content)
    getattr(node.machine, method)(*arguments)
    if node.machine.job_process:
        node.machine.job_process.communicate()
    assert (node.data / "tc.log").exists() == is_kept


def test_galera_bootstrap_sets_safe_to_bootstrap_and_keeps_the_grastate_file_mode(node):
    node.machine.observe_database()
    node.machine.bootstrap_cluster()
    node.machine.job_process.wait()
    path = node.data / "grastate.dat"
    assert path.read_text() == GRASTATE.format(-1).replace("bootstrap: 0", "bootstrap: 1")
    assert path.stat().st_mode & 0o777 == 0o660
    assert node.done.read_text() == "new\n"


@pytest.mark.parametrize("text", ["", "\0" * 113, GRASTATE.format(-1).replace(CLUSTER_UUID, decisions.NO_HISTORY_UUID)])
def test_bootstrap_restores_a_lost_cluster_uuid_and_makes_the_others_take_a_full_copy(node, text):
    (node.data / "grastate.dat").write_text(text)
    (node.data / "galera.cache").touch()
    assert not node.machine.observe_database().grastate.has_history
    node.machine.bootstrap_cluster(CLUSTER_UUID)
    node.machine.job_process.wait()
    assert node.machine.observe_database().grastate == (CLUSTER_UUID, -1, True)
    assert not (node.data / "galera.cache").exists()


@pytest.mark.parametrize(
    ("names", "expected"),
    [("", False), ("gvwstate.dat", True), ("wsrep_interrupted", True), ("gvwstate.dat .sst", False)],
)
def test_crash_as_a_member_is_told_apart_from_an_eviction_and_from_a_state_transfer(node, names, expected):
    for name in names.split():
        (node.data / name).touch()
    assert node.machine.observe_database().was_interrupted == expected


def test_galera_bootstrap_is_skipped_if_a_peers_galera_port_may_be_open(node, monkeypatch, capsys):
    monkeypatch.setattr(machine, "is_galera_port_closed", lambda address: address != "10.0.0.135")
    node.machine.observe_database()
    node.machine.bootstrap_cluster()
    assert node.machine.job_process is None
    assert "safe_to_bootstrap: 0" in (node.data / "grastate.dat").read_text()
    assert NAMES[2] in capsys.readouterr().out


def test_galera_recovery_service_remembers_after_its_own_restart_that_it_stopped_mariadb(node):
    node.machine.save_requested_stop("42")
    assert machine.Machine(NAMES[0], ADDRESSES).load_requested_stop() == "42"
    (node.runtime_dir / "galera-keeper.json").write_text("")
    assert node.machine.load_requested_stop() == ""


def test_galera_recovery_logs_a_repeated_status_message_only_once_and_saves_the_latest_to_a_file(node, capsys):
    for reason in ("one", "one", "two", "two"):
        node.machine.log_reason(reason)
    assert capsys.readouterr().out == "one\ntwo\n"
    assert (node.runtime_dir / "galera-keeper.said").read_text() == "two\n"


def test_galera_recovery_reads_cluster_members_and_shares_database_states_through_pacemaker(node):
    fake_program(node.programs, "crm_node", "echo 'nodoha nodoha2 '")
    fake_program(node.programs, "attrd_updater", """echo 'name="webha-galera" host="nodoha" value="x/1"'""")
    assert node.machine.read_members_and_states() == ({"nodoha", "nodoha2"}, {"nodoha": "x/1"})
    assert node.machine.publish_state("x")


def test_galera_recovery_sees_no_nodes_and_cannot_share_its_database_state_while_pacemaker_is_down(node):
    assert node.machine.read_members_and_states() == (set(), {})
    assert not node.machine.publish_state("x")


@pytest.mark.parametrize(("method", "keeps_running"), [("bootstrap_cluster", True), ("start_position_recovery", False)])
def test_timeout_kills_a_wsrep_recover_run_but_never_a_galera_bootstrap(node, method, keeps_running):
    """galera_new_cluster clears its flag when it exits. If it were killed, every later start would bootstrap."""
    for program in ("galera_new_cluster", "runuser"):
        fake_program(node.programs, program, "exec sleep 60")
    node.machine.observe_database()
    getattr(node.machine, method)()
    process, node.machine.job_deadline = node.machine.job_process, 0
    try:
        node.machine.collect_recovered_position()
        assert (process.poll() is None) is keeps_running
    finally:
        process.kill()
        process.wait()


def test_only_an_established_connection_from_another_address_counts_as_a_galera_peer(monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as server:
        monkeypatch.setattr(machine, "GALERA_PORT", server.getsockname()[1])
        table = Path("/proc/net/tcp")
        assert not machine.has_peer_connection(table.read_text())
        with socket.create_connection(server.getsockname()):
            assert not machine.has_peer_connection(table.read_text()), "Galera also connects to its own address"
        with socket.create_connection(server.getsockname(), source_address=("127.0.0.2", 0)):
            assert machine.has_peer_connection(table.read_text())
