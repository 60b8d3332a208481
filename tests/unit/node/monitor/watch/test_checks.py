"""The monitor's checks, run on this machine with real directories and a real TLS server."""

import os
import socket
import ssl
import subprocess
import threading
import time
from contextlib import suppress
from types import SimpleNamespace

import pytest

from tests.unit.stubs import fake_program
from webha_node.monitor import capacity, inspector
from webha_node.monitor.watch import checks, front_pages
from webha_node.system import readiness
from webha_node.system.readiness import ReadinessReport

MOUNTS = "localhost:/fs_ha /var/www/html/drupal fuse.glusterfs rw 0 0\n/dev/sda1 / ext4 rw 0 0\n"


def test_failing_monitor_check_has_no_result_and_logs_the_error_once(capsys):
    def fail():
        raise OSError("no such thing")

    check = checks.PeriodicCheck(fail, 5)
    assert check.get_latest_result() is None
    check.run_once()
    assert check.get_latest_result() is None
    check.run_once()
    assert capsys.readouterr().out == "unknown for now: no such thing\n"


def test_monitor_treats_an_outdated_check_result_as_unknown(monkeypatch):
    check = checks.PeriodicCheck(lambda: 7, 10)
    check.run_once()
    assert check.get_latest_result() == 7
    now = time.monotonic()
    monkeypatch.setattr(checks.time, "monotonic", lambda: now + 46)
    assert check.get_latest_result() is None


def test_free_space_is_reported_once_per_file_system_under_its_first_path(tmp_path):
    (tmp_path / "a").mkdir()
    free_space = capacity.measure_free_space([str(tmp_path), str(tmp_path / "a"), str(tmp_path / "none")])
    disk = os.statvfs(tmp_path)
    assert list(free_space) == [str(tmp_path)]
    assert free_space[str(tmp_path)] == pytest.approx(
        disk.f_bavail / (disk.f_blocks - disk.f_bfree + disk.f_bavail), abs=0.01
    )


def test_free_space_check_skips_a_directory_hidden_by_the_systemd_sandbox(tmp_path):
    (tmp_path / "hidden").mkdir(mode=0)
    assert list(capacity.measure_free_space([str(tmp_path / "hidden"), str(tmp_path)])) == [str(tmp_path)]


def test_docroot_counts_as_mounted_only_if_it_is_a_glusterfs_mount_point():
    assert checks.is_gluster_mounted("/var/www/html/drupal", MOUNTS)
    assert not checks.is_gluster_mounted("/var/www/html", MOUNTS)
    assert not checks.is_gluster_mounted("/", MOUNTS)


def test_connected_bricks_are_counted_from_the_gluster_clients_meta_directory(tmp_path):
    private = tmp_path / ".meta/graphs/active/fs_ha-replicate-0/private"
    assert checks.count_connected_bricks(str(tmp_path)) is None
    private.parent.mkdir(parents=True)
    private.write_text("[x]\nchild_count = 3\nchild_up[0] = 1\nchild_up[1] = 0\nchild_up[2] = 1\nup_count = 2\n")
    assert checks.count_connected_bricks(str(tmp_path)) == (2, 3)


def test_pending_heals_are_counted_from_the_bricks_xattrop_index(tmp_path):
    index = tmp_path / ".glusterfs/indices/xattrop"
    assert checks.count_pending_heals(str(tmp_path)) is None
    index.mkdir(parents=True)
    for name in ("xattrop-a5a1", "0f1e", "1f2e"):
        (index / name).touch()
    assert checks.count_pending_heals(str(tmp_path)) == 2


def test_reading_the_backup_record_fails_if_the_volume_is_not_mounted(tmp_path):
    with pytest.raises(OSError, match="is not mounted"):
        checks.read_backup_record(str(tmp_path))


