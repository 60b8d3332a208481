"""A node measures its own disk and CPU, and tells the other nodes."""

import socket
import time

import pytest

from webha_node.failover import own_report, peer_reports, vitals
from webha_node.failover.eviction_rules import SILENT, Report
from webha_node.failover.vitals import DISK_HANGS, DISK_SLOW, NO_CPU, Work
from webha_node.system.commands import wait_until


@pytest.mark.parametrize(
    ("waited", "slow_seconds", "rate", "symptoms"),
    [
        (0.1, 0.1, Work(), {}),
        (6, 6, Work(), {DISK_HANGS: 6, DISK_SLOW: 6}),
        (6, 6, Work(reads=500), {DISK_HANGS: 6, DISK_SLOW: 6}),
        (0.4, 20, Work(writes=2), {DISK_SLOW: 20}),
        (6, 60, Work(writes=100), {}),
        (6, 60, Work(writes=10, written_bytes=10e6), {}),
        (0.4, 60, Work(reads=90, writes=10), {}),
    ],
    ids=["healthy", "hung", "frozen but readable", "2 IOPS", "heal at 100 IOPS", "large writes", "backup"],
)
def test_disk_that_makes_writes_wait_is_faulty_only_if_it_does_little_work(waited, slow_seconds, rate, symptoms):
    assert vitals.find_disk_symptoms(waited, slow_seconds, rate) == symptoms


def test_disk_probe_leaves_no_file_and_ignores_a_missing_folder(tmp_path):
    probe = vitals.DiskProbe([str(tmp_path / "missing"), str(tmp_path)])
    probe.probe_once()
    assert (probe.device, probe.started_at, list(tmp_path.iterdir())) == (tmp_path.stat().st_dev, None, [])


def test_disk_stays_slow_from_its_first_slow_write_until_its_next_fast_one(tmp_path, monkeypatch):
    monkeypatch.setattr(vitals, "read_disk_work", lambda _device: Work())
    probe, starts = vitals.DiskProbe([str(tmp_path)]), []
    for seconds in (0.5, 2.0, 0.01):
        monkeypatch.setattr(probe, "_time_write", lambda _folder, seconds=seconds: seconds)
        probe.probe_once()
        starts.append(probe.slow_since)
    assert starts[0] == starts[1]
    assert starts[0] is not None
    assert starts[2] is None


@pytest.mark.parametrize(
    ("burst", "waited", "is_faulty"),
    [
        (Work(writes=1000), 10, False),
        (Work(writes=50, written_bytes=200e6), 10, False),
        (Work(writes=1000), 15, True),
        (Work(writes=300), 5, True),
        (Work(writes=1e6), 31, True),
    ],
    ids=["a backup at 100 IOPS", "a large file", "longer than the burst explains", "normal load", "any burst"],
)
def test_disk_may_pause_after_a_burst_for_as_long_as_a_slow_disk_would_need(
    tmp_path, monkeypatch, burst, waited, is_faulty
):
    monkeypatch.setattr(own_report, "_PROBED_FOLDERS", [str(tmp_path)])
    monkeypatch.setattr(vitals, "read_disk_work", lambda _device: Work())
    reporter = own_report.OwnReporter("web1", "fs_ha", str(tmp_path))
    probe = reporter._disk
    monkeypatch.setattr(probe, "_time_write", lambda _folder: 0.01)
    probe.probe_once()
    monkeypatch.setattr(vitals, "read_disk_work", lambda _device: burst)
    probe.started_at = time.monotonic()
    report = reporter.build_report(probe.started_at + waited, 0, is_thorough=False, is_shut_out=False)
    assert (DISK_HANGS in report.symptoms) == is_faulty
    monkeypatch.setattr(probe, "_time_write", lambda _folder: waited)
    probe.probe_once()
    assert (probe.slow_since is not None) == is_faulty


@pytest.mark.parametrize("device", [1, 77], ids=["its own disk", "Btrfs or ZFS"])
def test_work_is_measured_from_the_kernels_counters_over_the_last_seconds(tmp_path, monkeypatch, device):
    monkeypatch.setattr(vitals, "BLOCK_DEVICES_DIR", tmp_path)
    monkeypatch.setattr(vitals, "CPU_STAT_PATH", tmp_path / "cpu.stat")
    (tmp_path / "0:1").mkdir()
    meter = vitals.WorkMeter()
    for second in range(10):
        writes = 100 * min(second, 5) + 2 * second
        (tmp_path / "0:1/stat").write_text(f" 31420 6387 1064428 13785 {writes} 167653 {8 * writes} 151663 0 0 0\n")
        (tmp_path / "cpu.stat").write_text(f"usage_usec {second}000000\nuser_usec {second}00000\nsystem_usec 5\n")
        rate = meter.measure_rate(device, second)
    assert rate == pytest.approx(Work(0, 0, 2, 2 * 4096, 0.1))


def test_lack_of_cpu_time_is_measured_only_after_a_late_wakeup_and_ends_after_two_good_measurements(monkeypatch):
    shares = iter([0.03, 0.9, 0.03, 0.9, 0.9])
    monkeypatch.setattr(vitals, "measure_cpu_share", lambda _lateness: next(shares))
    probe = vitals.CpuProbe()
    found = [probe.find_symptoms(now, 0.1 * (now == 2), insists=False).get(NO_CPU) for now in range(1, 9)]
    assert found == [None, 0, 1, 2, 3, None, None, None]


def test_late_wakeup_counts_as_time_without_cpu():
    assert vitals.measure_cpu_share(lateness=1.0) < vitals.STARVED_SHARE


def test_peer_that_stops_sending_is_silent_and_one_that_does_not_listen_is_unknown():
    nodes = {"web1": "127.0.0.1", "web2": "127.0.0.2", "web3": "127.0.0.3"}
    with socket.create_server(("127.0.0.2", 0)) as placeholder:
        port = placeholder.getsockname()[1]
    reader, sender = (peer_reports.ReportExchange(name, nodes, port) for name in ("web1", "web2"))
    report = Report({DISK_HANGS: 2.0}, pending={"web1": 3})
    reader.start()

    def has_arrived():
        sender.publish(report)
        return reader.read_reports(time.monotonic()) == {"web2": report}

    try:
        assert wait_until(has_arrived, 60, 0.05)
        for pause, is_proven in ((5, True), (21, False)):
            (later,) = reader.read_reports(time.monotonic() + pause).values()
            assert (list(later.symptoms), later.proves_readiness) == ([SILENT], is_proven)
    finally:
        for connection in (sender._server, *sender._listeners):
            connection.close()
    assert wait_until(lambda: not reader.read_reports(time.monotonic()), 60, 0.05)
