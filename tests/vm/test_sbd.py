"""Diskless SBD on the VM, with QEMU's watchdog; the containers have IPMI devices. The tests build on each other."""

import json
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from lab import bmc
from lab.layout import NODES
from tests.lab.nodes import ADDRESSES, ROOT, VIP, everywhere, lab, on, wait_until
from tests.vm.conftest import FOLDER, LOG, VM, Cluster
from tests.vm.test_vm import BOOT_ID, move_address_to_vm, wait_until_healthy

pytestmark = [pytest.mark.vm, pytest.mark.parametrize("cluster", ["trixie-installer"], indirect=True)]

SETTINGS_FILE = FOLDER / "group_data/nodes.py"
ALL_DEVICES = bmc.build_fencing_setting()
CONTAINERS = [name for name in ADDRESSES if name != VM]
CONTAINER_DEVICES = {name: ALL_DEVICES[name] for name in CONTAINERS}
HAS_ADDRESS = f"ip -o address show to {VIP}/32"
DEAD_MARKER = bmc.DIRECTORY / f"{VM}.dead"
FENCING_STEPS = ("tasks/cluster.py", "tasks/fencing.py")  # a whole deploy takes ten minutes under emulation
SBD_TIMEOUT = 30  # under emulation, Pacemaker can take 23 s to record that it has lost quorum
START_HEARTBEAT = """systemd-run -q sh -c 'while sleep 1; do date "+heartbeat %s" > /dev/ttyS0; done'"""
READ_FENCING_STATE = "crm_attribute -n stonith-enabled -Gq; crm_attribute -n stonith-watchdog-timeout -Gq"


@pytest.fixture(scope="module", autouse=True)
def _controllers() -> Iterator[None]:
    bmc.stop_controllers()  # those of an interrupted run
    bmc.start_controllers()
    yield
    bmc.stop_controllers()
    SETTINGS_FILE.unlink(missing_ok=True)


def write_settings(fencing: dict[str, dict[str, str]], sbd_nodes: list[str]) -> None:
    (FOLDER / "secrets/fence_password").touch(mode=0o600)
    (FOLDER / "secrets/fence_password").write_text(f"{bmc.PASSWORD}\n")
    SETTINGS_FILE.write_text(f"fencing = {json.dumps(fencing)}\nsbd_nodes = {sbd_nodes}\nsbd_timeout = {SBD_TIMEOUT}\n")


def isolate_vm_until_it_is_fenced(cluster: Cluster) -> None:
    """Cut the active VM off. It must reset itself before another node takes the address, and then rejoin."""
    move_address_to_vm()
    on(VM, START_HEARTBEAT)
    boot_id, start = on(VM, BOOT_ID), time.time()
    lab("isolate", VM)
    try:
        wait_until(lambda: any(on(name, HAS_ADDRESS) for name in CONTAINERS), 300, "the takeover")
        takeover = time.time()
    finally:
        DEAD_MARKER.unlink(missing_ok=True)
        lab("rejoin", VM)
    wait_until(lambda: on(VM, BOOT_ID, check=False) not in ("", boot_id), 240, "a new boot", pause=5)
    last_heartbeat = int(re.findall(rb"heartbeat (\d+)\s", NODES[0].console.read_bytes())[-1])
    print(f"the VM ran for another {last_heartbeat - start:.0f} s, the address moved after {takeover - start:.0f} s")
    assert start < last_heartbeat < takeover - 2
    assert f" {VM}\n" not in (bmc.DIRECTORY / "log").read_text(), "the controller did not switch the VM"
    on(CONTAINERS[0], "crm_resource --cleanup")  # a device that has failed stays stopped for a while
    wait_until_healthy(cluster)
    assert f"{VM} was fenced on " in LOG.read_text()


@contextmanager
def drop_packets(hook: str, *matches: str) -> Iterator[None]:
    rules = "".join(f"{match} drop; " for match in matches)
    lab("run", "nft", f"table bridge sbd-test {{ chain test {{ type filter hook {hook} priority 0; {rules}}}; }}")
    try:
        yield
    finally:
        lab("run", "nft", "delete table bridge sbd-test")


