"""The guards' decision on whether the nodes' network can carry the virtual IP."""

import pytest

from webha.machine.state import Machine, VipNetwork
from webha.machine.vip_network import check_vip_network
from webha.settings.schema import Settings

PUBLIC = {"vip": "192.0.2.10", "vip_interface": "eth1"}


def check(network, data, addresses=("10.0.0.133",)):
    machine = Machine("debian", 13, True, 4096, 20000, 0.0, addresses, (), (), None, vip_network=network)
    return check_vip_network({"a": machine, "b": None}, Settings(data))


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
    problems, (warning,) = check(VipNetwork(router="10.0.0.1"), {}, addresses=("10.0.0.133", "10.0.0.250"))
    assert (problems, "use a load balancer" in warning) == ([], True)


def test_a_routed_cloud_is_named_unless_there_is_no_virtual_ip():
    problems, (warning,) = check(VipNetwork(vendor="Hetzner"), {})
    assert (problems, "the nodes run at Hetzner" in warning) == ([], True)
    assert check(VipNetwork(router="10.0.0.1", vendor="Hetzner"), {"vip": None}) == ([], [])
