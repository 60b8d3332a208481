"""Two nodes are destroyed under load, the third goes on alone, and new machines join. The tests build on each other."""

import signal
import time
from collections.abc import Iterator

import pytest

from lab import visitor
from lab.layout import SPARES
from tests.faults import measure
from tests.faults.audit import FOLDER, audit
from tests.faults.restore_points import TARGET, TARGET_OPTIONS
from tests.faults.site import Site
from tests.lab import nodes
from tests.lab.restorepoints import CONFIRM
from tests.lab.states import Machines

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long, pytest.mark.very_long]
RECOVER = ("tasks/recover.py", *TARGET_OPTIONS)


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    visitor.connect_guest()
    page = Site(rate=5)
    page.prepare()
    yield page
    visitor.remove_guest()


def destroy_all_but_one(survivor: str) -> tuple[str, ...]:
    """Cut the other nodes' power at once, and return the options that confirm it."""
    lost = [name for name in nodes.ADDRESSES if name != survivor]
    time.sleep(10)
    for name in lost:
        nodes.lab("cut", name)
    query = "SHOW STATUS LIKE 'wsrep_cluster_status'"
    nodes.wait_until(lambda: "non-Primary" in nodes.on(survivor, f'mariadb -e "{query}"'), 60, "the loss is noticed")
    return (*CONFIRM, "--data", f"off={','.join(lost)}")


def find_missing_writes(name: str, site: Site) -> set[int]:
    rows = nodes.on(name, "mariadb -NBe 'SELECT number FROM webha_faults.writes'").split()
    files = nodes.on(name, f"find {FOLDER} -type f -printf '%f\\n'").split()
    print(f"{len(site.acknowledged)} acknowledged writes")
    return site.acknowledged - {int(number) for number in set(rows) & set(files)}


def wait_until_serving(name: str) -> float:
    check = f"ip -o address show to {nodes.VIP}/32 | grep -q . && curl -s -m 5 http://127.0.0.1:8081/"
    return nodes.wait_until(lambda: nodes.on(name, check, check=False) == "ready", 180, f"{name} serves")


def read_status_screen(*options: str) -> list[str]:
    """Return the lines of an unhealthy status from its cause on, which must fit on one screen."""
    output = nodes.lab("run", "pyinfra", "inventory.py", "tasks/status.py", *options, check=False)
    print(output)
    lines = output[output.index("cause ") :].splitlines()
    assert len(lines) <= 20
    return lines


def kill_run_at(step: str, *arguments: str) -> None:
    """Start a run, and kill it just after it has begun the operation ``step``."""
    process = nodes.start(*arguments, "--data", "takeover=True", "-y")
    nodes.wait_for_operation(process, step)
    time.sleep(0.3)
    process.kill()
    assert process.wait() == -signal.SIGKILL


def test_single_node_recovery_is_refused_while_other_nodes_are_running() -> None:
    assert "this task is for a single surviving node" in nodes.expect_refusal(*RECOVER, *CONFIRM)
    assert "run this without --limit" in nodes.expect_refusal(*RECOVER, *CONFIRM, "--limit", "nodoha3")


def test_recovery_after_losing_two_nodes_serves_the_site_with_every_acknowledged_write(site: Site) -> None:
    nodes.on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")
    nodes.converge("tasks/backups.py", *TARGET_OPTIONS)
    if nodes.find_active_node() == "nodoha3":  # the survivor must not be the node that made the writes
        nodes.on("nodoha3", "crm_standby -v on && crm_resource --wait && crm_standby -v off")
        nodes.wait_for_healthy_cluster()
    assert nodes.find_active_node() != "nodoha3"
    with site.client() as requests:
        confirmation = destroy_all_but_one("nodoha3")
        report = nodes.expect_refusal(*RECOVER, *CONFIRM)
        print(report[-1100:])
        assert "database: in sync until 20" in report
        assert "last change received from nodoha at 20" in report
        assert "verified: the other nodes had no file left to send" in report
        assert "--data off=nodoha,nodoha2" in report
        start_time = time.monotonic()
        run = nodes.converge(*RECOVER, *confirmation)
        end_time = time.monotonic()
        time.sleep(5)
    first_write = min(
        request.end for request in requests if request.kind == "write" and request.good and request.end > start_time
    )
    print(f"writes worked after {first_write - start_time:.0f} s, and the run took {end_time - start_time:.0f} s")
    assert "restore point " in run.text
    assert find_missing_writes("nodoha3", site) == set()
    cause, step, *_ = read_status_screen()
    assert cause.endswith("nodoha3 runs alone after a recovery, so there is no redundancy")
    assert step.endswith("run tasks/nodes.py")
    assert nodes.converge("tasks/recover.py", "--data", "backups=False").converged
    # Without the option, the task uses the deployed backup target.
    assert nodes.converge("tasks/recover.py").changed == {"Recover: new restore point": ["nodoha3"]}


def test_recovered_single_node_serves_again_after_a_power_cut_without_losing_writes(site: Site) -> None:
    with site.client():
        time.sleep(3)
        nodes.lab("cut", "nodoha3")
        nodes.lab("boot", "nodoha3")
        print(f"it served again after {wait_until_serving('nodoha3'):.0f} s")
    assert find_missing_writes("nodoha3", site) == set()


