"""What a rolling update restarts and refuses on a node. systemctl and debconf-show are shell scripts here."""

import json
import os
from types import SimpleNamespace
from uuid import UUID

import pytest

from webha_node.upkeep import boot_loader, outdated, packages, rolling_update, services
from webha_node.upkeep.values import UpkeepError

from ...stubs import fake_program
from .test_debian import VALUES


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Fake a node with ``stale`` units and ``pending`` packages; ``steps()`` returns what was done to it."""
    log = tmp_path / "log"
    log.touch()
    state = SimpleNamespace(stale=set(), pending=[], steps=lambda: log.read_text().splitlines())
    fake_program(
        tmp_path / "bin",
        "systemctl",
        (
            f'case "$*" in "show -p Type"*once*) echo oneshot;; "show -p Type"*) echo simple;; *) echo "$*" >> {log};; '
            "esac"
        ),
    )
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    monkeypatch.setattr(outdated, "find_outdated_units", lambda: state.stale)
    monkeypatch.setattr(outdated, "REBOOT_REQUIRED_FILE", tmp_path / "reboot-required")
    monkeypatch.setattr(outdated, "BOOT_DIR", tmp_path)
    monkeypatch.setattr(packages, "refresh_lists", lambda: None)
    monkeypatch.setattr(packages, "remove_unused_files", lambda: None)
    monkeypatch.setattr(packages, "list_pending_upgrades", lambda: state.pending)
    monkeypatch.setattr(rolling_update.pacemaker, "read_out_of_service_note", lambda _: None)
    monkeypatch.setattr(rolling_update.node_standby, "take_out_of_service", lambda *_: os.system("systemctl leave"))  # noqa: S605 (the script above)
    monkeypatch.setattr(rolling_update.node_standby, "return_to_service", lambda _: os.system("systemctl back") or "")  # noqa: S605
    return state


@pytest.mark.usefixtures("node")
def test_restart_stops_at_once_and_advises_a_repair_if_the_brick_keeps_glusterd_off(tmp_path, monkeypatch):
    monkeypatch.setattr(services.counters, "OUTDATED_MARKER_PATH", tmp_path)
    with pytest.raises(UpkeepError, match=r"gone back in time.*repair"):
        rolling_update.upgrade_and_restart_node(VALUES, upgrade=False, restart=True, reboot="never")


def test_standby_of_an_unattended_upgrade_does_not_outlast_a_crash(node, monkeypatch):
    node.stale, attributes = {"cron.service"}, []
    monkeypatch.setattr(rolling_update.drain, "drain_virtual_ip", lambda _: "")
    monkeypatch.setattr(rolling_update.pacemaker, "set_node_attribute", lambda _node, *rest: attributes.append(rest))
    monkeypatch.setattr(rolling_update.pacemaker, "wait_for_status", lambda *_: None)
    rolling_update.restart_outdated_services(VALUES)
    assert attributes == [("standby", "on", "reboot")]
    assert node.steps() == ["try-restart cron.service", "back"]


NETWORK_UNITS = ["ifup@ens3.service", "networking.service", "bird.service", "frr.service", "openvpn@office.service"]


@pytest.mark.parametrize("unit", [*NETWORK_UNITS, "docker.service"])
def test_rolling_update_never_restarts_network_or_container_services_and_reboots_instead(node, unit):
    node.stale = {unit, "cron.service"}
    assert rolling_update.upgrade_and_restart_node(VALUES, upgrade=False, restart=False, reboot="never") == ""
    assert node.steps() == ["leave", "try-restart cron.service", "back"]
    assert rolling_update.upgrade_and_restart_node(VALUES, upgrade=False, restart=False, reboot="needed") == "reboot"


@pytest.mark.parametrize("unit", ["networking.service", "getty@tty1.service", "once.service"])
def test_rolling_update_keeps_a_node_in_service_if_its_only_outdated_service_is_one_it_never_restarts(node, unit):
    node.stale = {unit}
    rolling_update.upgrade_and_restart_node(VALUES, upgrade=False, restart=False, reboot="never")
    assert node.steps() == []


def test_rolling_update_fails_but_returns_the_node_to_service_if_it_boots_an_old_kernel(node, tmp_path, monkeypatch):
    monkeypatch.setattr(outdated.os, "uname", lambda: SimpleNamespace(release="6.1.0-9-amd64"))
    assert rolling_update.finish_reboot(VALUES) == ""
    (tmp_path / "vmlinuz-6.1.0-10-amd64").touch()
    with pytest.raises(
        UpkeepError, match=r"the kernel 6\.1\.0-10-amd64 is installed, 6\.1\.0-9-amd64 runs.*update-grub"
    ):
        rolling_update.finish_reboot(VALUES)
    assert node.steps() == ["back", "back"]


@pytest.mark.parametrize(
    ("debconf", "problem"),
    [
        (
            "* grub-pc/install_devices: /dev/null, /dev/disk/by-id/template",
            "/dev/disk/by-id/template, which does not exist",
        ),
        ("  grub-pc/install_devices:\n  grub-pc/install_devices_empty: false", "no disk configured"),
        ("* grub-pc/install_devices: /dev/null\n  grub-pc/install_devices_disks_changed:", None),
        ("  grub-pc/install_devices:\n* grub-pc/install_devices_empty: true", None),
        ("  grub-pc/install_devices:\n* grub-pc/cloud_style_installation: true", None),
    ],
)
def test_grub_upgrade_that_would_fail_is_refused_before_the_node_leaves_service(
    node, tmp_path, monkeypatch, debconf, problem
):
    fake_program(tmp_path / "bin", "debconf-show", f"echo '{debconf}'")
    fake_program(tmp_path / "bin", "dpkg-query", "printf 'ii '")
    monkeypatch.setattr(boot_loader, "CORE_IMAGES", [tmp_path])
    node.pending = ["bash"]
    assert json.loads(rolling_update.report_update_plan(VALUES, upgrade=True))["packages"] == ["bash"]
    node.pending = ["grub-pc"]
    if problem is None:
        assert json.loads(rolling_update.report_update_plan(VALUES, upgrade=True))["packages"] == ["grub-pc"]
    else:
        with pytest.raises(UpkeepError, match=f"{problem}.*dpkg-reconfigure grub-pc"):
            rolling_update.upgrade_and_restart_node(VALUES, upgrade=True, restart=False, reboot="needed")
    assert node.steps() == []


@pytest.mark.parametrize(
    ("machine", "own_loader", "installed"),
    [("aarch64", False, ["grub-cloud-arm64"]), ("aarch64", True, []), ("x86_64", False, [])],
)
def test_grub_cloud_package_is_installed_only_on_arm64_cloud_images_without_a_boot_loader_package(
    tmp_path, monkeypatch, machine, own_loader, installed
):
    calls = []
    for name, path in (
        ("EFI_DIR", tmp_path),
        ("CLOUD_RELEASE_FILE", tmp_path),
        ("ENABLE_CLOUD_FILE", tmp_path / "enable_cloud"),
    ):
        monkeypatch.setattr(boot_loader, name, path)
    monkeypatch.setattr(boot_loader.platform, "machine", lambda: machine)
    monkeypatch.setattr(packages, "is_installed", lambda _: own_loader)
    monkeypatch.setattr(packages, "install_package", calls.append)
    boot_loader.update_arm64_cloud_loader()
    assert (calls, (tmp_path / "enable_cloud").exists()) == (installed, bool(installed))


@pytest.fixture
def database(tmp_path, monkeypatch):
    """Return a function that stops a MariaDB in the given state, and returns the starts and stops that this took."""
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(services, "GRASTATE_FILE", tmp_path / "grastate.dat")
    fake_program(
        tmp_path,
        "systemctl",
        f"""cd {tmp_path}; case $1 in
          show) cat $3;;
          start) echo start >> log; [ ! -e rejected ] && echo active > ActiveState;;
          stop) echo stop >> log; echo inactive > ActiveState; head -n 1 stops > Result; sed -i 1d stops;;
        esac""",
    )

    def stop_database(state, result, seqno, stops=("success",)):
        files = {"ActiveState": state, "Result": result, "stops": "\n".join(stops), "log": ""}
        for name, text in (files | {"grastate.dat": f"uuid: 1\nseqno: {seqno}"}).items():
            (tmp_path / name).write_text(f"{text}\n")
        services.stop_database_cleanly()
        return (tmp_path / "log").read_text().split()

    return stop_database


@pytest.mark.parametrize(
    ("state", "result", "seqno", "steps"),
    [
        pytest.param("active", "success", -1, ["stop"], id="running"),
        pytest.param("inactive", "success", 7, [], id="stopped cleanly"),
        pytest.param("failed", "exit-code", 7, [], id="cannot start between packages"),
        pytest.param("failed", "signal", -1, ["start", "stop"], id="crashed"),
        pytest.param("inactive", "success", -1, ["start", "stop"], id="power cut"),
        pytest.param("failed", "timeout", 7, ["start", "stop"], id="killed while InnoDB shut down"),
        pytest.param("activating", "success", 7, ["start", "stop"], id="starting"),
    ],
)
def test_mariadb_is_shut_down_cleanly_before_an_upgrade_and_recovered_first_if_it_crashed(
    database, state, result, seqno, steps
):
    assert database(state, result, seqno) == steps


def test_mariadb_that_is_killed_during_shutdown_is_started_and_stopped_once_more(database):
    assert database("active", "success", -1, ("timeout", "success")) == ["stop", "start", "stop"]
    with pytest.raises(UpkeepError, match="does not stop by itself"):
        database("active", "success", -1, ("timeout", "timeout"))


def test_crashed_mariadb_that_the_cluster_rejects_is_recovered_offline_before_an_upgrade(database, tmp_path):
    (tmp_path / "rejected").touch()
    fake_program(tmp_path, "runuser", f"echo recover >> {tmp_path}/log; echo --wsrep_start_position={UUID(int=1)}:7")
    assert database("failed", "signal", -1) == ["start", "stop", "recover"]


@pytest.mark.parametrize("recovery", ["exit 1", "echo"], ids=["failed", "skipped"])
def test_upgrade_stops_if_a_crashed_mariadb_neither_starts_nor_recovers_offline(database, tmp_path, recovery):
    (tmp_path / "rejected").touch()
    fake_program(tmp_path, "runuser", recovery)
    with pytest.raises(UpkeepError, match="If MariaDB cannot recover"):
        database("failed", "signal", -1)


def test_outdated_sbd_daemon_is_restarted_by_restarting_corosync(tmp_path, monkeypatch):
    (tmp_path / "7").mkdir()
    (tmp_path / "7/maps").write_text("7f00-7f01 r-xp 0 08:01 5 /usr/sbin/sbd (deleted)\n")
    (tmp_path / "7/cgroup").write_text("0::/system.slice/sbd.service\n")
    monkeypatch.setattr(outdated, "PROC", tmp_path)
    assert outdated.find_outdated_units() == {"corosync.service"}
