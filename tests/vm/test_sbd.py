"""Diskless SBD on the VM, with QEMU's watchdog; the containers have IPMI devices. The tests build on each other."""

import json
import re
import time
from collections.abc import Iterator

import pytest

from lab import bmc
from lab.layout import NODES
from tests.lab.nodes import ADDRESSES, VIP, eventually, everywhere, lab, on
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
        eventually(lambda: any(on(name, HAS_ADDRESS) for name in CONTAINERS), 300, "the takeover")
        takeover = time.time()
    finally:
        DEAD_MARKER.unlink(missing_ok=True)
        lab("rejoin", VM)
    eventually(lambda: on(VM, BOOT_ID, check=False) not in ("", boot_id), 240, "a new boot", pause=5)
    last_heartbeat = int(re.findall(rb"heartbeat (\d+)\s", NODES[0].console.read_bytes())[-1])
    print(f"the VM ran for another {last_heartbeat - start:.0f} s, the address moved after {takeover - start:.0f} s")
    assert start < last_heartbeat < takeover - 2
    assert f" {VM}\n" not in (bmc.DIRECTORY / "log").read_text(), "the controller did not switch the VM"
    wait_until_healthy(cluster)
    assert f"{VM} was fenced on " in LOG.read_text()


def test_a_container_is_refused_before_anything_is_installed(cluster: Cluster) -> None:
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


def test_a_vm_that_is_cut_off_resets_itself_and_rejoins(cluster: Cluster) -> None:
    isolate_vm_until_it_is_fenced(cluster)


def test_sbd_takes_over_from_a_dead_device(cluster: Cluster) -> None:
    write_settings(ALL_DEVICES, [VM])
    cluster.run("tasks/fencing.py", "-y")
    DEAD_MARKER.touch()
    isolate_vm_until_it_is_fenced(cluster)


def test_sbd_is_turned_off_without_a_reset(cluster: Cluster) -> None:
    write_settings({}, [])
    boot_id = on(VM, BOOT_ID)
    cluster.run(*FENCING_STEPS, "-y")
    assert on(VM, "cat /sys/class/watchdog/watchdog0/state") == "inactive"
    assert on(VM, "ls /usr/sbin/sbd /etc/default/sbd 2>/dev/null || :") == ""
    configuration = on(CONTAINERS[0], "cibadmin --query --scope configuration")
    assert [word for word in ("fence_watchdog", "fencing-level", "webha-fence") if word in configuration] == []
    wait_until_healthy(cluster)
    assert on(VM, BOOT_ID) == boot_id
