"""Power cuts that lose unsynced data must not lose anything that PHP has acknowledged.

With ``WEBHA_LAB_FOLDER``, the tests use the running cluster of that cluster folder. ``WEBHA_LAB_CHECKOUT`` names the
checkout that deployed it, if that is not this one.
"""

import contextlib
import os
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lab import disk, lifecycle, power
from lab.layout import NODES, Node, run_command
from tests.faults.cluster_folder import ClusterFolder
from tests.faults.ledger import BRICK, describe_damage
from tests.faults.measure import Request
from tests.faults.power_cuts import find_missing_rows, wait_for_recovery
from tests.faults.site import RATE, Site
from tests.lab import nodes, standin
from webha_node.bricks.listing import GFID_ATTRIBUTE
from webha_node.site.layout import CURRENT_LINK, RELEASE_MARKER_FILE

FOLDER = os.environ.get("WEBHA_LAB_FOLDER")
UPLOADS, CHANGES = 20, 100

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils]


@pytest.fixture(scope="module")
def cluster() -> ClusterFolder:
    return ClusterFolder(Path(FOLDER or nodes.ROOT), Path(os.environ.get("WEBHA_LAB_CHECKOUT", nodes.ROOT)))


@pytest.fixture(scope="module")
def probe(cluster: ClusterFolder) -> Iterator[Site]:
    site = cluster.sites[0].create_probe(f"power-cuts-{int(time.time())}", RATE)
    yield site
    site.clear()


def prepare_passive_node() -> Node:
    """Return a passive node that has its own disk."""
    active = nodes.find_active_node()
    node = next(node for node in reversed(NODES) if node.name != active)
    lifecycle.ensure_own_disks(lab_nodes=[node])
    wait_for_recovery()
    return node


def send_requests(query: str) -> list[bool]:
    """Send one request for each number of the curl range in ``query``, and return which were acknowledged."""
    options = ("-s", "-m", "30", "-o", "/dev/null", "-w", "%{http_code}\n")
    output = nodes.lab("run", "curl", *options, f"http://{nodes.VIP}/webha-probe.php?{query}", check=False)
    acknowledged = [status == "200" for status in output.split()]
    assert any(acknowledged), output
    return acknowledged


def change_files(probe: Site, operation: str, folder: str, count: int) -> None:
    for number, is_acknowledged in enumerate(send_requests(f"operation={operation}&name={folder}/[1-{count}]"), 1):
        assert is_acknowledged or operation != "create"
        probe.ledger.record(operation, f"{folder}/{number}", is_acknowledged=is_acknowledged)


def cut_and_boot(*targets: Node) -> None:
    lost_markers = power.cut_power(*targets)
    lifecycle.run_for_each_node(lifecycle.boot_node, targets)
    assert all(lost_markers.values()), f"something flushed the disks, so the cut proves nothing: {lost_markers}"


def list_damage(probe: Site, folder: str) -> list[str]:
    damage = {item for item in probe.ledger.check_bricks() if item.path.startswith(f"{probe.ledger.folder}/{folder}/")}
    for name in nodes.ADDRESSES:
        damage |= probe.ledger.check_mount(name, folder)
    return describe_damage(damage)


@pytest.fixture(scope="module")
def _passive_node_cut(probe: Site) -> None:
    """Cut a passive node after some uploads, while other files are being replaced and deleted."""
    node = prepare_passive_node()
    for folder in ("replace", "delete"):
        change_files(probe, "create", folder, CHANGES)
    disk.sync_disks(node)
    change_files(probe, "create", "create", UPLOADS)
    with ThreadPoolExecutor() as pool:
        replacing = pool.submit(change_files, probe, "replace", "replace", CHANGES)
        change_files(probe, "delete", "delete", CHANGES)
        cut_and_boot(node)
        replacing.result()
    wait_for_recovery()


@pytest.mark.core
@pytest.mark.usefixtures("_passive_node_cut")
@pytest.mark.parametrize("operation", ["create", "replace", "delete"])
def test_acknowledged_file_operation_survives_a_power_cut_of_a_passive_node(probe: Site, operation: str) -> None:
    assert list_damage(probe, operation) == []