def test_lost_nodes_that_boot_again_cannot_rejoin_a_cluster_that_was_recovered_from_one_node(site: Site) -> None:
    for name in ("nodoha", "nodoha2"):
        nodes.lab("boot", name)
    with site.client():
        time.sleep(60)
    assert "Total votes: 1" in " ".join(nodes.on("nodoha3", "corosync-quorumtool -s").split())
    assert nodes.on("nodoha3", "mariadb -NBe \"SHOW STATUS LIKE 'wsrep_cluster_size'\"").split()[1] == "1"
    assert nodes.on("nodoha3", "gluster pool list | grep -c Disconnected") == "2"
    assert find_missing_writes("nodoha3", site) == set()
    assert "nothing was changed" in nodes.expect_refusal("tasks/nodes.py", *TARGET_OPTIONS)


def test_surviving_node_serves_after_a_power_cut_while_replacement_nodes_are_being_added(site: Site) -> None:
    for name in ("nodoha", "nodoha2"):
        nodes.lab("renew", name)
    wait_until_serving("nodoha3")
    for step in (
        "Galera: MariaDB enabled at boot",
        "Galera: a recovered node no longer",
        "Cluster: self-isolation files",
    ):
        kill_run_at(step, "tasks/nodes.py")
        nodes.lab("cut", "nodoha3")
        nodes.lab("boot", "nodoha3")
        print(f"after '{step}' it served again within {wait_until_serving('nodoha3'):.0f} s")
        assert read_status_screen()[1].endswith("run tasks/nodes.py")
    assert find_missing_writes("nodoha3", site) == set()


def test_new_nodes_with_unsynced_gluster_bricks_do_not_serve_while_the_only_full_copy_is_down(site: Site) -> None:
    nodes.on("nodoha3", "gluster volume set fs_ha cluster.self-heal-daemon off")  # stands for a long heal
    kill_run_at("Gluster: new bricks are filled", "tasks/nodes.py")
    nodes.lab("cut", "nodoha3")
    time.sleep(30)
    for name in ("nodoha", "nodoha2"):
        assert nodes.on(name, "findmnt -n -t fuse.glusterfs", check=False) == ""
        assert nodes.on(name, "curl -s -o /dev/null -m 5 -w '%{http_code}' http://localhost/", check=False) in (
            "000",
            "503",
        )
    nodes.lab("boot", "nodoha3")
    wait_until_serving("nodoha3")
    assert find_missing_writes("nodoha3", site) == set()
    assert read_status_screen()[1].endswith("run tasks/nodes.py")
    nodes.on("nodoha3", "gluster volume reset fs_ha cluster.self-heal-daemon")


def test_adding_new_nodes_after_a_recovery_restores_the_three_node_quorum(site: Site) -> None:
    with site.client() as requests:
        start_time = time.monotonic()
        nodes.converge("tasks/nodes.py", "--data", "takeover=True")
        end_time = time.monotonic()
    print(
        f"three nodes after {end_time - start_time:.0f} s: {measure.summarize_requests(requests, start_time, end_time)}"
    )
    nodes.wait_for_healthy_cluster()
    assert audit(site.acknowledged).sentences == []
    assert nodes.on("nodoha3", "find /etc /var/lib/webha -xdev -name '*recovered*'") == ""
    assert "Expected votes: 3" in " ".join(nodes.on("nodoha3", "corosync-quorumtool -s").split())
    assert nodes.converge("deploy.py", *TARGET_OPTIONS).converged
    nodes.converge("deploy.py")  # the next tests have their restore points on the volume
    leftovers = "find /etc /var/lib/webha -xdev -name gluster-unfilled -o -name webha-only-copy.conf"
    nodes.wait_until(lambda: not any(nodes.everywhere(leftovers).values()), 60, "the new bricks count as filled")


def test_killed_recovery_run_is_finished_by_the_next_run_without_losing_writes(site: Site) -> None:
    with site.client():
        command = ("tasks/recover.py", *destroy_all_but_one("nodoha"), "--data", "takeover=True")
        for step in ("new TLS keys", "database runs", "volume is mounted", "new Corosync key"):
            kill_run_at(f"Recover: {step}", *command)
        nodes.converge(*command)
        time.sleep(3)
    assert find_missing_writes("nodoha", site) == set()


def test_nodes_with_new_names_can_join_after_a_single_node_recovery(site: Site, machines: Machines) -> None:
    machines.state = None  # no other module can use what this test leaves
    for spare in SPARES:
        nodes.lab("renew", spare.name)
    listed = " ".join([f"nodoha={nodes.ADDRESSES['nodoha']}", *(f"{spare.name}={spare.address}" for spare in SPARES)])
    inventory = {"inventory": "tests/lab/more.py", "WEBHA_LAB_NODES": listed}
    with site.client() as requests:
        start_time = time.monotonic()
        nodes.converge("tasks/nodes.py", **inventory)
        end_time = time.monotonic()
    print(
        f"three nodes after {end_time - start_time:.0f} s: {measure.summarize_requests(requests, start_time, end_time)}"
    )
    status = nodes.pyinfra("tasks/status.py", **inventory)
    assert status.code == 0, status.text
    assert find_missing_writes(SPARES[0].name, site) == set()
