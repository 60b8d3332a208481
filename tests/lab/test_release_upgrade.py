"""From Debian 12 to 13: node by node while the site serves, or with new machines and a restore point.

These tests destroy the lab's cluster.
"""

import os
import signal
import time
from pathlib import Path

import pytest

from lab.patience import scale_timeout
from tests.lab.nodes import (
    ADDRESSES,
    Run,
    boot_packaged_nodes,
    converge,
    everywhere,
    lab,
    on,
    page,
    pyinfra,
    start,
    wait_for_healthy_cluster,
    wait_for_output,
    wait_until,
)
from tests.lab.restorepoints import (
    CONFIRM,
    DRUPAL_SQL,
    TARGET_OPTIONS,
    hash_site_files,
    keep_only_backup_password,
    prepare_backup_target,
)
from tests.lab.test_upkeep import under_client_load

pytestmark = [
    pytest.mark.needs("bare"),
    pytest.mark.spoils,
    pytest.mark.any_release,
    pytest.mark.long,
    pytest.mark.very_long,
]

UPGRADE_TIMEOUT = 7200.0  # seconds to upgrade all packages on three nodes
UPGRADE_TO_13 = ("tasks/upgrade.py", "--data", "release=trixie", "--data", "confirm=hacloud")
READ_DEBIAN_VERSION = "cut -d. -f1 /etc/debian_version"
COUNT_GALERA_REJECTIONS = "journalctl -b -u mariadb | grep -c 'Upgrade the node before joining' || :"
BROKEN_PROXY_FILE = "/etc/apt/apt.conf.d/99gone"
COUNT_UPGRADED_PACKAGES = "grep -c ' upgrade ' /var/log/dpkg.log || :"
CHECK_UPGRADE_LEFTOVERS = (
    "ls /var/lib/webha/upgrade /etc/systemd/system/mariadb.service.d/00-webha-upgrade.conf /usr/sbin/policy-rc.d "
    "2>/dev/null || :; mariadb-upgrade --check-if-upgrade-is-needed > /dev/null && echo 'tables of before' || :; "
    "gluster --mode=script volume get all cluster.op-version | grep -c 110000"
)


