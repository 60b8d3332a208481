"""The virtual IP and an IPv6 address on a public network, with the cluster's traffic on a private one."""

import subprocess
import time
from collections.abc import Iterator

import pytest

from lab import topology
from lab.layout import HUB_NAMESPACE, NODES, run_command
from lab.topology import FIRST_NODE_PUBLIC_ADDRESS, OUTSIDE_NAMESPACE, PUBLIC_VIP, PUBLIC_VIP6, ROUTER_NAMESPACE
from tests.lab import nodes
from tests.lab.states import Machines
from tests.lab.topologies import deploy_in_topology

pytestmark = [pytest.mark.needs("deployed"), pytest.mark.spoils, pytest.mark.long]
HOSTS = (PUBLIC_VIP, f"[{PUBLIC_VIP6}]")
_SCAN = """
import socket, sys
for port in map(int, sys.argv[2:]):
    try:
        socket.create_connection((sys.argv[1], port), timeout=1).close()
        print(port)
    except OSError:
        pass
"""


@pytest.fixture(scope="module", autouse=True)
def public_network(machines: Machines) -> Iterator[None]:
    with deploy_in_topology(topology.PUBLIC, machines):
        yield


def is_served(host: str, scheme: str = "http") -> bool:
    command = ["ip", "netns", "exec", OUTSIDE_NAMESPACE, "curl", "-skf", "-m", "1", f"{scheme}://{host}/"]
    return b"<title>" in subprocess.run(command, capture_output=True, check=False).stdout


def measure_gaps(event: str, since: float) -> None:
    """Wait until both addresses serve again, and print how long each took."""
    gaps: dict[str, float] = {}

    def are_all_back() -> bool:
        gaps.update(
            {host: round(time.monotonic() - since, 1) for host in HOSTS if host not in gaps and is_served(host)}
        )
        return len(gaps) == len(HOSTS)

    nodes.wait_until(are_all_back, 90, f"the site is served after {event}", 0.1)
    print(event, gaps)


def set_public_cable(name: str, state: str) -> None:
    cable = topology.get_public_cable(next(node for node in NODES if node.name == name))
    run_command("ip", "-n", HUB_NAMESPACE, "link", "set", cable, state)


def list_open_ports(address: str, ports: set[str]) -> set[int]:
    return set(
        map(int, run_command("ip", "netns", "exec", ROUTER_NAMESPACE, "python3", "-c", _SCAN, address, *ports).split())
    )


def test_public_ipv4_and_ipv6_addresses_serve_the_site_and_a_second_deploy_changes_nothing() -> None:
    assert all(is_served(host, scheme) for host in HOSTS for scheme in ("http", "https"))
    assert nodes.converge("deploy.py").converged
    assert nodes.pyinfra("tasks/status.py").code == 0


def test_only_web_and_ssh_ports_are_reachable_from_the_public_network() -> None:
    listening = set(nodes.on(nodes.find_active_node(), "ss -Hltn | awk '{ sub(/.*:/, \"\", $4); print $4 }'").split())
    assert {"4567", "24007", "8082"} <= listening
    assert list_open_ports(PUBLIC_VIP, listening) == list_open_ports(PUBLIC_VIP6, listening) == {22, 80, 443}
    assert list_open_ports(FIRST_NODE_PUBLIC_ADDRESS, listening) == {22}


def test_packet_from_the_public_network_with_a_spoofed_node_address_is_dropped() -> None:
    """Only the kernel's counter shows whether it arrived, because the reply would go to the real node."""
    peer, in_router = NODES[1].address, ("ip", "netns", "exec", ROUTER_NAMESPACE)
    counter = "nft add table inet probe; nft add chain inet probe input '{ type filter hook input priority -5; }'"
    nodes.on("nodoha", f"{counter}; nft add rule inet probe input iifname eth1 icmp type echo-request counter")
    run_command(*in_router, "ip", "address", "add", f"{peer}/32", "dev", "lo")
    try:
        for source in (peer, "203.0.113.1"):
            ping = ("ping", "-c", "1", "-W", "1", "-I", source, FIRST_NODE_PUBLIC_ADDRESS)
            subprocess.run((*in_router, *ping), capture_output=True, check=False)
        assert "counter packets 1 " in nodes.on("nodoha", "nft list table inet probe")
    finally:
        run_command(*in_router, "ip", "address", "delete", f"{peer}/32", "dev", "lo")
        nodes.on("nodoha", "nft delete table inet probe")


def test_virtual_ips_move_to_another_node_when_the_active_nodes_public_link_goes_down() -> None:
    active, pulled_at = nodes.find_active_node(), time.monotonic()
    set_public_cable(active, "down")
    try:
        measure_gaps("public cable pulled", pulled_at)
        assert nodes.find_active_node() != active
        assert PUBLIC_VIP6 not in nodes.on(active, "ip -6 address; ip -6 rule")
        status = nodes.pyinfra("tasks/status.py")
        assert status.code == 1
        assert f"{active}: eth1 has no carrier" in status.text
    finally:
        set_public_cable(active, "up")


def test_power_cut_of_the_active_node_moves_the_ipv4_and_ipv6_virtual_ips() -> None:
    nodes.wait_for_healthy_cluster()
    active, cut_at = nodes.find_active_node(), time.monotonic()
    nodes.lab("cut", active)
    measure_gaps("power cut", cut_at)
    nodes.lab("boot", active)
    nodes.wait_for_healthy_cluster()
    assert all(map(is_served, HOSTS))


@pytest.mark.parametrize(
    ("setting", "message"),
    [("vip_interface=eth7", "has no interface eth7"), ("vip_gateway=null", "eth1 has no address of its own")],
)
def test_preflight_checks_refuse_a_missing_or_unusable_virtual_ip_interface(setting: str, message: str) -> None:
    assert message in nodes.expect_refusal("tasks/guards.py", "--data", setting)


def test_unreachable_virtual_ip_gateway_is_refused_and_the_site_stays_up() -> None:
    message = nodes.expect_refusal("tasks/vip.py", "--data", "vip_gateway=203.0.113.99")
    assert "the gateway 203.0.113.99 does not answer ARP on eth1" in message
    assert is_served(PUBLIC_VIP)


def test_ipv6_virtual_ip_is_removed_when_its_setting_is_unset() -> None:
    nodes.converge("tasks/vip.py", "--data", "vip6=null", "--data", "vip6_gateway=null")
    nodes.wait_until(lambda: PUBLIC_VIP6 not in str(nodes.everywhere("ip -6 address; ip -6 rule")), 30, "it is gone")
    assert is_served(PUBLIC_VIP)
