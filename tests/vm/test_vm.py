"""What only a machine with its own kernel, boot loader and page cache can show: ``script/test --vm``."""

import time
import uuid
from collections.abc import Callable, Iterator

import pytest

from lab import disk_faults, visitor
from lab.layout import NODES
from tests.faults import audit, measure
from tests.faults.ledger import compare_whole_bricks, describe_damage
from tests.faults.site import Site
from tests.lab.nodes import ADDRESSES, VIP, everywhere, find_active_node, lab, on, wait_for_healthy_cluster, wait_until
from tests.vm.conftest import LOG, VM, Cluster
from webha_node.failover.eviction import READ_MARKER_COMMAND, parse_faulty_node

pytestmark = pytest.mark.vm

KINDS = ("trixie-cloud", "trixie-installer", "bookworm-cloud", "bookworm-installer")
on_trixie_cloud = pytest.mark.parametrize("cluster", ["trixie-cloud"], indirect=True)
on_bookworm_cloud = pytest.mark.parametrize("cluster", ["bookworm-cloud"], indirect=True)
BOOT_ID = "cat /proc/sys/kernel/random/boot_id"
# Emulated, an initramfs with all drivers takes six minutes to build.
USE_SMALL_INITRAMFS = "echo MODULES=dep > /etc/initramfs-tools/conf.d/lab; sync"
# A package of the test's own, whose next version depends on a kernel of Debian 12's 6.12 series, as Debian's
# linux-image-* do.
OFFER_KERNEL = r"""
set -e
echo 'deb [trusted=yes] file:/srv/kernel ./' > /etc/apt/sources.list.d/kernel.list
mkdir -p /srv/kernel/tree/DEBIAN; cd /srv/kernel; touch Packages; apt-get -q update >/dev/null
build() {
  printf 'Package: lab-kernel\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: none\nDepends: %s\n' $1 $2 > tree/DEBIAN/control
  dpkg-deb -b tree kernel.deb >/dev/null
}
dpkg -s lab-kernel >/dev/null 2>&1 || { build 0 base-files; dpkg -i kernel.deb >/dev/null; }
next=$(apt-cache pkgnames linux-image- | sed -n 's/^linux-image-\(6\.12\..*-cloud-amd64\)$/\1/p' | sort -V | grep -vxF "$(ls /lib/modules)" | head -n 1)
build ${next%%+*} linux-image-$next
{ cat tree/DEBIAN/control; printf 'Filename: ./kernel.deb\nSize: %s\nSHA256: %s\n' $(stat -c %s kernel.deb) $(sha256sum < kernel.deb | cut -d' ' -f1); } > Packages
sync; echo $next
"""  # noqa: E501


def wait_until_healthy(cluster: Cluster) -> None:
    wait_for_healthy_cluster(180)
    # The queries of one status must end before the next, or they pile up on an emulated VM.
    wait_until(lambda: cluster.start("tasks/status.py").wait() == 0, 60, f"a healthy status (see {LOG})", pause=120)


def move_address_to_vm() -> None:
    if find_active_node() != VM:
        on("nodoha2", f"crm_resource --resource HA_VIP --move --node {VM}")
        wait_until(lambda: f" {VIP}/" in on(VM, "ip -4 -o address show"), 60, "the virtual IP on the VM", pause=3)
        on("nodoha2", "crm_resource --resource HA_VIP --clear")


@pytest.mark.parametrize("cluster", KINDS, indirect=True)
def test_vm_serves_the_site_after_the_readme_deploy_and_a_second_deploy_changes_nothing(cluster: Cluster) -> None:
    wait_for_healthy_cluster()
    move_address_to_vm()
    marker = uuid.uuid4().hex
    assert "<title>" in lab("run", "curl", "-sf", "-m", "300", f"http://{VIP}/?{marker}")
    # Apache logs a request when PHP has ended, which is after the visitor has the page.
    wait_until(lambda: marker in on(VM, "tail /var/log/apache2/access.log"), 20, "the request in the VM's log", pause=3)
    second_run = cluster.run("deploy.py", "-y")
    assert "No changes" in second_run
    assert "] Success" not in " ".join(second_run.split())
    cluster.run("tasks/status.py")


@pytest.fixture
def site() -> Iterator[Site]:
    """A page that writes a row and a file for each request."""
    visitor.connect_guest()
    result = Site(rate=2)
    result.prepare()
    yield result
    result.clear()
    visitor.remove_guest()


def reboot_vm() -> None:
    before = on(VM, BOOT_ID)
    on(VM, "systemctl --no-block reboot", check=False)
    wait_until(lambda: on(VM, BOOT_ID, check=False) not in ("", before), 120, "a new boot", pause=5)


def cut_power_of_vm() -> None:
    lab("cut", VM)
    time.sleep(20)
    lab("boot", VM)


