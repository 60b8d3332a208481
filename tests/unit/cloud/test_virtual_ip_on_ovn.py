"""ML2/OVN treats the vip's port as virtual only if the nodes' address pairs have exactly its address, as text."""

from dataclasses import replace

import pytest

from webha.cloud.decisions import plan_address_pairs
from webha.cloud.removal import plan_full_removal

from .test_decisions import DESIRED, VIP, build_project, list_verbs_and_paths, node_ports

MANAGED_TAGS = frozenset({"prod", DESIRED.pair_tag})
RANGE = f"{VIP}/32"


def build_pair(address, mac="02:00:0a:00:00:01"):
    return {"ip_address": address, "mac_address": mac}


def apply_requests(ports, requests):
    """Return the ports as Neutron stores them: a pair keeps its text, and its MAC address defaults to the port's."""
    bodies = {
        request.path: request.body["port"]["allowed_address_pairs"]
        for request in requests
        if request.verb == "PUT" and request.body
    }
    tags = {
        request.path: {tag.path.rsplit("/", 1)[1] for tag in request.then if tag.verb == "PUT"} for request in requests
    }
    return tuple(
        replace(
            port,
            pairs=tuple(
                {"mac_address": port.mac, **pair} for pair in bodies.get(f"/ports/{port.id}", port.pairs)
            ),
            tags=port.tags | tags.get(f"/ports/{port.id}", set()),
        )
        for port in ports
    )  # fmt: skip


def is_virtual_port_on_ovn(ports):
    """Return True if Neutron links every node's pairs to the vip's port. It compares text: ``ip_address IN (...)``."""
    return all(any(pair["ip_address"] == VIP for pair in port.pairs) for port in ports)


@pytest.mark.parametrize(
    ("existing", "tags", "expected"),
    [
        ((), frozenset(), [VIP]),
        ((RANGE,), MANAGED_TAGS, [VIP]),  # as c492117 left it
        ((RANGE,), frozenset({"prod"}), [RANGE, VIP]),  # an unmanaged pair
        (("10.9.0.0/16", RANGE), MANAGED_TAGS, ["10.9.0.0/16", VIP]),
    ],
)
def test_virtual_ip_is_added_to_openstack_address_pairs_without_a_netmask_as_ovn_requires(existing, tags, expected):
    before = node_ports(mac="02:00:0a:00:00:01", pairs=tuple(map(build_pair, existing)), tags=tags)
    ports = apply_requests(before, plan_address_pairs(build_project(ports=before), DESIRED))
    assert is_virtual_port_on_ovn(ports)
    assert [[pair["ip_address"] for pair in port.pairs] for port in ports] == [expected] * 3
    assert plan_address_pairs(build_project(ports=ports), DESIRED) == []


def test_allowed_address_pair_with_another_mac_address_is_kept_when_the_virtual_ip_pair_is_updated():
    unmanaged = build_pair(RANGE, "02:99")
    before = node_ports(mac="02:00:0a:00:00:01", pairs=(unmanaged, build_pair(RANGE)), tags=MANAGED_TAGS)
    for port in apply_requests(before, plan_address_pairs(build_project(ports=before), DESIRED)):
        assert port.pairs == (unmanaged, build_pair(VIP))


def test_openstack_cleanup_removes_the_virtual_ip_address_pair_but_keeps_a_manually_added_ip_range():
    ports = node_ports(mac="02:00:0a:00:00:01", pairs=(build_pair(RANGE), build_pair(VIP)), tags=MANAGED_TAGS)
    requests = plan_full_removal(build_project(ports=ports), DESIRED)
    assert list_verbs_and_paths(requests) == [("PUT", f"/ports/{port.id}") for port in ports]
    assert all(request.body == {"port": {"allowed_address_pairs": [build_pair(RANGE)]}} for request in requests)
