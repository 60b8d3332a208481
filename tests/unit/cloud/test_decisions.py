from dataclasses import replace

import pytest

from webha.cloud.decisions import (
    DesiredCloud,
    build_desired_cloud,
    find_allowed_pair,
    find_cluster_network,
    find_vip_port,
    plan_address_pairs,
    plan_vip_port,
)
from webha.cloud.state import Cloud, Network, Port, Subnet, parse_project
from webha.ground.inventory import Node
from webha.settings.schema import Settings

VIP = "10.0.0.250"
NODES = (("nodoha", "10.0.0.133"), ("nodoha2", "10.0.0.134"), ("nodoha3", "10.0.0.135"))
WANTED = DesiredCloud("hacloud", VIP, NODES)
PAIR = {"ip_address": VIP}
NETWORKS = (Network("net-red", "red", False), Network("net-out", "externa", True))
SUBNETS = (Subnet("sub-red", "net-red", "10.0.0.0/24"), Subnet("sub-out", "net-out", "172.22.0.0/16"))
TWINS = (Network("net-twin", "twin", False), Subnet("sub-twin", "net-twin", "10.0.0.0/24"))


def instance(name, address, network="red", **changes):
    at = ((f"sub-{network}", address),)
    of = f"port-{name}" if network == "red" else f"{network}-{name}"
    port = Port(of, name, f"net-{network}", at, "compute:nova", f"machine-{name}", groups=("default",), revision=4)
    return replace(port, **changes)


def nodes(network="red", **changes):
    return tuple(instance(name, address, network, **changes) for name, address in NODES)


def foreign(address=VIP, **changes):
    return replace(Port("port-vip", "reserved", "net-red", (("sub-red", address),), revision=2), **changes)


def ours(address=VIP, **changes):
    made = {"name": "vip-hacloud", "description": WANTED.description, "tags": frozenset({WANTED.tag})}
    return foreign(address, **made | changes)


def tenant(*others, ports=None, **changes):
    return Cloud(**{"networks": NETWORKS, "subnets": SUBNETS, "ports": (*(ports or nodes()), *others)} | changes)


def asked(requests):
    return [(one.verb, one.path) for one in requests]


def refusal(decide, *arguments):
    with pytest.raises(ValueError, match=r"\w") as caught:
        decide(*arguments)
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_openstack_response_with_only_an_error_is_parsed_as_that_error():
    assert parse_project('{"problem": "cloud x is not reached"}') == Cloud(problem="cloud x is not reached")


def test_desired_openstack_state_is_built_from_the_settings_and_the_nodes():
    names = ("network", "external_network", "security_group")
    data = {"cluster_name": "c", "vip": "10.1.0.9", "floating_ip": "192.0.2.1", "floating_ip_takeover": True}
    data.update({f"openstack_{name}": name for name in names}, corosync_port=5410, https="files")
    asks = build_desired_cloud(Settings(data), [Node("a", "10.1.0.1", "a.example.org")])
    assert asks == DesiredCloud("c", "10.1.0.9", (("a", "10.1.0.1"),), "192.0.2.1", True, *names, 5410, "files")
    assert asks.addresses == ("10.1.0.9", "10.1.0.1")
    assert len({asks.tag, asks.pair_tag, asks.associated_tag}) == 3
    assert build_desired_cloud(Settings(data | {"floating_ip": ""}), []).floating_ip is None


def test_openstack_network_is_detected_from_the_nodes_addresses():
    where = find_cluster_network(tenant(instance("other", "10.0.0.133", "twin")), WANTED)
    assert (where.network, where.subnet) == ("net-red", "sub-red")
    assert {name: port.id for name, port in where.nodes.items()} == {name: f"port-{name}" for name, _ in NODES}


def twins(**changes):
    """Two networks with the same addresses in them."""
    return tenant(*nodes("twin"), networks=(*NETWORKS, TWINS[0]), subnets=(*SUBNETS, TWINS[1]), **changes)


@pytest.mark.parametrize("network", ["twin", "net-twin"])
def test_openstack_network_setting_selects_among_two_networks_with_the_same_addresses(network):
    where = find_cluster_network(twins(), replace(WANTED, network=network))
    assert where.network == "net-twin"
    assert {port.network for port in where.nodes.values()} == {"net-twin"}


def test_two_openstack_networks_with_the_nodes_addresses_are_refused_as_ambiguous():
    sentence = refusal(find_cluster_network, twins(), WANTED)
    assert "red (net-red), twin (net-twin)" in sentence
    assert "externa" not in sentence
    assert "Set openstack_network" in sentence


