"""Replacing a lost node with a bare machine, and growing and shrinking the cluster.

A client reads and writes meanwhile.
"""

import re
import signal
import subprocess
import time
from collections.abc import Iterator

import pytest

from lab import visitor
from lab.layout import SPARES
from lab.patience import scale_timeout
from tests.faults import measure
from tests.faults.audit import audit
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.faults.site import Site
from tests.lab.nodes import (
    ADDRESSES,
    DOCROOT,
    converge,
    everywhere,
    expect_refusal,
    find_active_node,
    lab,
    on,
    pyinfra,
    start,
    wait_for_healthy_cluster,
    wait_for_operation,
    wait_until,
)
from tests.lab.states import Machines

RATE = 5.0  # requests a second: three nodes, the client and the run share the machine's processors
MAX_GAP_SECONDS = 15.0  # seconds that a client may wait for an answer, on busy processors
UPLOADS = f"{DOCROOT}/sites/default/files"

# Make both data directories look like new file systems: empty and owned by root.
_NEW_DISKS = """
systemctl stop webha-docroot.timer webha-docroot.service mariadb; pkill glusterfsd; sleep 1
find /gluster /var/lib/mysql -mindepth 1 -delete; chown root: /var/lib/mysql; mkdir -m 700 /gluster/lost+found /var/lib/mysql/lost+found
python3 -c 'import os; [os.removexattr("/gluster", one) for one in os.listxattr("/gluster") if one.startswith("trusted.")]'
systemctl start webha-docroot.timer
"""  # noqa: E501

pytestmark = [
    pytest.mark.needs("deployed"),
    pytest.mark.spoils,
    pytest.mark.any_release,
    pytest.mark.long,
    pytest.mark.very_long,
]


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    """The page that the client requests."""
    visitor.connect_guest()
    page = Site(RATE)
    page.prepare()
    yield page
    page.clear()
    visitor.remove_guest()


def build_replace_arguments(name: str) -> tuple[str, ...]:
    return "tasks/replace.py", "--data", f"node={name}"


def destroy_node(name: str) -> None:
    """Cut the node's power, and put a bare machine in its place."""
    lab("cut", name)
    time.sleep(10)
    lab("renew", name)


def replace_under_load(name: str, site: Site) -> None:
    """Lose and replace a node under load, and assert that every node has every acknowledged write."""
    with site.client() as requests:
        time.sleep(5)
        destroy_node(name)
        start_time = time.monotonic()
        converge(*build_replace_arguments(name))
        end_time = time.monotonic()
        time.sleep(2)
    summary = measure.summarize_requests(requests, start_time, end_time)
    print(f"{name}: replaced in {end_time - start_time:.0f} s; {summary}")
    wait_for_healthy_cluster()
    assert audit(site.acknowledged).sentences == []
    assert summary["acknowledged_writes"] > 100
    assert summary["gap_s"] < scale_timeout(MAX_GAP_SECONDS)


def test_replace_task_resyncs_a_running_node_whose_data_disks_are_empty(site: Site) -> None:
    name = next(name for name in reversed(ADDRESSES) if name != find_active_node())
    with site.client() as requests:
        start_time = time.monotonic()
        on(name, _NEW_DISKS)
        converge(*build_replace_arguments(name))
        end_time = time.monotonic()
    print(
        f"{name}: its disks were filled in {end_time - start_time:.0f} s; "
        f"{measure.summarize_requests(requests, start_time, end_time)}"
    )
    wait_for_healthy_cluster()
    assert audit(site.acknowledged).sentences == []


def test_lost_active_node_is_replaced_under_load_without_losing_writes(site: Site) -> None:
    """Uses the inventory's first node, which runs the operations that are done once per cluster."""
    if find_active_node() != "nodoha":
        lab(
            "ssh",
            "nodoha",
            "crm_resource --move --resource HA_VIP --node nodoha; sleep 5; crm_resource --clear --resource HA_VIP",
        )
        wait_until(lambda: find_active_node() == "nodoha", 60, "the virtual IP on nodoha")
    replace_under_load("nodoha", site)
    run = converge("deploy.py")
    assert run.converged, run.changed