@on_trixie_cloud
@pytest.mark.parametrize("interrupt", [reboot_vm, cut_power_of_vm])
def test_vm_rejoins_after_a_reboot_or_power_cut_and_loses_no_write(
    cluster: Cluster, site: Site, interrupt: Callable[[], None]
) -> None:
    move_address_to_vm()
    with site.client() as requests:
        time.sleep(30)
        interrupt()
    wait_for_healthy_cluster(180)
    writers = [request.node for request in requests if request.kind == "write" and request.good]
    print(f"{len(writers)} writes were acknowledged, {writers.count(VM)} of them by the VM")
    assert VM in writers
    assert set(writers) != {VM}
    assert_no_write_is_lost(cluster, site)


def assert_no_write_is_lost(cluster: Cluster, site: Site) -> None:
    assert audit.evaluate_outputs(*audit.query_nodes(site.acknowledged), site.acknowledged).missing == dict.fromkeys(
        ADDRESSES, 0
    )
    # A mount shows a file that any brick has, so look at the VM's own copy, and at its content.
    on_brick = on(VM, "cat /gluster/.webha-faults/*/[0-9]*").split()
    assert site.acknowledged <= set(map(int, on_brick))
    wait_until_healthy(cluster)
    assert describe_damage(site.ledger.check_bricks() | compare_whole_bricks()) == []


@pytest.mark.parametrize("cluster", ["trixie-installer"], indirect=True)
@pytest.mark.parametrize("freezes", [False, True], ids=["writes-hang", "reads-hang-too"])
def test_active_vm_with_a_hung_disk_is_evicted_and_returns_without_losing_a_write(
    cluster: Cluster, site: Site, freezes: bool
) -> None:
    move_address_to_vm()
    with site.client() as requests:
        time.sleep(20)
        with disk_faults.hold_fault(NODES[0], freezes=freezes):
            struck = time.monotonic()
            time.sleep(180)
            evicted_node = parse_faulty_node(on("nodoha2", READ_MARKER_COMMAND))
            status = cluster.start("tasks/status.py").wait(), " ".join(LOG.read_text().split())
        lifted = time.monotonic()
    writes = [request for request in requests if request.kind == "write" and request.good]
    print(evicted_node, measure.summarize_requests(requests, struck, lifted))
    assert evicted_node.name == VM
    assert status[0] == 1
    assert f"{VM} is evicted, because {evicted_node.fault}" in status[1]
    assert writes[0].node == VM
    assert any(struck < request.begin < struck + 120 and request.node != VM for request in writes)
    wait_for_healthy_cluster(180)
    assert_no_write_is_lost(cluster, site)


@on_bookworm_cloud
def test_upgrade_task_reboots_the_vm_into_the_new_kernel(cluster: Cluster) -> None:
    kernel = on(VM, OFFER_KERNEL)
    assert on(VM, "uname -r") != kernel
    cluster.run("tasks/upgrade.py", "-y")
    assert on(VM, "uname -r") == kernel
    wait_until_healthy(cluster)


@on_bookworm_cloud
def test_second_upgrade_run_completes_after_a_power_cut_during_dpkg(cluster: Cluster) -> None:
    on(VM, USE_SMALL_INITRAMFS)
    kernel = on(VM, OFFER_KERNEL)
    run = cluster.start("tasks/upgrade.py", "-y")
    on(VM, f"until grep -qF 'status half-configured linux-image-{kernel}' /var/log/dpkg.log; do sleep 2; done")
    lab("cut", VM)
    assert run.wait() == 1
    lab("boot", VM)
    assert kernel in on(VM, "dpkg --audit")
    assert on(VM, "uname -r") != kernel
    cluster.run("tasks/upgrade.py", "-y", "--data", "takeover=True")
    assert (on(VM, "uname -r"), on(VM, "dpkg --audit")) == (kernel, "")
    wait_until_healthy(cluster)


@pytest.mark.parametrize("cluster", ["bookworm-installer"], indirect=True)
def test_release_upgrade_takes_a_vm_from_debian_12_to_13(cluster: Cluster) -> None:
    on(VM, USE_SMALL_INITRAMFS)
    on(VM, "echo net.core.somaxconn=4000 >> /etc/sysctl.conf")
    cluster.run("tasks/upgrade.py", "-y")  # the release upgrade refuses nodes that lack updates
    cluster.run("tasks/upgrade.py", "-y", "--data", "release=13", "--data", "confirm=hacloud")
    assert set(everywhere("cut -d. -f1 /etc/debian_version").values()) == {"13"}
    assert "deb13" in on(VM, "uname -r")
    assert on(VM, "sysctl -n net.core.somaxconn") == "4000"
    assert on(VM, "ls /etc/systemd/network") == "", "the card's name is the same, so its pin is removed"
    cluster.run("deploy.py", "-y")
    wait_until_healthy(cluster)
