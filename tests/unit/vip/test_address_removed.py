"""Removing a virtual IP that Pacemaker left on an interface."""

from webha.vip.facts import VipDevices
from webha.vip.operations import remove_address

from ..stubs import execute_operation

VIP = "10.0.0.250"


def remove_vip(devices):
    return execute_operation(remove_address, VIP, facts={VipDevices: devices})


def test_leftover_virtual_ip_is_removed_from_every_interface_that_has_it():
    assert remove_vip(("eth0 10.0.0.250/24", "lo 10.0.0.250/32")).texts == [
        "ip address del 10.0.0.250/24 dev eth0",
        "ip address del 10.0.0.250/32 dev lo",
    ]


def test_removing_the_virtual_ip_is_skipped_if_it_is_absent_and_refused_if_the_ip_query_failed():
    assert remove_vip(()).idle
    assert "cannot tell" in remove_vip(None).refused


def test_virtual_ip_query_parses_the_interface_and_prefix_from_ip_address_output():
    line = (
        "2: eth0    inet 10.0.0.250/24 brd 10.0.0.255 scope global secondary eth0\\       valid_lft forever "
        "preferred_lft forever"
    )
    assert VipDevices().process(["@@webha-begin devices", line, "@@webha-end devices 0"]) == ("eth0 10.0.0.250/24",)
