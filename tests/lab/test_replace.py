"""A node loses its disk, and one command gives its place to a bare machine; the cluster grows and shrinks.

A client reads and writes meanwhile.
"""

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
from tests.faults.site import Site
from tests.lab.nodes import ADDRESSES, converge, eventually, holder, lab, on, pyinfra, refused, start, whole

RATE = 5.0  # requests a second: three nodes, the client and the run share the machine's processors
GAP = 15.0  # seconds that a client may wait for an answer, on busy processors

# Both data folders as a new file system has them: empty, and root's.
_NEW_DISKS = """
systemctl stop webha-docroot.timer webha-docroot.service mariadb; pkill glusterfsd; sleep 1
find /gluster /var/lib/mysql -mindepth 1 -delete; chown root: /var/lib/mysql; mkdir -m 700 /gluster/lost+found /var/lib/mysql/lost+found
python3 -c 'import os; [os.removexattr("/gluster", one) for one in os.listxattr("/gluster") if one.startswith("trusted.")]'
systemctl start webha-docroot.timer
"""  # noqa: E501

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]


@pytest.fixture(scope="module")
def site() -> Iterator[Site]:
    """The page that the client asks for."""
    visitor.connect_guest()
    page = Site(RATE)
    page.prepare()
    yield page
    page.clear()
    visitor.remove_guest()


def replace(name: str) -> tuple[str, ...]:
    return "tasks/replace.py", "--data", f"node={name}"


def lose(name: str) -> None:
    """Cut the node's power, and put a bare machine in its place."""
    lab("cut", name)
    time.sleep(10)
    lab("renew", name)


def replaced(name: str, site: Site) -> None:
    """Lose the node and replace it under a client; nothing that was acknowledged may be missing on any node."""
    with site.client() as requests:
        time.sleep(5)
        lose(name)
        begun = time.monotonic()
        converge(*replace(name))
        ended = time.monotonic()
        time.sleep(2)
    seen = measure.summary(requests, begun, ended)
    print(f"{name}: replaced in {ended - begun:.0f} s; {seen}")
    whole()
    assert audit(site.acknowledged).sentences == []
    assert seen["acknowledged_writes"] > 100
    assert seen["gap_s"] < scale_timeout(GAP)


def test_replace_task_resyncs_a_running_node_whose_data_disks_are_empty(site: Site) -> None:
    name = next(name for name in reversed(ADDRESSES) if name != holder())
    with site.client() as requests:
        begun = time.monotonic()
        on(name, _NEW_DISKS)
        converge(*replace(name))
        ended = time.monotonic()
    print(f"{name}: its disks were filled in {ended - begun:.0f} s; {measure.summary(requests, begun, ended)}")
    whole()
    assert audit(site.acknowledged).sentences == []


def test_lost_passive_node_is_replaced_under_load_without_losing_writes(site: Site) -> None:
    replaced(next(name for name in reversed(ADDRESSES) if name != holder()), site)
    run = converge("deploy.py")
    assert run.converged, run.changed


def test_lost_active_node_is_replaced_under_load_without_losing_writes(site: Site) -> None:
    """The first one of the inventory, which does what is done once for the cluster."""
    if holder() != "nodoha":
        lab(
            "ssh",
            "nodoha",
            "crm_resource --move --resource HA_VIP --node nodoha; sleep 5; crm_resource --clear --resource HA_VIP",
        )
        eventually(lambda: holder() == "nodoha", 60, "the virtual IP on nodoha")
    replaced("nodoha", site)


def test_killed_node_replacement_is_finished_by_the_next_run(site: Site) -> None:
    """At three points: before the new machine is in the pool, while its brick is filled, and after."""
    name = "nodoha3"
    with site.client():
        lose(name)
        said = refused("deploy.py")
        assert f"tasks/replace.py --data node={name}" in said, said[-2000:]
        for sign in ("Galera: nodes join one by one", "Gluster: new machine has", "Gluster: new machine's brick"):
            kill_at(sign, name)
        converge(*replace(name), "--data", "takeover=True")
    whole()
    assert audit(site.acknowledged).sentences == []


def started(sign: str, name: str) -> subprocess.Popen[str]:
    """Run the command; return it a second after it has begun the operation ``sign``."""
    process = start(*replace(name), "--data", "takeover=True", "-y")
    assert process.stderr is not None
    for line in process.stderr:
        if sign in line and "Starting operation" in line:
            time.sleep(1)
            break
    return process


