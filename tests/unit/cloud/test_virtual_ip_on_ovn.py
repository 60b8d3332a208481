"""What ML2/OVN makes of the nodes' address pairs: the vip's port is a virtual one only for a pair that is its
address to the letter.
"""

from dataclasses import replace

import pytest

from webha.cloud.decisions import plan_address_pairs
from webha.cloud.removal import plan_full_removal

from .test_decisions import VIP, WANTED, asked, nodes, tenant

OURS = frozenset({"prod", WANTED.pair_tag})
RANGE = f"{VIP}/32"


def pair(address, mac="02:00:0a:00:00:01"):
    return {"ip_address": address, "mac_address": mac}


def after(ports, requests):
    """The ports as Neutron keeps them: the text of a pair as it was given, the port's own hardware address where
    none was.
    """
    bodies = {one.path: one.body["port"]["allowed_address_pairs"] for one in requests if one.verb == "PUT" and one.body}
    tags = {one.path: {tag.path.rsplit("/", 1)[1] for tag in one.then if tag.verb == "PUT"} for one in requests}
    return tuple(
        replace(
            port,
            pairs=tuple(
                {"mac_address": port.mac, **one} for one in bodies.get(f"/ports/{port.id}", port.pairs)
            ),
            tags=port.tags | tags.get(f"/ports/{port.id}", set()),
        )
        for port in ports
    )  # fmt: skip


def virtual(ports):
    """Whether Neutron finds the vip's port behind every node's pairs: by ``ip_address IN (...)``, a comparison of
    texts.
    """
    return all(any(one["ip_address"] == VIP for one in port.pairs) for port in ports)


@pytest.mark.parametrize(
    ("has", "tags", "left"),
    [
        ((), frozenset(), [VIP]),
        ((RANGE,), OURS, [VIP]),  # as c492117 left it
        ((RANGE,), frozenset({"prod"}), [RANGE, VIP]),  # somebody's
        (("10.9.0.0/16", RANGE), OURS, ["10.9.0.0/16", VIP]),
    ],
)
def test_allowed_address_pairs_get_the_virtual_ip_without_a_netmask_for_ovn_in_a_single_run(has, tags, left):
    before = nodes(mac="02:00:0a:00:00:01", pairs=tuple(map(pair, has)), tags=tags)
    ports = after(before, plan_address_pairs(tenant(ports=before), WANTED))
    assert virtual(ports)
    assert [[one["ip_address"] for one in port.pairs] for port in ports] == [left] * 3
    assert plan_address_pairs(tenant(ports=ports), WANTED) == []


def test_allowed_address_pair_with_another_mac_address_is_kept_when_the_virtual_ip_pair_is_updated():
    theirs = pair(RANGE, "02:99")
    before = nodes(mac="02:00:0a:00:00:01", pairs=(theirs, pair(RANGE)), tags=OURS)
    for port in after(before, plan_address_pairs(tenant(ports=before), WANTED)):
        assert port.pairs == (theirs, pair(VIP))


def test_openstack_cleanup_removes_the_virtual_ip_address_pair_but_keeps_an_unmanaged_range():
    ports = nodes(mac="02:00:0a:00:00:01", pairs=(pair(RANGE), pair(VIP)), tags=OURS)
    requests = plan_full_removal(tenant(ports=ports), WANTED)
    assert asked(requests) == [("PUT", f"/ports/{port.id}") for port in ports]
    assert all(one.body == {"port": {"allowed_address_pairs": [pair(RANGE)]}} for one in requests)
