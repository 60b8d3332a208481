"""Faults of the network between the nodes, and of the login. ``WEBHA_LAB_FOLDER`` works as in test_power_cuts.py."""

from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from secrets import token_hex

import pytest

from lab.paths import Conditions
from lab.patience import scale_timeout
from tests.faults.cluster_folder import ClusterFolder
from tests.faults.network import impair_network
from tests.lab import nodes
from tests.lab.test_power_cuts import FOLDER

pytestmark = [] if FOLDER else [pytest.mark.needs("deployed"), pytest.mark.spoils]
# Prints the time of each round in which a row and a file of many packets were written.
WRITE_LOOP = f"""date +%s.%N; end=$(($(date +%s) + SECONDS_TO_RUN))
while [ $(date +%s) -lt $end ]; do
  timeout 5 mariadb -e 'REPLACE INTO webha_paths.t VALUES (1, REPEAT(UUID(), 1000))' &&
    dd if=/dev/urandom of={nodes.DOCROOT}/.paths bs=50K count=1 conv=fsync status=none && date +%s.%N
  sleep 0.1
done; date +%s.%N"""


def read_status() -> str:
    command = ClusterFolder(Path(FOLDER or nodes.ROOT)).start("status")
    command.finish()
    return " ".join(command.output.split())


@pytest.fixture
def passive() -> Iterator[str]:
    active = nodes.find_active_node()
    name = next(name for name in reversed(nodes.ADDRESSES) if name != active)
    yield name
    nodes.on(name, "nft delete table inet trial", check=False)
    nodes.wait_for_healthy_cluster(240)


def add_filter(node: str, rule: str) -> None:
    chain = "add chain inet trial input { type filter hook input priority -10; }"
    nodes.on(node, f"nft 'add table inet trial; {chain}; add rule inet trial input iif eth0 {rule}'")


def test_writes_go_on_if_large_packets_to_a_passive_node_are_lost_and_the_status_names_the_mtu(passive: str) -> None:
    active, seconds = nodes.find_active_node(), round(scale_timeout(40))
    nodes.on(
        active, "mariadb -e 'CREATE OR REPLACE DATABASE webha_paths; CREATE TABLE webha_paths.t (id INT KEY, v TEXT)'"
    )
    # After an earlier fault, the connections would still use small packets.
    nodes.on(
        passive, "; ".join(f"ss -Kt dst {address}" for name, address in nodes.ADDRESSES.items() if name != passive)
    )
    nodes.on(active, WRITE_LOOP.replace("SECONDS_TO_RUN", "8"))
    nodes.wait_for_healthy_cluster()
    with impair_network(Conditions(mtu={passive: 1400})):
        times = nodes.on(active, WRITE_LOOP.replace("SECONDS_TO_RUN", str(seconds))).split()
        status = read_status()
        large_value = token_hex(2000)  # Corosync must carry it
        nodes.on(active, f"attrd_updater -p -n trial -U {large_value}")
        query = "attrd_updater -QA -n trial || :"
        nodes.wait_until(lambda: large_value in nodes.on(passive, query), 10, "Pacemaker's messages arrive")
    gap = max(later - earlier for earlier, later in pairwise(map(float, times)))
    print(f"{len(times) - 2} writes, the longest gap was {gap:.1f} s")
    assert gap < seconds / 2
    assert f"packets over 1400 bytes are lost between {' and '.join(sorted((active, passive)))}" in status
    assert nodes.find_active_node() == active
    nodes.on(active, f"mariadb -e 'DROP DATABASE webha_paths'; rm {nodes.DOCROOT}/.paths")


def test_status_and_monitor_notice_a_firewall_that_blocks_only_new_connections(passive: str) -> None:
    active = nodes.find_active_node()
    add_filter(passive, "tcp flags syn tcp dport != { 22, 80, 443 } drop")
    expected = f"{active} cannot connect to {passive} at TCP 694, 4444, 4567, 4568, 24007, 49152-60999"
    assert expected in read_status()
    nodes.wait_until(lambda: expected in nodes.on(active, "cat /run/webha-watch/state.json"), 150, "the monitor knows")


def test_supported_distance_without_ping_is_no_fault_but_a_longer_one_gets_a_note(passive: str) -> None:
    add_filter(passive, "ip protocol icmp drop")
    with impair_network(Conditions(delay=10, jitter=3)):
        assert "docs/network.md" not in read_status()
    with impair_network(Conditions(delay=30)):
        assert "a round trip between nodoha and nodoha2 takes" in read_status()


def test_status_advises_to_check_a_node_whose_sshd_hangs(passive: str) -> None:
    nodes.on(passive, "kill -STOP $(systemctl show -P MainPID ssh)")  # the tests' own connection stays open
    try:
        assert f"sshd on {passive} does not finish a login" in read_status()
    finally:
        nodes.on(passive, "kill -CONT $(systemctl show -P MainPID ssh)")
