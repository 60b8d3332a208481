"""A hung service is noticed early, while a busy one and a stall of several nodes cause no failover."""

import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from webha_node.failover import hangs, ready

VALUES = ready.Values("web1", 3, "/srv/site", 8081, interval=2, patience=20, hang_timeout=6, vip="10.0.0.250")
CHECKS = ("volume", "database", "web server")


def test_hang_detection_counts_a_cpu_busy_process_as_working_but_not_after_sigstop(tmp_path: Path) -> None:
    with subprocess.Popen([shutil.copy("/usr/bin/sha256sum", tmp_path / "webha-spinner"), "/dev/zero"]) as process:
        try:
            time.sleep(0.2)
            assert hangs.is_working(("webha-spin",))
            process.send_signal(signal.SIGSTOP)
            while "T (stopped)" not in Path(f"/proc/{process.pid}/status").read_text():
                time.sleep(0.01)
            assert not hangs.is_working(("webha-spin",))
        finally:
            process.kill()


def find_failure_time(
    monkeypatch: pytest.MonkeyPatch,
    stuck: tuple[str, ...],
    *,
    is_working: bool = False,
    peer_stall: tuple[float, float] = (0, 0),
    is_active: bool = True,
) -> float | None:
    """Return how long after its start the last of the ``stuck`` checks fails, or None if not within a minute.

    Another node's volume check is stuck during ``peer_stall``, counted from the same moment.
    """
    clock = {"now": 1000.0}

    def query_peers(_name: str) -> dict[str, str]:
        is_stuck = peer_stall[0] + hangs.OVERDUE_SECONDS < clock["now"] - 1000 < peer_stall[1]
        return {"web1": "volume:1000", "web2": f"volume:{1000 + peer_stall[0]:.0f}" if is_stuck else "none"}

    monkeypatch.setattr(time, "monotonic", lambda: clock["now"])
    monkeypatch.setattr(time, "time", lambda: clock["now"])
    monkeypatch.setattr(hangs, "is_working", lambda _names: is_working)
    monkeypatch.setattr(hangs.attributes, "set_private_attribute", lambda *_: True)
    monkeypatch.setattr(hangs.attributes, "query_all_nodes", query_peers)
    monkeypatch.setattr(ready, "is_vip_local", lambda _vip: is_active)
    statuses = {check: ready.CheckStatus(VALUES.patience) for check in CHECKS}
    policy = ready.TimeoutPolicy(VALUES, statuses)
    for check in stuck:
        statuses[check].record_start(1000.0)
    while clock["now"] < 1060:
        clock["now"] += 0.5
        policy.shared.exchange_once()
        policy.update_timeouts(clock["now"])
        if statuses[stuck[-1]].is_healthy(clock["now"]) is False:
            return clock["now"] - 1000
    return None


@pytest.mark.parametrize("check", ["database", "web server"])
def test_unresponsive_database_or_apache_fails_the_health_check_sooner_when_idle_than_when_busy(monkeypatch, check):
    assert find_failure_time(monkeypatch, (check,)) == 6.5
    assert find_failure_time(monkeypatch, (check,), is_working=True) == 20.5


def test_unresponsive_apache_gets_20_seconds_before_it_counts_as_hung_while_gluster_is_stalled(monkeypatch):
    assert find_failure_time(monkeypatch, ("volume", "web server")) == 20.5


@pytest.mark.parametrize("stuck", [("volume",), ("volume", "web server")])
def test_active_node_stays_healthy_if_the_gluster_volume_hangs_on_another_node_too(monkeypatch, stuck):
    assert find_failure_time(monkeypatch, stuck, peer_stall=(6, 99)) is None


def test_passive_node_fails_its_health_check_even_if_the_gluster_volume_hangs_on_another_node_too(monkeypatch):
    assert find_failure_time(monkeypatch, ("volume",), peer_stall=(0, 99), is_active=False) == 20.5


def test_active_node_with_a_hung_gluster_mount_turns_unhealthy_soon_after_the_other_nodes_recover(monkeypatch):
    assert 30 < find_failure_time(monkeypatch, ("volume",), peer_stall=(0, 30)) <= 30 + hangs.SHARED_HOLD_SECONDS


def test_old_gluster_hang_on_another_node_does_not_delay_failover_when_the_active_nodes_mount_hangs(monkeypatch):
    assert find_failure_time(monkeypatch, ("volume",), peer_stall=(-600, 99)) == 20.5


def test_gluster_hang_on_several_nodes_does_not_delay_detecting_a_hung_database(monkeypatch):
    assert find_failure_time(monkeypatch, ("volume", "database"), peer_stall=(0, 99)) == 6.5
