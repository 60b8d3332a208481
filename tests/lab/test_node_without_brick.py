"""Commands that read a site's files, while the active node is a fourth or fifth one and therefore has no brick."""

import re
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from lab.layout import SPARES
from tests.faults.restore_points import TARGET
from tests.lab.nodes import ADDRESSES, VIP, Run, converge, lab, on, wait_until
from tests.lab.restorepoints import CONFIRM
from tests.lab.states import Machines
from tests.lab.test_several_sites import PAGES, Cluster, read_site, read_words

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.any_release, pytest.mark.long]
ACTIVE = SPARES[0].name
NODES = ADDRESSES | {spare.name: spare.address for spare in SPARES}


def is_active() -> bool:
    return f" {VIP}/" in on(ACTIVE, "ip -4 -o address show")


@pytest.fixture
def run(machines: Machines, tmp_path: Path) -> Iterator[Callable[..., Run]]:
    """A function that runs a task on five nodes with a shop and its staging site."""
    machines.state = None  # no other module can use five nodes
    cluster = Cluster(shutil.copytree(PAGES, tmp_path / "shop"))
    (cluster.source / "version.txt").write_text("1")
    listed = " ".join(map("=".join, NODES.items()))

    def run_task(task: str, **options: str) -> Run:
        arguments = (f"tasks/{task}.py", *CONFIRM, *cluster.list_options(**options))
        return converge(*arguments, inventory="tests/lab/more.py", WEBHA_LAB_NODES=listed)

    on("nodoha", f"rm -rf {TARGET}; mkdir {TARGET}")
    cluster.run("deploy.py")
    for spare in SPARES:
        lab("renew", spare.name)
    run_task("nodes")
    on(ACTIVE, f"test ! -e /gluster/.glusterfs && crm_resource --move --resource HA_VIP --node {ACTIVE}")
    wait_until(is_active, 60, f"the virtual IP on {ACTIVE}")
    on(ACTIVE, "crm_resource --clear --resource HA_VIP")
    yield run_task
    lab("cut", *(spare.name for spare in SPARES))


def test_site_is_copied_and_restored_while_the_active_node_has_no_brick(run: Callable[..., Run]) -> None:
    read_site("shop", write="first")
    run("backup", site="shop")
    read_site("shop", write="second")
    run("copy_site", origin="shop", to="test")
    assert read_words("test") == ["first", "second"]
    output = run("restore", site="shop", part="all").text
    assert read_words("shop") == ["first"]
    (saved_point,) = set(re.findall(r"the previous state is saved as the restore point ([0-9a-f]+)", output))
    run("restore", site="shop", part="all", point=saved_point)
    assert read_words("shop") == ["first", "second"]
    assert is_active()
