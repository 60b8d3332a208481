"""The gate that pauses PHP requests during a snapshot, tested with real locks and real marker files."""

import fcntl
import threading
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from webha_node.backup import consistency, gate


def undo_nothing():
    """Stand in for the callback that discards a snapshot."""


@pytest.fixture(autouse=True)
def control_dir(tmp_path, monkeypatch):
    monkeypatch.setattr(gate, "GATE_LOCK_FILE", tmp_path / "run/gate")
    monkeypatch.setattr(gate, "INSIDE_LOCK_FILE", tmp_path / "run/inside")
    monkeypatch.setattr(consistency, "RETRY_DELAY_SECONDS", 0.05)
    monkeypatch.setattr(consistency, "ANSWER_TIMEOUT_SECONDS", 1.0)
    monkeypatch.setattr(consistency, "MAX_PAUSE_SECONDS", 0.4)
    folder = tmp_path / "volume"
    folder.mkdir()
    return folder


def try_shared_lock(file):
    try:
        fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


@contextmanager
def run_php_request():
    """Hold the locks of a running PHP request (templates/site/gate.part)."""
    with gate._open_lock_file(gate.GATE_LOCK_FILE) as outer, gate._open_lock_file(gate.INSIDE_LOCK_FILE) as inside:
        for file in (outer, inside):
            while not try_shared_lock(file):
                time.sleep(0.005)
        fcntl.flock(outer, fcntl.LOCK_UN)
        yield


def test_lock_files_that_pause_php_for_backups_are_world_readable_even_if_mariadb_made_their_directory():
    gate.GATE_LOCK_FILE.parent.mkdir(mode=0o770)
    gate.close_gate(1).open()
    assert [
        path.stat().st_mode & 0o777 for path in (gate.GATE_LOCK_FILE.parent, gate.GATE_LOCK_FILE, gate.INSIDE_LOCK_FILE)
    ] == [0o755, 0o644, 0o644]


def test_pausing_php_for_a_backup_waits_for_running_requests_to_finish():
    finish, entered = threading.Event(), threading.Event()

    def send_request():
        with run_php_request():
            entered.set()
            finish.wait()

    thread = threading.Thread(target=send_request, daemon=True)
    thread.start()
    entered.wait()
    assert gate.close_gate(0.05) is None
    threading.Timer(0.1, finish.set).start()
    closed_gate = gate.close_gate(2)
    assert closed_gate is not None
    thread.join()
    assert closed_gate.open() >= 0.09


def test_new_php_requests_wait_until_the_backup_pause_ends():
    closed_gate = gate.close_gate(0.1)
    entered = threading.Event()

    def send_request():
        with run_php_request():
            entered.set()

    thread = threading.Thread(target=send_request, daemon=True)
    thread.start()
    assert not entered.wait(0.1)
    closed_gate.open()
    assert entered.wait(2)
    thread.join()


def test_lock_files_that_pause_php_for_backups_are_created_with_mode_644():
    gate.close_gate(0.1).open()
    assert {oct(path.stat().st_mode & 0o777) for path in (gate.GATE_LOCK_FILE, gate.INSIDE_LOCK_FILE)} == {"0o644"}


class ActiveNode(threading.Thread):
    """The active node, which answers pause requests while another node creates a restore point."""

    def __init__(self, folder):
        super().__init__(daemon=True)
        self.folder, self.stopped, self.served, self.holds_vip = folder, threading.Event(), set(), True
        self.start()

    def run(self):
        while not self.stopped.is_set():
            consistency.answer_pause_requests(self.folder, self.served, lambda: self.holds_vip)
            time.sleep(0.01)

    def stop(self):
        self.stopped.set()
        self.join()


@pytest.fixture
def active_node(control_dir):
    node = ActiveNode(control_dir)
    yield node
    node.stop()