def kill_at(sign: str, name: str) -> None:
    """Run the command, and kill it when it has begun the operation ``sign``."""
    process = started(sign, name)
    process.send_signal(signal.SIGKILL)
    try:
        process.wait(scale_timeout(30))
    except subprocess.TimeoutExpired:
        process.kill()
        raise
    assert process.returncode == -signal.SIGKILL, f"the run ended before {sign}"


def test_node_replacement_stops_if_a_second_node_fails_and_can_be_resumed_without_data_loss(site: Site) -> None:
    """While the new machine joins, and while its brick is filled: the run ends and says what to do, and nothing is
    lost.
    """
    name, other = "nodoha3", "nodoha2"
    for sign in ("Galera: nodes join one by one", "Gluster: new machine's brick"):
        with site.client() as requests:
            lose(name)
            process = started(sign, name)
            struck = time.monotonic()
            lab("cut", other)
            out, err = process.communicate(timeout=scale_timeout(900))
            ended = time.monotonic()
            print(f"{other} was lost at {sign}: the run ended after {ended - struck:.0f} s with {process.returncode}")
            print("\n".join((out + err).splitlines()[-25:]))
            assert process.returncode == 1
            assert other in out + err
            lab("boot", other)
            converge(*replace(name), "--data", "takeover=True")
            finished = time.monotonic()
        print(f"with the run that finished it: {measure.summary(requests, struck, finished)}")
        whole()
        assert audit(site.acknowledged).sentences == []


MORE = "tests/lab/more.py"
SPARE = {one.name: one.address for one in SPARES}


def change(site: Site, nodes: dict[str, str]) -> None:
    """Have these be the cluster's nodes, under a client; a deploy then has nothing left to do."""
    listed = " ".join("=".join(one) for one in nodes.items())
    said = refused("deploy.py", inventory=MORE, WEBHA_LAB_NODES=listed)
    assert "tasks/nodes.py" in said, said[-2000:]
    with site.client() as requests:
        begun = time.monotonic()
        converge("tasks/nodes.py", inventory=MORE, WEBHA_LAB_NODES=listed)
        ended = time.monotonic()
        time.sleep(2)
    seen = measure.summary(requests, begun, ended)
    print(f"{', '.join(nodes)}: in {ended - begun:.0f} s; {seen}")
    run = converge("deploy.py", inventory=MORE, WEBHA_LAB_NODES=listed)
    assert run.converged, run.changed
    healthy(nodes)
    assert seen["gap_s"] < scale_timeout(GAP)


def healthy(nodes: dict[str, str]) -> None:
    run = pyinfra("tasks/status.py", inventory=MORE, WEBHA_LAB_NODES=" ".join("=".join(one) for one in nodes.items()))
    assert run.code == 0, run.text[-4000:]


def bricks() -> set[str]:
    info = on("nodoha", "gluster volume info fs_ha")
    return {line.split()[1].partition(":")[0] for line in info.splitlines() if line.startswith("Brick") and "/" in line}


def test_cluster_grows_from_three_to_five_nodes_and_shrinks_back_without_losing_writes(site: Site) -> None:
    for name in SPARE:
        lab("renew", name)
    change(site, ADDRESSES | SPARE)
    assert bricks() == set(ADDRESSES)
    for name in SPARE:
        on(name, "systemctl poweroff", check=False)
    time.sleep(20)
    change(site, ADDRESSES)
    whole()
    assert audit(site.acknowledged).sentences == []


def test_lost_node_is_replaced_by_a_machine_with_a_different_name_and_address(site: Site) -> None:
    """The last test of this module: the cluster is another one then.

    The old machine comes back at the end, and is nobody's any more.
    """
    lab("cut", "nodoha2")
    time.sleep(10)
    lab("renew", "nodoha4")
    nodes = {"nodoha": ADDRESSES["nodoha"], "nodoha4": SPARE["nodoha4"], "nodoha3": ADDRESSES["nodoha3"]}
    change(site, nodes)
    assert bricks() == set(nodes)
    rows = "SET SESSION wsrep_sync_wait=1; SELECT COUNT(DISTINCT number) FROM webha_faults.writes"
    assert int(on("nodoha4", f"mariadb -NBe '{rows}'")) >= len(site.acknowledged)
    with site.client() as requests:
        begun = time.monotonic()
        lab("boot", "nodoha2")
        time.sleep(60)
        ended = time.monotonic()
    seen = measure.summary(requests, begun, ended)
    print(f"nodoha2 is back: {seen}")
    assert seen["gap_s"] < scale_timeout(GAP)
    healthy(nodes)
