"""Apache may read the local brick only while it runs, receives all writes and lacks nothing."""

import ctypes
import os
import subprocess
import time
from pathlib import Path
from threading import Thread

import pytest

from webha_node.gluster import counters, freshness, verification


@pytest.fixture
def watcher(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> freshness.BrickWatcher:
    for name in ("COMPLETE", "DOUBT", "UNFILLED"):
        monkeypatch.setattr(verification, f"{name}_MARKER_PATH", tmp_path / name)
    monkeypatch.setattr(counters, "OUTDATED_MARKER_PATH", tmp_path / "OUTDATED")
    return freshness.BrickWatcher("web3", ["web1", "web2", "web3"], "fs", tmp_path / "brick", tmp_path / "mount", 7)


def write_heartbeat(*folders: Path, age: float = 0, lacking: int = 0, node: str = "web1") -> None:
    written_at = time.time() - age
    for folder in folders:
        folder.mkdir(exist_ok=True)
        path = folder / f"{verification.HEARTBEAT_PREFIX}{node}"
        path.write_text(f"{written_at:.0f}\n{verification.format_heal_report(written_at, {'web3': lacking})}\n")
        os.utime(path, (written_at, written_at))


@pytest.mark.parametrize(("lacking", "age", "is_marked"), [(0, 5, True), (1, 5, False), (0, 600, False)])
def test_brick_is_marked_only_if_a_peer_recently_reported_no_pending_heals(
    watcher: freshness.BrickWatcher, lacking: int, age: float, is_marked: bool
) -> None:
    if not is_marked:
        verification.COMPLETE_MARKER_PATH.touch()
    write_heartbeat(watcher.brick, age=age, lacking=lacking)
    watcher.update_marker()
    assert verification.COMPLETE_MARKER_PATH.exists() is is_marked


@pytest.mark.parametrize("marker", ["DOUBT", "UNFILLED", "OUTDATED"])
def test_doubted_new_or_reverted_brick_is_not_read(
    watcher: freshness.BrickWatcher, tmp_path: Path, marker: str
) -> None:
    write_heartbeat(watcher.brick)
    (tmp_path / marker).touch()
    assert not watcher.is_complete()


def test_brick_needs_a_new_confirmation_after_an_interruption(watcher: freshness.BrickWatcher) -> None:
    watcher.interrupted_at = time.time() - 10
    write_heartbeat(watcher.brick, age=9)
    assert not watcher.is_complete()
    write_heartbeat(watcher.brick)
    assert watcher.is_complete()


def test_silent_peer_is_no_fault_but_a_heartbeat_that_bypasses_the_brick_is(watcher: freshness.BrickWatcher) -> None:
    write_heartbeat(watcher.brick, watcher.mount, age=30)
    assert not any(map(watcher.has_missed_heartbeat, watcher.nodes))
    write_heartbeat(watcher.mount)
    assert watcher.has_missed_heartbeat("web1")


def test_mount_is_asked_only_about_an_overdue_heartbeat_and_must_answer(watcher: freshness.BrickWatcher) -> None:
    write_heartbeat(watcher.brick, age=1)
    assert not watcher.has_missed_heartbeat("web1")
    write_heartbeat(watcher.brick, age=8)
    assert watcher.has_missed_heartbeat("web1")


def test_marker_is_removed_when_the_brick_process_ends(
    watcher: freshness.BrickWatcher, monkeypatch: pytest.MonkeyPatch
) -> None:
    if not hasattr(os, "pidfd_open"):  # Debian's Python has it, but portable builds for older kernels do not
        monkeypatch.setattr(os, "pidfd_open", lambda pid: ctypes.CDLL(None).syscall(434, pid, 0), raising=False)
    write_heartbeat(watcher.brick)
    with subprocess.Popen(["sleep", "60"]) as process:
        thread = Thread(target=watcher.follow_brick_process, args=(process.pid,))
        thread.start()
        while not verification.COMPLETE_MARKER_PATH.exists():
            assert thread.is_alive()
            time.sleep(0.05)
        process.kill()
        thread.join()
    assert not verification.COMPLETE_MARKER_PATH.exists()


def test_node_that_boots_with_its_clock_behind_ignores_the_reports_from_before(watcher: freshness.BrickWatcher) -> None:
    write_heartbeat(watcher.brick, age=-3600)
    watcher.record_interruption(time.time() - 10)
    assert not watcher.is_complete()
    write_heartbeat(watcher.brick, node="web2")
    assert watcher.is_complete()


@pytest.mark.parametrize(("age", "is_complete"), [(20, False), (1, True)])
def test_report_from_a_clock_that_is_ahead_counts_by_its_age(
    watcher: freshness.BrickWatcher, age: float, is_complete: bool
) -> None:
    watcher.brick.mkdir()
    watcher.record_interruption(time.time() - 15)
    peer_time = time.time() + 3600
    report = verification.format_heal_report(peer_time - age, {"web3": 0})
    (watcher.brick / f"{verification.HEARTBEAT_PREFIX}web1").write_text(f"{peer_time:.0f}\n{report}\n")
    assert watcher.is_complete() is is_complete