def test_backup_snapshot_is_taken_while_php_requests_are_paused_on_the_active_node(control_dir, active_node):
    gate_states = []

    def take_snapshot():
        with gate.GATE_LOCK_FILE.open() as file, pytest.raises(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        gate_states.append("shut")

    assert consistency.take_consistent_snapshot(control_dir, lambda: False, take_snapshot, undo_nothing) == ""
    assert gate_states == ["shut"]
    active_node.stop()
    assert not [path for path in control_dir.iterdir() if path.suffix in (".shut", ".taken", ".ready")]


@pytest.mark.usefixtures("active_node")
def test_backup_snapshot_is_discarded_and_retried_if_it_takes_longer_than_php_may_be_paused(control_dir):
    times, undone = [], []

    def take_snapshot():
        times.append(time.monotonic())
        if len(times) == 1:
            time.sleep(0.8)

    assert (
        consistency.take_consistent_snapshot(
            control_dir, lambda: False, take_snapshot, lambda: undone.append(len(times))
        )
        == ""
    )
    assert len(times) == 2
    assert undone == [0, 1]  # before each attempt


def test_backup_snapshot_is_not_reported_as_consistent_if_the_node_that_paused_php_lost_the_vip(
    control_dir, active_node, monkeypatch
):
    monkeypatch.setattr(consistency, "MAX_SNAPSHOT_ATTEMPTS", 1)
    active_node.holds_vip = False
    assert "took longer" in consistency.take_consistent_snapshot(control_dir, lambda: False, lambda: None, undo_nothing)


def test_hung_volume_does_not_keep_php_requests_paused_for_a_backup(control_dir, monkeypatch):
    (control_dir / "one.shut").touch()
    hung, opened = threading.Event(), threading.Event()
    monkeypatch.setattr(type(control_dir), "iterdir", lambda _: iter([Path(f"{hung.wait(5)}")]))
    serving = threading.Thread(
        target=consistency.answer_pause_requests, args=(control_dir, set(), lambda: True), daemon=True
    )
    serving.start()

    def send_request():
        with run_php_request():
            opened.set()

    time.sleep(0.1)
    threading.Thread(target=send_request, daemon=True).start()
    assert opened.wait(2)
    assert not hung.is_set()
    hung.set()
    serving.join()
    assert (control_dir / "one.late").exists()


def test_backup_snapshot_is_taken_with_a_warning_if_the_active_node_does_not_answer(control_dir, monkeypatch):
    monkeypatch.setattr(consistency, "MAX_SNAPSHOT_ATTEMPTS", 2)
    monkeypatch.setattr(consistency, "ANSWER_TIMEOUT_SECONDS", 0.1)
    snapshots = []
    assert "did not answer" in consistency.take_consistent_snapshot(
        control_dir, lambda: False, lambda: snapshots.append(1), undo_nothing
    )
    assert snapshots == [1]
    assert list(control_dir.iterdir()) == []


@pytest.mark.usefixtures("active_node")
def test_backup_snapshot_is_taken_with_a_warning_if_a_php_request_never_finishes(control_dir, monkeypatch):
    monkeypatch.setattr(consistency, "MAX_SNAPSHOT_ATTEMPTS", 2)
    snapshots = []
    with run_php_request():
        assert "did not finish in time" in consistency.take_consistent_snapshot(
            control_dir, lambda: False, lambda: snapshots.append(1), undo_nothing
        )
    assert snapshots == [1]


def test_backup_on_the_active_node_takes_a_consistent_snapshot_without_contacting_another_node(control_dir):
    snapshots = []
    assert (
        consistency.take_consistent_snapshot(control_dir, lambda: True, lambda: snapshots.append(1), undo_nothing) == ""
    )
    assert snapshots == [1]


def test_paused_php_requests_are_resumed_if_the_backup_snapshot_fails(control_dir):
    with pytest.raises(ZeroDivisionError):
        consistency.take_consistent_snapshot(control_dir, lambda: True, lambda: 1 / 0, undo_nothing)
    gate.close_gate(0.1).open()