def wait_until_all_are_online() -> None:
    count_online = """crm_mon -1 --output-as=xml | grep -c '<node name.* online="true".* pending="false"' || :"""
    wait_until(lambda: on(VM, count_online, check=False) == "3", 400, "all nodes are online", pause=5)


def list_fencing_results() -> list[str]:
    history = on(CONTAINERS[1], f"stonith_admin --history {VM} --verbose --output-as=xml")
    return re.findall(r'<fence_event [^>]*status="(failed|success)"', history)


@contextmanager
def expect_reset_before_fencing_ends() -> Iterator[None]:
    """The block cuts the VM off. Pacemaker's first attempt must succeed, and the VM must have stopped by then."""
    on(CONTAINERS[1], "stonith_admin --cleanup --history '*'")
    on(VM, START_HEARTBEAT)
    boot_id, start = on(VM, BOOT_ID), time.time()
    yield
    fenced_at = time.time()
    assert list_fencing_results() == ["success"]
    wait_until(lambda: on(VM, BOOT_ID, check=False) not in ("", boot_id), 240, "a new boot", pause=5)
    last_heartbeat = int(re.findall(rb"heartbeat (\d+)\s", NODES[0].console.read_bytes())[-1])
    print(f"the VM ran for another {last_heartbeat - start:.0f} s, fencing ended after {fenced_at - start:.0f} s")
    assert last_heartbeat < fenced_at - 2
    wait_until_all_are_online()


def test_sbd_on_a_container_is_refused_before_anything_is_installed(cluster: Cluster) -> None:
    write_settings({}, list(ADDRESSES))
    assert cluster.start("deploy.py", "-y").wait() == 1
    assert f"{CONTAINERS[0]} is in sbd_nodes, but it is a container" in LOG.read_text()
    assert set(everywhere("ls /usr/sbin/sbd /etc/default/sbd 2>/dev/null || :").values()) == {""}


def test_sbd_is_turned_on_in_a_running_cluster(cluster: Cluster) -> None:
    write_settings(CONTAINER_DEVICES, [VM])
    boot_id = on(VM, BOOT_ID)
    cluster.run(*FENCING_STEPS, "-y")
    assert on(VM, "cat /sys/class/watchdog/watchdog0/state /sys/class/watchdog/watchdog0/timeout").split() == [
        "active",
        str(SBD_TIMEOUT),
    ]
    assert "] Success" not in " ".join(cluster.run(*FENCING_STEPS, "-y").split())
    assert on(VM, BOOT_ID) == boot_id
    assert [on(name, "command -v sbd || :") for name in CONTAINERS] == ["", ""]


def test_isolated_vm_is_reset_by_its_watchdog_and_rejoins(cluster: Cluster) -> None:
    isolate_vm_until_it_is_fenced(cluster)


def test_sbd_fences_a_node_whose_ipmi_device_is_dead(cluster: Cluster) -> None:
    write_settings(ALL_DEVICES, [VM])
    cluster.run("tasks/fencing.py", "-y")
    DEAD_MARKER.touch()
    isolate_vm_until_it_is_fenced(cluster)


def test_sbd_fences_a_node_whose_ipmi_device_times_out(cluster: Cluster) -> None:
    slow_device = {**ALL_DEVICES[VM], "pcmk_reboot_timeout": "80", "ipmitool_timeout": "60"}
    write_settings({**ALL_DEVICES, VM: slow_device}, [VM])
    cluster.run("tasks/fencing.py", "-y")
    with expect_reset_before_fencing_ends(), drop_packets("input", f"udp dport {bmc.get_port(NODES[0])}"):
        wait_until(lambda: any(on(name, "pgrep -x ipmitool || :") for name in CONTAINERS), 90, "a hanging monitor")
        lab("isolate", VM)
        try:
            wait_until(list_fencing_results, 300, "the end of the first attempt")
        finally:
            lab("rejoin", VM)