@pytest.fixture
def debian_12_cluster(archive: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Deploy a site on Debian 12."""
    boot_packaged_nodes("bookworm")
    monkeypatch.setenv("WEBHA_DRUPAL_ARCHIVE", str(archive))
    converge("deploy.py")
    wait_for_healthy_cluster()
    converge("tasks/upgrade.py")


def run_upgrade(*options: str) -> Run:
    run = pyinfra(*UPGRADE_TO_13, "-y", *options, timeout=UPGRADE_TIMEOUT)
    assert run.code == 0, run.text[-6000:]
    return run


def assert_upgrade_is_complete(*data: str) -> None:
    """Assert that the upgrade's final steps have run, and that a second deploy changes nothing."""
    assert set(everywhere(READ_DEBIAN_VERSION).values()) == {"13"}
    assert set(everywhere(CHECK_UPGRADE_LEFTOVERS).values()) == {"1"}
    rerun = pyinfra(*UPGRADE_TO_13, "-y", *data)
    assert rerun.converged, rerun.changed
    converge("deploy.py", *data)
    second_deploy = pyinfra("deploy.py", "-y", *data)
    assert second_deploy.converged, second_deploy.changed
    wait_for_healthy_cluster()


@pytest.mark.usefixtures("debian_12_cluster")
def test_cluster_is_upgraded_from_debian_12_to_13_while_serving_the_site() -> None:
    with under_client_load(0.01):  # writes stall while a node catches up after a long absence
        run = run_upgrade()
        wait_for_healthy_cluster(30)
    print(run.text)
    assert_upgrade_is_complete()


@pytest.mark.usefixtures("debian_12_cluster")
def test_interrupted_upgrade_resumes_and_the_half_upgraded_cluster_survives_a_power_cut_of_any_node() -> None:
    """The first node loses power during its upgrade, and the run is killed during the second node's."""
    prepare_backup_target()
    converge("tasks/backups.py", *TARGET_OPTIONS)
    old_nodes = [*ADDRESSES]
    for interrupt in (interrupt_upgrade_by_power_cut, interrupt_upgrade_by_killing_run):
        upgraded_node = interrupt(old_nodes)
        old_nodes.remove(upgraded_node)
        resume_upgrade_of_one_node(upgraded_node, old_nodes)
        assert "an upgrade to Debian 13 is under way" in pyinfra("tasks/status.py", *TARGET_OPTIONS).text
        converge("tasks/backup.py", *TARGET_OPTIONS)
        converge("tasks/restore.py", *TARGET_OPTIONS, *CONFIRM)
        for victim in (upgraded_node, *old_nodes[:-1]):
            with under_client_load(1, scale_timeout(60)):  # an unplanned outage, so requests may fail
                cycle_power(victim)
                wait_for_healthy_cluster(300)
    upgrade_last_node_after_power_cut(old_nodes[0], *TARGET_OPTIONS)
    assert_upgrade_is_complete(*TARGET_OPTIONS)


def cycle_power(node: str) -> None:
    lab("cut", node)
    time.sleep(20)
    lab("boot", node)


def upgrade_last_node_after_power_cut(node: str, *options: str) -> None:
    """Pacemaker and Galera readmit the last old node only after its upgrade. It must then have every write."""
    with under_client_load(1, scale_timeout(60)):
        cycle_power(node)
        wait_until(lambda: int(on(node, COUNT_GALERA_REJECTIONS)) > 1, 300, f"Galera rejects {node}")
        assert "recovering its data outside the cluster" in run_upgrade(*options).text
        wait_for_healthy_cluster(30)


def interrupt_upgrade_by_power_cut(old_nodes: list[str]) -> str:
    """Start the upgrade, cut the power of the node that installs packages, boot it again, and return it."""
    run = start(*UPGRADE_TO_13, "-y", *TARGET_OPTIONS)
    node = wait_for_upgrading_node(old_nodes)
    lab("cut", node)
    output = run.communicate(timeout=UPGRADE_TIMEOUT)
    assert run.returncode != 0, output
    lab("boot", node)
    return node


def interrupt_upgrade_by_killing_run(old_nodes: list[str]) -> str:
    """Start the upgrade, kill the run while a node installs packages, and return that node."""
    run = start(*UPGRADE_TO_13, "-y", *TARGET_OPTIONS)
    node = wait_for_upgrading_node(old_nodes)
    os.killpg(run.pid, signal.SIGKILL)
    run.communicate()
    assert "an upgrade to Debian 13 is under way" in pyinfra("tasks/status.py", *TARGET_OPTIONS).text
    converge("tasks/backup.py", *TARGET_OPTIONS, "--data", "takeover=True")
    return node


def resume_upgrade_of_one_node(node: str, remaining: list[str]) -> None:
    """Finish the node's upgrade. The run then fails, because the remaining nodes' mirror is made unreachable."""
    run = start(*UPGRADE_TO_13, "-y", *TARGET_OPTIONS, "--data", "takeover=True")
    # The checks before the reboot may need every node's mirror.
    output = wait_for_output(run, f"{node}: the machine restarts", UPGRADE_TIMEOUT)
    for name in remaining:
        on(name, f"echo 'Acquire::http::Proxy \"http://127.0.0.1:9\";' > {BROKEN_PROXY_FILE}")
    output += "".join(run.communicate(timeout=UPGRADE_TIMEOUT))
    assert run.returncode != 0, output[-6000:]
    everywhere(f"rm -f {BROKEN_PROXY_FILE}")
    wait_for_healthy_cluster(30)
    assert {name for name, version in everywhere(READ_DEBIAN_VERSION).items() if version == "12"} == {*remaining}


def wait_for_upgrading_node(names: list[str]) -> str:
    """Wait until one of the nodes is in the middle of its upgrade, and return it."""
    before = {name: int(on(name, COUNT_UPGRADED_PACKAGES)) for name in names}
    upgrading: list[str] = []

    def is_any_upgrading() -> bool:
        counts = {name: on(name, COUNT_UPGRADED_PACKAGES, check=False) for name in names}
        upgrading.extend(name for name, count in counts.items() if count.isdigit() and int(count) > before[name] + 40)
        return bool(upgrading)

    wait_until(is_any_upgrading, UPGRADE_TIMEOUT, "a node is upgraded", 2)
    return upgrading[0]


def test_backup_from_debian_12_is_restored_onto_new_debian_13_machines(
    archive: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    boot_packaged_nodes("bookworm")
    monkeypatch.setenv("WEBHA_DRUPAL_ARCHIVE", str(archive))
    converge("deploy.py")
    wait_for_healthy_cluster()
    prepare_backup_target()
    on("nodoha", f"{DRUPAL_SQL} 'CREATE TABLE kept (word TEXT); INSERT INTO kept VALUES (\"acknowledged\")'")
    title = page().split("served by")[0]
    converge("tasks/backup.py", *TARGET_OPTIONS)
    before = hash_site_files()
    boot_packaged_nodes("trixie")
    keep_only_backup_password()
    monkeypatch.delenv("WEBHA_DRUPAL_ARCHIVE")
    assert "restored the site from the point" in converge("tasks/restore.py", *TARGET_OPTIONS).text
    wait_for_healthy_cluster()
    assert set(everywhere(READ_DEBIAN_VERSION).values()) == {"13"}
    assert page().split("served by")[0] == title
    assert hash_site_files() == before
    assert set(everywhere(f"{DRUPAL_SQL} 'SELECT word FROM kept'").values()) == {"acknowledged"}
    rerun = converge("deploy.py", *TARGET_OPTIONS)
    assert rerun.converged, rerun.changed