def test_uploads_and_their_rows_survive_a_power_cut_of_all_nodes(probe: Site) -> None:
    nodes.use_own_disks()
    assert all(send_requests(f"write=[1-{UPLOADS}]"))
    probe.record([Request("write", number, 0, 0, 200, "") for number in range(1, UPLOADS + 1)])
    cut_and_boot(*NODES)
    wait_for_recovery()
    assert find_missing_rows(probe) == set()
    assert list_damage(probe, "0") == []


def test_passive_node_reads_the_new_release_after_a_power_cut_just_after_the_switch(
    cluster: ClusterFolder, tmp_path: Path
) -> None:
    site, node = cluster.sites[-1], prepare_passive_node()
    if not site.source and "Stand-in" not in nodes.page():
        pytest.skip("a real site can be updated only from a site_source")
    brick = site.root.replace(nodes.DOCROOT, BRICK, 1)
    marker = Path(f"{node.root}{brick}/{RELEASE_MARKER_FILE}")
    old_release = marker.read_text()
    options = () if site.source else ("--data", f"drupal_archive={standin.write(tmp_path / 'new.tar', '2.0.0')}")
    arguments = ("update", "--site", site.name, *options)
    disk.sync_disks(node)
    with site.change_source() if site.source else contextlib.nullcontext():
        update = cluster.start(*arguments)
        nodes.wait_until(
            lambda: marker.read_text() != old_release or update.process.poll() is not None, 600, "the switch", 0.01
        )
        assert marker.read_text() != old_release, update.output[-3000:]
        time.sleep(0.1)  # the brick must have acknowledged the change, or Gluster would simply heal it
        cut_and_boot(node)
        wait_for_recovery(needs_page=False)
        exit_code = update.finish(120)
        for root in (brick, site.root):
            seen = nodes.everywhere(f"cat {root}/{RELEASE_MARKER_FILE} 2>&1; readlink {root}/{CURRENT_LINK} || :")
            assert len(set(seen.values())) == 1, seen
            assert "cat:" not in seen[node.name], seen
        if exit_code:
            cluster.run(*arguments, "--data", "takeover=True")
    wait_for_recovery()


@pytest.mark.parametrize("lost", ["ID", "handle"])
def test_heal_finishes_after_a_cut_in_the_middle_of_a_creation(cluster: ClusterFolder, lost: str) -> None:
    """Gluster creates the entry, then its ID, and then the handle by which it finds the ID."""
    node, folder = prepare_passive_node(), f"{cluster.sites[0].uploads}/unfinished-{time.time_ns()}"
    active, stored = nodes.find_active_node(), folder.replace(nodes.DOCROOT, BRICK, 1)
    nodes.on(active, f"mkdir {folder}")
    power.cut_power(node)
    nodes.on(active, f"cd {folder}; for n in kept moved gone; do : > $n.file; mkdir $n.dir; ln -s target $n.link; done")
    for source in Path(f"{node.disk.with_name(active)}/root{stored}").iterdir():
        copy = f"{node.root}{stored}/{source.name}"
        if (lost, source.name) == ("handle", "moved.dir"):  # a limit, see docs/repair-files.md
            continue
        run_command("cp", "-RP", str(source), copy)
        if lost == "handle":
            gfid = os.getxattr(source, GFID_ATTRIBUTE, follow_symlinks=False)
            os.setxattr(copy, GFID_ATTRIBUTE, gfid, follow_symlinks=False)
    nodes.on(active, f"cd {folder}; echo a | tee *.file kept.dir/a moved.dir/a; rm -r gone.*")
    nodes.on(
        active,
        f"cd {folder}; for n in moved.*; do mv $n new.$n; done",
    )
    lifecycle.boot_node(node)
    wait_for_recovery()
    list_entries = f"find {stored} ! -type d -printf '%P %s\\n' -o -print | sort"
    nodes.wait_until(lambda: len(set(nodes.everywhere(list_entries).values())) == 1, 150, "the bricks are equal")
    nodes.on(active, f"rm -r {folder}")