def test_partly_isolated_node_is_reset_by_its_watchdog_before_pacemaker_considers_it_fenced(cluster: Cluster) -> None:
    write_settings(CONTAINER_DEVICES, [VM])
    cluster.run("tasks/fencing.py", "-y")
    vm, peer = ADDRESSES[VM], ADDRESSES[CONTAINERS[0]]
    matches = (f"ip saddr {vm} ip daddr {peer}", f"ip saddr {vm} udp dport 5405", f"ip daddr {vm} udp dport 5405")
    with expect_reset_before_fencing_ends(), drop_packets("forward", *matches):
        wait_until(list_fencing_results, 300, "the end of the first attempt")


@pytest.mark.usefixtures("cluster")
def test_node_whose_corosync_crashes_is_reset_by_its_watchdog_before_pacemaker_considers_it_fenced() -> None:
    with expect_reset_before_fencing_ends():
        on(VM, "systemctl kill --kill-whom=main -s KILL corosync")
        wait_until(list_fencing_results, 300, "the end of the first attempt")


@pytest.mark.usefixtures("cluster")
def test_documented_way_to_stop_pacemaker_and_corosync_triggers_no_watchdog_reset() -> None:
    section = (ROOT / "docs/maintenance.md").read_text().partition("## Stop Pacemaker and Corosync")[2]
    begin, *stops, start, end = re.findall(r"NODE\$ ([^#\n]+)", section.split("```")[1])
    boot_id = on(VM, BOOT_ID)
    on(VM, begin)
    for command in stops:
        for name in CONTAINERS:
            on(name, command)
        time.sleep(2 * SBD_TIMEOUT if "corosync" in command else 0)
        on(VM, command)
    for name in ADDRESSES:
        on(name, start)
    wait_until_all_are_online()
    on(VM, end)
    assert on(VM, BOOT_ID) == boot_id


def test_fencing_task_run_on_its_own_refuses_to_turn_off_sbd(cluster: Cluster) -> None:
    write_settings({}, [])
    assert cluster.start("tasks/fencing.py", "-y").wait() == 1
    assert "SBD is still set up here" in LOG.read_text()
    assert on(VM, "systemctl is-enabled sbd") == "enabled"


def test_wrong_fence_device_password_stops_an_sbd_change_while_fencing_is_still_enabled(cluster: Cluster) -> None:
    write_settings(ALL_DEVICES, [])
    password_file = FOLDER / f"secrets/fence_password_{VM}"
    password_file.touch(mode=0o600)
    password_file.write_text("wrong\n")
    exit_code = cluster.start(*FENCING_STEPS, "-y").wait()
    password_file.unlink()
    assert exit_code == 1
    assert "cannot be used from this node" in LOG.read_text()
    assert on(CONTAINERS[0], READ_FENCING_STATE).split() == ["true", f"{2 * SBD_TIMEOUT}s"]


def test_sbd_is_turned_off_without_rebooting_the_node(cluster: Cluster) -> None:
    write_settings({}, [])
    boot_id = on(VM, BOOT_ID)
    cluster.run(*FENCING_STEPS, "-y")
    assert on(VM, "cat /sys/class/watchdog/watchdog0/state") == "inactive"
    assert on(VM, "ls /usr/sbin/sbd /etc/default/sbd 2>/dev/null || :") == ""
    configuration = on(CONTAINERS[0], "cibadmin --query --scope configuration")
    assert [word for word in ("fence_watchdog", "fencing-level", "webha-fence") if word in configuration] == []
    wait_until_healthy(cluster)
    assert on(VM, BOOT_ID) == boot_id


def test_manually_loaded_softdog_module_is_loaded_again_after_a_reboot(cluster: Cluster) -> None:
    on(VM, "rmmod i6300esb; modprobe softdog")
    write_settings(CONTAINER_DEVICES, [VM])
    cluster.run(*FENCING_STEPS, "-y")
    boot_id = on(VM, BOOT_ID)
    on(VM, "systemctl reboot", check=False)
    wait_until(lambda: on(VM, BOOT_ID, check=False) not in ("", boot_id), 300, "a new boot", pause=5)
    wait_until_all_are_online()
    assert "Software Watchdog" in on(VM, "cat /sys/class/watchdog/*/identity")
    write_settings({}, [])
    cluster.run(*FENCING_STEPS, "-y")
    assert on(VM, "ls /etc/modules-load.d/webha-* 2>/dev/null || :") == ""
    on(VM, "rmmod softdog")
