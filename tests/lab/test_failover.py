"""Failures that the nodes notice by themselves, and the eviction of a slow node."""

import re
from collections.abc import Iterator

import pytest

from tests.faults import node_commands
from tests.faults.failover import CLIENT_PIDS, find_nodes, read_incidents
from tests.lab.nodes import ADDRESSES, DOCROOT, VIP, converge, lab, on, pyinfra, wait_for_healthy_cluster, wait_until

pytestmark = pytest.mark.needs("deployed")
_BRICK_PORT = "pgrep -a glusterfsd | grep -oP 'brick-port \\K\\d+' || :"
_GALERA_SIZE = "mariadb -NBe \"SHOW STATUS LIKE 'wsrep_cluster_size'\" | cut -f2"


@pytest.mark.any_release
def test_manually_removed_virtual_ip_is_logged_and_restored_on_the_same_node() -> None:
    active = find_nodes()[0]
    cursor = on(active, "journalctl -n 0 --show-cursor -q").rpartition(" ")[2]
    on(active, f"ip address flush to {VIP}/32 dev eth0")
    wait_until(lambda: VIP in on(active, "ip -o address"), 15, "the address is back")
    journal = on(active, f"journalctl -u webha-guard -u pacemaker --after-cursor '{cursor}'")
    assert re.search("removed, but not by Pacemaker|monitor.*HA_VIP.*[Nn]ot running", journal)  # whichever came first
    on(active, "crm_resource --cleanup")


@pytest.mark.any_release
def test_gluster_client_reconnects_to_a_brick_that_restarted_on_another_port() -> None:
    active, passive = find_nodes()
    port, clients = on(passive, _BRICK_PORT), on(active, CLIENT_PIDS)
    # The clients learn the port from glusterd, but cannot connect to it before the brick has left it.
    rule = f"ip daddr {ADDRESSES[passive]} tcp dport {port} counter reject with tcp reset"
    on(active, f"nft 'table ip webha_test {{ chain out {{ type filter hook output priority 0; {rule}; }}; }}'")
    try:
        on(active, f"ss -K dst {ADDRESSES[passive]}:{port}")
        wait_until(
            lambda: int(re.findall(r"packets (\d+)", on(active, "nft list table ip webha_test"))[0]) >= 6,
            30,
            "both clients retry the port",
        )
        on(passive, "pkill -x glusterfsd; sleep 2; gluster volume start fs_ha force")
    finally:
        on(active, "nft delete table ip webha_test")
    wait_for_healthy_cluster()
    assert on(passive, _BRICK_PORT) != port
    assert on(active, CLIENT_PIDS) == clients


@pytest.fixture
def nodes() -> Iterator[tuple[str, str, str]]:
    """The active node, the one to evict, and the third."""
    active, slow = find_nodes()
    yield active, slow, next(name for name in ADDRESSES if name not in (active, slow))
    lab("resume", slow)
    converge("tasks/back.py", "--data", f"node={slow}")
    wait_for_healthy_cluster(300)


def test_evicting_a_node_is_refused_while_mariadb_on_a_remaining_node_is_not_synced(
    nodes: tuple[str, str, str],
) -> None:
    _, slow, third = nodes
    on(third, "systemctl stop mariadb")
    try:
        before = read_incidents()
        run = pyinfra("tasks/evict.py", "-y", "--data", f"node={slow}")
        assert run.code != 0
        assert f"MariaDB on {third} is not Synced" in run.text
        assert read_incidents() == before
    finally:
        on(third, "systemctl start mariadb")


def test_evicting_a_node_removes_it_from_galera_shows_in_status_and_prevents_evicting_another_node(
    nodes: tuple[str, str, str],
) -> None:
    active, slow, third = nodes
    converge("tasks/evict.py", "--data", f"node={slow}")
    assert on(active, _GALERA_SIZE) == "2"
    on(active, f"date > {DOCROOT}/.webha-test; rm {DOCROOT}/.webha-test")
    code, screen = node_commands.status()
    assert code != 0
    assert f"{slow} is evicted" in screen
    assert converge("tasks/evict.py", "--data", f"node={slow}").converged
    second = pyinfra("tasks/evict.py", "-y", "--data", f"node={third}")
    assert second.code != 0
    assert on(active, _GALERA_SIZE) == "2"