def test_openstack_network_name_shared_by_two_networks_is_refused_but_the_id_is_accepted():
    cloud = replace(twins(), networks=(NETWORKS[0], Network("net-twin", "red", False)))
    assert "red (net-red), red (net-twin)" in refusal(find_cluster_network, cloud, replace(WANTED, network="red"))
    assert find_cluster_network(cloud, replace(WANTED, network="net-red")).network == "net-red"


def test_unknown_openstack_network_is_refused_with_a_list_of_the_existing_networks():
    sentence = refusal(find_cluster_network, tenant(), replace(WANTED, network="blue"))
    assert "openstack_network 'blue'" in sentence
    assert "externa, red" in sentence


@pytest.mark.parametrize(
    ("ports", "named", "silent"),
    [
        (nodes()[:2], ["nodoha3 (10.0.0.135)"], ["10.0.0.133", "10.0.0.134"]),
        ((foreign(),), [f"{name} ({address})" for name, address in NODES], []),
    ],
)
def test_nodes_without_an_openstack_port_are_named_in_the_error(ports, named, silent):
    sentence = refusal(find_cluster_network, tenant(ports=ports), WANTED)
    assert all(word in sentence for word in [*named, "openstack_cloud"])
    assert not any(word in sentence for word in silent)


def test_nodes_in_different_openstack_networks_are_refused():
    cloud = tenant(*nodes("twin")[2:], ports=nodes()[:2], networks=(*NETWORKS, TWINS[0]), subnets=(*SUBNETS, TWINS[1]))
    assert "the nodes must share one network" in refusal(find_cluster_network, cloud, WANTED)


@pytest.mark.parametrize("vip", ["10.0.1.250", "172.22.0.9"])
def test_virtual_ip_outside_the_nodes_openstack_subnets_is_refused(vip):
    sentence = refusal(find_cluster_network, tenant(), replace(WANTED, vip=vip))
    assert f"subnet that contains the vip {vip}" in sentence


def test_subnet_containing_the_virtual_ip_is_chosen_in_an_openstack_network_with_several_subnets():
    both = (Subnet("sub-first", "net-red", "10.1.0.0/24"), Subnet("sub-6", "net-red", "2001:db8::/64"), *SUBNETS)
    assert find_cluster_network(tenant(subnets=both), WANTED).subnet == "sub-red"


@pytest.mark.parametrize("decide", [find_cluster_network, find_vip_port, plan_vip_port, plan_address_pairs])
def test_openstack_connection_error_stops_network_and_port_planning_with_that_error(decide):
    assert refusal(decide, Cloud(problem="cloud x is not reached"), WANTED) == "cloud x is not reached"


def test_missing_openstack_port_for_the_virtual_ip_is_created_and_tagged():
    (made,) = plan_vip_port(tenant(), WANTED)
    assert asked([made]) == [("POST", "/ports")]
    assert made.body == {
        "port": {
            "network_id": "net-red",
            "fixed_ips": [{"subnet_id": "sub-red", "ip_address": VIP}],
            "name": "vip-hacloud",
            "description": WANTED.description,
        }
    }
    assert asked(made.then) == [("PUT", "/ports/{id}/tags/webha-hacloud")]


def test_virtual_ip_port_is_created_even_if_another_openstack_network_uses_the_same_address():
    assert asked(plan_vip_port(tenant(foreign(network="net-twin", owner="compute:nova")), WANTED)) == [
        ("POST", "/ports")
    ]


@pytest.mark.parametrize(
    "port", [foreign(), foreign(name="", description="kept for later", tags=frozenset({"x", "webha-other"})), ours()]
)
def test_existing_unattached_openstack_port_with_the_virtual_ip_is_reused_unchanged(port):
    assert plan_vip_port(tenant(port), WANTED) == []
    assert find_vip_port(tenant(port), WANTED) == port


@pytest.mark.parametrize("port", [foreign, ours])
@pytest.mark.parametrize(
    ("use", "named"),
    [
        ({"owner": "compute:nova", "device": "machine-9"}, "compute:nova machine-9"),
        ({"owner": "network:dhcp"}, "network:dhcp"),
        ({"device": "machine-9"}, "an instance machine-9"),
    ],
)
def test_virtual_ip_used_by_an_openstack_instance_or_dhcp_port_is_refused(port, use, named):
    sentence = refusal(plan_vip_port, tenant(port(**use, name="web-7")), WANTED)
    assert named in sentence
    assert "web-7" in sentence
    assert "choose another vip" in sentence


