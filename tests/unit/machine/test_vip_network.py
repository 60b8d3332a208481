"""The guards' decision on whether the nodes' network can carry the virtual IP."""

import shutil
import subprocess

import pytest

from webha.machine.state import VipNetwork
from webha.machine.vip_network import VipRoute, check_vip_network
from webha.settings.schema import Settings

PUBLIC = {"vip": "192.0.2.10", "vip_interface": "eth1"}


def check_network(network, data):
    return check_vip_network({"a": network, "b": None}, Settings(data))


@pytest.mark.skipif(not shutil.which("ip"), reason="needs iproute2")
def test_virtual_ip_network_query_reads_an_existing_interface_and_detects_a_missing_one():
    def read(interface):
        output = subprocess.check_output(["sh", "-c", VipRoute().command("127.0.0.250", interface)], text=True)
        return VipRoute().process(output.splitlines())

    loopback = read(None)
    assert (loopback.router, "UP" in loopback.flags, "127.0.0.1" in loopback.addresses) == (None, True, True)
    assert read("missing0").flags is None


@pytest.mark.parametrize(
    ("network", "data", "message"),
    [
        (VipNetwork(router="10.0.0.1"), {}, "a: its network is routed"),
        (VipNetwork(flags=("UP", "NOARP")), {}, "does not use ARP"),
        (VipNetwork(flags=None), PUBLIC, "has no interface eth1"),
        (VipNetwork(flags=("BROADCAST",)), PUBLIC, "eth1 is down"),
        (VipNetwork(flags=("UP",), addresses=("192.0.2.10",)), PUBLIC, "set vip_gateway"),
    ],
)
def test_network_that_cannot_carry_the_virtual_ip_is_refused(network, data, message):
    (problem,), warnings = check_network(network, data)
    assert message in problem
    assert warnings == []


def test_separate_virtual_ip_interface_is_accepted_with_a_gateway_or_its_own_address():
    assert check_network(VipNetwork("10.0.0.1", ("UP",)), {**PUBLIC, "vip_gateway": "192.0.2.1"}) == ([], [])
    assert check_network(VipNetwork(None, ("UP",), ("192.0.2.11",)), PUBLIC) == ([], [])


def test_virtual_ip_behind_a_router_causes_a_warning_instead_of_an_error_if_a_node_already_holds_it():
    problems, (warning,) = check_network(VipNetwork(router="10.0.0.1", addresses=("10.0.0.133", "10.0.0.250")), {})
    assert (problems, "use a load balancer" in warning) == ([], True)


def test_cloud_provider_without_arp_failover_causes_a_warning_only_if_a_virtual_ip_is_set():
    problems, (warning,) = check_network(VipNetwork(vendor="Hetzner"), {})
    assert (problems, "the nodes run at Hetzner" in warning) == ([], True)
    assert check_network(VipNetwork(router="10.0.0.1", vendor="Hetzner"), {"vip": None}) == ([], [])