def test_lost_node_is_replaced_while_a_second_node_lacks_files(site: Site) -> None:
    """Gluster heals nothing while a brick is missing, so the second node catches up only during the replacement."""
    lost, behind, complete = ADDRESSES
    on(complete, f"rm -rf {TARGET}; mkdir {TARGET}")
    converge("tasks/backups.py", *TARGET_OPTIONS)
    lab("cut", behind)
    time.sleep(15)
    on(complete, f"mkdir {UPLOADS}/missed; cd {UPLOADS}/missed; for n in $(seq 20); do echo $n > $n.txt; done")
    on(lost, "systemctl stop webha-docroot.timer webha-docroot.service glusterd; pkill glusterfsd")  # no heal begins
    lab("boot", behind)
    is_synced = "mariadb -NBe \"SHOW STATUS LIKE 'wsrep_local_state_comment'\" && mountpoint " + DOCROOT
    wait_until(lambda: re.search("(?s)Synced.*is a mount", on(behind, is_synced, check=False)), 120, "it has joined")
    lab("cut", lost)
    time.sleep(20)
    on_brick = "cat /gluster/sites/default/files/missed/*.txt | wc -l"
    assert on(behind, on_brick) == "0"
    assert f"made on {complete}" in converge("tasks/backup.py", *TARGET_OPTIONS).text
    lab("renew", lost)
    assert f"{lost} is a new machine" in expect_refusal("tasks/backup.py", *TARGET_OPTIONS)
    with site.client():
        converge(*build_replace_arguments(lost))
    wait_for_healthy_cluster()
    assert set(everywhere(on_brick).values()) == {"20"}
    assert audit(site.acknowledged).sentences == []
    converge("deploy.py")  # moves the backups back to the volume


def test_killed_node_replacement_is_finished_by_the_next_run(site: Site) -> None:
    """The run is killed before the new machine joins the pool, while its brick is filled, and afterwards."""
    name = "nodoha3"
    with site.client():
        destroy_node(name)
        output = expect_refusal("deploy.py")
        assert f"tasks/replace.py --data node={name}" in output, output[-2000:]
        for operation in ("Galera: nodes join one by one", "Gluster: new machine has", "Gluster: new machine's brick"):
            kill_replacement_at(operation, name)
        converge(*build_replace_arguments(name), "--data", "takeover=True")
    wait_for_healthy_cluster()
    assert audit(site.acknowledged).sentences == []


def start_replacement(operation: str, name: str) -> subprocess.Popen[str]:
    """Start the replacement, and return the process a second after it has begun ``operation``."""
    process = start(*build_replace_arguments(name), "--data", "takeover=True", "-y")
    wait_for_operation(process, operation)
    time.sleep(1)
    return process


def kill_replacement_at(operation: str, name: str) -> None:
    """Start the replacement, and kill it once it has begun ``operation``."""
    process = start_replacement(operation, name)
    process.send_signal(signal.SIGKILL)
    try:
        process.wait(scale_timeout(30))
    except subprocess.TimeoutExpired:
        process.kill()
        raise
    assert process.returncode == -signal.SIGKILL, f"the run ended before {operation}"


def test_node_replacement_stops_if_a_second_node_fails_and_can_be_resumed_without_data_loss(site: Site) -> None:
    """The second node fails while the new machine joins Galera, and again while its brick is filled."""
    name, other = "nodoha3", "nodoha2"
    for operation in ("Galera: nodes join one by one", "Gluster: new machine's brick"):
        with site.client() as requests:
            destroy_node(name)
            process = start_replacement(operation, name)
            cut_time = time.monotonic()
            lab("cut", other)
            out, err = process.communicate(timeout=scale_timeout(900))
            end_time = time.monotonic()
            print(
                f"{other} was lost at {operation}: "
                f"the run ended after {end_time - cut_time:.0f} s with {process.returncode}"
            )
            print("\n".join((out + err).splitlines()[-25:]))
            assert process.returncode == 1
            assert other in out + err
            lab("boot", other)
            converge(*build_replace_arguments(name), "--data", "takeover=True")
            finish_time = time.monotonic()
        print(f"with the run that finished it: {measure.summarize_requests(requests, cut_time, finish_time)}")
        wait_for_healthy_cluster()
        assert audit(site.acknowledged).sentences == []