def test_monitor_lists_failed_systemd_units_or_unknown_if_systemctl_fails(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    fake_program(
        tmp_path, "systemctl", "echo 'a.service loaded failed failed A thing'; echo 'b.mount loaded failed failed B'"
    )
    assert checks.list_failed_units() == ("a.service", "b.mount")
    fake_program(tmp_path, "systemctl", "exit 1")
    assert checks.list_failed_units() is None


def test_certificate_expiry_is_read_from_the_certificate_that_the_server_presents(tmp_path):
    subprocess.run(
        [
            *("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"),
            *("-days", "10", "-subj", "/CN=a", "-keyout", tmp_path / "key", "-out", tmp_path / "certificate"),
        ],
        check=True,
        capture_output=True,
    )
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "certificate", tmp_path / "key")
    with socket.create_server(("127.0.0.1", 0)) as server:

        def serve():
            plain, _ = server.accept()
            with suppress(ConnectionError), context.wrap_socket(plain, server_side=True) as connection:
                connection.recv(1)

        threading.Thread(target=serve, daemon=True).start()
        expires_at = checks.fetch_certificate_expiry("a", server.getsockname()[1])
    assert expires_at == pytest.approx(time.time() + 10 * 86400, abs=120)


def test_saved_health_check_results_are_ignored_once_they_are_older_than_30_seconds(tmp_path, monkeypatch):
    monkeypatch.setattr(readiness, "REPORT_PATH", tmp_path / "run/ready.json")
    assert readiness.read_report() is None
    report = ReadinessReport(750, {"database": "gone"}, {"wsrep_cluster_size": "3"})
    readiness.write_report(report)
    assert readiness.read_report() == report
    now = time.monotonic()
    monkeypatch.setattr(readiness.time, "monotonic", lambda: now + 31)
    assert readiness.read_report() is None


@pytest.mark.parametrize("text", ["", "[]", '{"at": "x"}', '{"at": 0}', '{"at": 1e99, "score": null}'])
def test_invalid_health_check_results_file_is_ignored(tmp_path, monkeypatch, text):
    monkeypatch.setattr(readiness, "REPORT_PATH", tmp_path / "ready.json")
    readiness.REPORT_PATH.write_text(text)
    assert readiness.read_report() is None


REPLY = "echo 'Unicast reply from 10.0.0.250 [02:00:0A:00:00:{}]  0.543ms'; "


@pytest.mark.parametrize(
    ("device", "arping", "addresses"),
    [
        ("eth0", REPLY.format("86") * 2, ("02:00:0a:00:00:86",)),
        ("eth0", REPLY.format("F0") + REPLY.format("86"), ("02:00:0a:00:00:86", "02:00:0a:00:00:f0")),
        ("eth0", "echo 'Received 0 response(s)'; exit 1", ()),
        ("eth0", "echo 'arping: socket: Operation not permitted' >&2; exit 2", None),
        ("lo", "exit 2", ()),
    ],
)
def test_mac_addresses_answering_for_the_vip_are_parsed_from_arping(tmp_path, monkeypatch, device, arping, addresses):
    fake_program(tmp_path, "ip", f"echo '10.0.0.250 dev {device} src 10.0.0.135 uid 0'")
    fake_program(tmp_path, "arping", arping)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert checks.find_vip_mac_addresses("10.0.0.250") == addresses


@pytest.mark.parametrize(("is_still_active", "failing"), [(True, ["shop"]), (False, [])])
def test_site_is_not_reported_if_the_vip_left_during_its_failed_request(monkeypatch, is_still_active, failing):
    answers = iter((True, is_still_active))
    site = inspector.InspectedSite("/volume/.webha-further/shop", "10.0.0.250", "shop", "shop", app="php")
    monkeypatch.setattr(front_pages, "is_vip_local", lambda _address: next(answers))
    monkeypatch.setattr(inspector.vip, "is_vip_local", lambda _address: next(answers))
    monkeypatch.setattr(inspector, "run", lambda *_: SimpleNamespace(returncode=1))  # no command is working on a site
    monkeypatch.setattr(inspector, "read_plan", lambda: SimpleNamespace(sites=[site]))
    monkeypatch.setattr(front_pages, "_describe_failure", lambda _site: "its front page answers 500")
    assert [problem.about for problem in front_pages.FrontPageWatcher().find_problems("10.0.0.250")] == failing