def test_virtual_ip_equal_to_a_nodes_own_openstack_address_is_refused():
    assert "machine-nodoha2" in refusal(plan_vip_port, tenant(), replace(WANTED, vip="10.0.0.134"))


@pytest.mark.parametrize("port", [foreign, ours])
def test_openstack_port_with_other_addresses_besides_the_virtual_ip_is_refused(port):
    port = port(addresses=(("sub-red", "10.0.0.7"), ("sub-red", VIP)))
    assert f"holds 10.0.0.7 besides the vip {VIP}" in refusal(plan_vip_port, tenant(port), WANTED)


@pytest.mark.parametrize(
    ("changes", "repaired"),
    [
        ({"name": "mine"}, {"name": "vip-hacloud"}),
        ({"description": ""}, {"description": WANTED.description}),
        ({"name": "", "description": "x"}, {"name": "vip-hacloud", "description": WANTED.description}),
    ],
)
def test_manually_changed_name_or_description_of_the_managed_virtual_ip_port_is_restored(changes, repaired):
    (request,) = plan_vip_port(tenant(ours(**changes)), WANTED)
    assert asked([request]) == [("PUT", "/ports/port-vip")]
    assert request.body == {"port": repaired}
    assert request.revision == 2


def test_managed_virtual_ip_port_without_its_tag_is_recognized_by_description_and_tagged_again():
    tagged = ("PUT", "/ports/port-vip/tags/webha-hacloud")
    assert asked(plan_vip_port(tenant(ours(tags=frozenset({"x"}))), WANTED)) == [tagged]
    renamed = tenant(ours(tags=frozenset(), name="mine"))
    assert asked(plan_vip_port(renamed, WANTED)) == [("PUT", "/ports/port-vip"), tagged]


def pairs(*addresses):
    return tuple({"ip_address": address, "mac_address": "02:00:0a:00:00:01"} for address in addresses)


def test_virtual_ip_is_added_to_the_allowed_address_pairs_of_each_node_port_that_lacks_it():
    first, second, third = nodes()
    requests = plan_address_pairs(tenant(ports=(third, replace(second, pairs=pairs(VIP)), first)), WANTED)
    assert asked(requests) == [("PUT", "/ports/port-nodoha"), ("PUT", "/ports/port-nodoha3")]
    for one in requests:
        assert one.body == {"port": {"allowed_address_pairs": [PAIR]}}
        assert one.revision == 4
        assert asked(one.then) == [("PUT", f"{one.path}/tags/webha-hacloud-pair-{VIP}")]


@pytest.mark.parametrize("has", [(VIP,), (f"{VIP}/32", VIP), (VIP, "10.9.0.0/16")])
def test_node_ports_that_already_allow_the_virtual_ip_need_no_openstack_request(has):
    assert plan_address_pairs(tenant(ports=nodes(pairs=pairs(*has))), WANTED) == []


@pytest.mark.parametrize("has", [("10.0.0.0/24",), (f"{VIP}/32",), ("10.0.0.25",), ("10.0.0.251/32", "10.9.0.1")])
def test_virtual_ip_is_added_to_allowed_address_pairs_beside_existing_ranges_and_addresses(has):
    for one in plan_address_pairs(tenant(ports=nodes(pairs=pairs(*has))), WANTED):
        assert one.body["port"]["allowed_address_pairs"] == [*pairs(*has), PAIR]
    assert len(plan_address_pairs(tenant(ports=nodes(pairs=pairs(*has))), WANTED)) == 3


def test_openstack_port_without_port_security_gets_no_allowed_address_pair():
    first, second, third = nodes()
    cloud = tenant(ports=(first, replace(second, secured=False), third))
    assert asked(plan_address_pairs(cloud, WANTED)) == [("PUT", "/ports/port-nodoha"), ("PUT", "/ports/port-nodoha3")]


def test_second_run_sends_no_openstack_request_after_allowed_address_pairs_were_added():
    before = nodes(pairs=pairs("10.9.0.0/16"))
    bodies = {one.path: one.body["port"] for one in plan_address_pairs(tenant(ports=before), WANTED)}
    after = [replace(port, pairs=tuple(bodies[f"/ports/{port.id}"]["allowed_address_pairs"])) for port in before]
    assert plan_address_pairs(tenant(ports=after), WANTED) == []


def test_allowed_address_pair_with_another_mac_address_does_not_count_as_allowing_the_virtual_ip():
    assert not find_allowed_pair(
        replace(foreign(), mac="02:01", pairs=({"ip_address": VIP, "mac_address": "02:02"},)), VIP
    )
