"""The guards' decision on whether the nodes' network can carry the virtual IP."""

import shutil
import subprocess

import pytest

from webha.machine.state import VipNetwork
from webha.machine.vip_network import VipRoute, check_vip_network
from webha.settings.schema import Settings

PUBLIC = {"vip": "192.0.2.10", "vip_interface": "eth1"}


def check(network, data):
    return check_vip_network({"a": network, "b": None}, Settings(data))


@pytest.mark.skipif(not shutil.which("ip"), reason="needs iproute2")
def test_the_fact_reads_an_interface_or_its_absence():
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
def test_a_network_that_cannot_carry_the_address_is_refused(network, data, message):
    (problem,), warnings = check(network, data)
    assert message in problem
    assert warnings == []


def test_a_public_interface_needs_a_gateway_or_an_address_of_its_own():
    assert check(VipNetwork("10.0.0.1", ("UP",)), {**PUBLIC, "vip_gateway": "192.0.2.1"}) == ([], [])
    assert check(VipNetwork(None, ("UP",), ("192.0.2.11",)), PUBLIC) == ([], [])


def test_a_running_cluster_on_a_routed_network_is_only_warned():
    problems, (warning,) = check(VipNetwork(router="10.0.0.1", addresses=("10.0.0.133", "10.0.0.250")), {})
    assert (problems, "use a load balancer" in warning) == ([], True)


def test_a_routed_cloud_is_named_unless_there_is_no_virtual_ip():
    problems, (warning,) = check(VipNetwork(vendor="Hetzner"), {})
    assert (problems, "the nodes run at Hetzner" in warning) == ([], True)
    assert check(VipNetwork(router="10.0.0.1", vendor="Hetzner"), {"vip": None}) == ([], [])