CUSTOM_INVENTORY = "tests/lab/more.py"
SPARE_ADDRESSES = {spare.name: spare.address for spare in SPARES}


def change_members(site: Site, nodes: dict[str, str]) -> None:
    """Change the cluster's members to ``nodes`` under load, and assert that a deploy then changes nothing."""
    listed = " ".join("=".join(pair) for pair in nodes.items())
    output = expect_refusal("deploy.py", inventory=CUSTOM_INVENTORY, WEBHA_LAB_NODES=listed)
    assert "tasks/nodes.py" in output, output[-2000:]
    with site.client() as requests:
        start_time = time.monotonic()
        converge("tasks/nodes.py", inventory=CUSTOM_INVENTORY, WEBHA_LAB_NODES=listed)
        end_time = time.monotonic()
        time.sleep(2)
    summary = measure.summarize_requests(requests, start_time, end_time)
    print(f"{', '.join(nodes)}: in {end_time - start_time:.0f} s; {summary}")
    run = converge("deploy.py", inventory=CUSTOM_INVENTORY, WEBHA_LAB_NODES=listed)
    assert run.converged, run.changed
    assert_status_is_healthy(nodes)
    assert summary["gap_s"] < scale_timeout(MAX_GAP_SECONDS)


def assert_status_is_healthy(nodes: dict[str, str]) -> None:
    run = pyinfra(
        "tasks/status.py",
        inventory=CUSTOM_INVENTORY,
        WEBHA_LAB_NODES=" ".join("=".join(pair) for pair in nodes.items()),
    )
    assert run.code == 0, run.text[-4000:]


def list_brick_nodes() -> set[str]:
    info = on("nodoha", "gluster volume info fs_ha")
    return {line.split()[1].partition(":")[0] for line in info.splitlines() if line.startswith("Brick") and "/" in line}


def test_cluster_grows_from_three_to_five_nodes_and_shrinks_back_without_losing_writes(site: Site) -> None:
    for name in SPARE_ADDRESSES:
        lab("renew", name)
    change_members(site, ADDRESSES | SPARE_ADDRESSES)
    assert list_brick_nodes() == set(ADDRESSES)
    for name in SPARE_ADDRESSES:
        on(name, "systemctl poweroff", check=False)
    time.sleep(20)
    change_members(site, ADDRESSES)
    wait_for_healthy_cluster()
    assert audit(site.acknowledged).sentences == []


def test_lost_node_is_replaced_by_a_machine_with_a_different_name_and_address(site: Site, machines: Machines) -> None:
    """This test must be the module's last, because it changes the cluster's members.

    The old machine boots again at the end, and must not disturb the cluster.
    """
    machines.state = None  # no other module can use what this test leaves
    lab("cut", "nodoha2")
    time.sleep(10)
    lab("renew", "nodoha4")
    nodes = {"nodoha": ADDRESSES["nodoha"], "nodoha4": SPARE_ADDRESSES["nodoha4"], "nodoha3": ADDRESSES["nodoha3"]}
    change_members(site, nodes)
    assert list_brick_nodes() == set(nodes)
    rows = "SET SESSION wsrep_sync_wait=1; SELECT COUNT(DISTINCT number) FROM webha_faults.writes"
    assert int(on("nodoha4", f"mariadb -NBe '{rows}'")) >= len(site.acknowledged)
    with site.client() as requests:
        start_time = time.monotonic()
        lab("boot", "nodoha2")
        time.sleep(60)
        end_time = time.monotonic()
    summary = measure.summarize_requests(requests, start_time, end_time)
    print(f"nodoha2 is back: {summary}")
    assert summary["gap_s"] < scale_timeout(MAX_GAP_SECONDS)
    assert_status_is_healthy(nodes)
