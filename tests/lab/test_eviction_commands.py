"""The commands that the status advises work during an eviction, and an eviction that ends leaves nothing behind.

``WEBHA_LAB_FOLDER`` works as in test_power_cuts.py.
"""

from pathlib import Path

import pytest

from tests.faults import faulty
from tests.faults.cluster_folder import ClusterFolder
from tests.faults.node_commands import query_node
from tests.lab import nodes
from tests.lab.test_power_cuts import FOLDER
from webha_node.failover.eviction import READ_MARKER_COMMAND, SHUT_OUT_PATH
from webha_node.system.lock import LOCK_PATH

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]


def run_webha(*arguments: str, code: int = 0) -> str:
    command = ClusterFolder(Path(FOLDER or nodes.ROOT)).start(*arguments)
    assert command.finish() == code, command.output[-3000:]
    return " ".join(command.output.split())


def list_nodes_active_first() -> list[str]:
    nodes.use_own_disks()
    nodes.wait_for_healthy_cluster(300)
    active = nodes.find_active_node()
    return sorted(nodes.ADDRESSES, key=lambda name: name != active)


def test_another_node_returns_to_service_while_one_with_a_frozen_disk_is_evicted() -> None:
    active, resting, hung = list_nodes_active_first()
    run_webha("maintenance", resting)
    with faulty.stall_disk(hung, freezes=True):
        nodes.wait_until(lambda: hung in query_node(active, READ_MARKER_COMMAND), 60, "the eviction")
        assert f"{hung} is evicted and this command needs every node" in run_webha("deploy", "--step", "hosts", code=3)
        run_webha("evict", hung)
        run_webha("back", resting)
        assert "standby" not in nodes.on(active, "crm_mon -1")
    run_webha("back", hung)
    nodes.wait_for_healthy_cluster(300)


def test_command_that_waits_for_a_hung_node_ends_with_the_cause_and_then_works_without_it(tmp_path: Path) -> None:
    active, other, hung = list_nodes_active_first()
    faulty.forget_evictions()
    with faulty.stall_disk(hung, freezes=True):
        nodes.wait_until(lambda: hung in query_node(active, READ_MARKER_COMMAND), 60, "the eviction")
        for arguments in (("back", hung), ("evict", other)):
            assert f"{hung} is evicted and still cannot write to its disk" in run_webha(*arguments, code=3)
    nodes.wait_for_healthy_cluster(300)
    command = ClusterFolder(Path(FOLDER or nodes.ROOT)).start(
        "export", "--site", "main", "--to", str(tmp_path / "export")
    )
    nodes.wait_until(lambda: bool(query_node(active, f"ls {LOCK_PATH} 2>/dev/null")), 60, "the lock", pause=0.1)
    with faulty.stall_disk(active, freezes=True):
        assert command.finish() == 1
        assert f"{active} is evicted, because its disk hangs. Run the same command again" in " ".join(
            command.output.split()
        )
        run_webha("export", "--site", "main", "--to", str(tmp_path / "export"))
    nodes.wait_for_healthy_cluster(300)


def test_former_active_node_serves_again_when_a_second_loss_ends_its_eviction() -> None:
    evicted, lost, last = list_nodes_active_first()
    run_webha("evict", evicted)
    assert nodes.on(evicted, f"find {SHUT_OUT_PATH} -newermt '-10 seconds'"), "it would alert that the site is down"
    nodes.lab("cut", lost)
    try:
        nodes.wait_until(lambda: not query_node(last, READ_MARKER_COMMAND), 120, "the eviction ends")
    finally:
        nodes.lab("boot", lost)
    nodes.wait_for_healthy_cluster(400)
    assert "standby" not in nodes.on(last, "crm_mon -1")
