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
from webha.layers.lists import list_ports
from webha.settings.schema import Settings

VIP = "10.0.0.250"
NODES = (("nodoha", "10.0.0.133"), ("nodoha2", "10.0.0.134"), ("nodoha3", "10.0.0.135"))
DESIRED = DesiredCloud("hacloud", VIP, NODES)
PAIR = {"ip_address": VIP}
NETWORKS = (Network("net-red", "red", False), Network("net-out", "externa", True))
SUBNETS = (Subnet("sub-red", "net-red", "10.0.0.0/24"), Subnet("sub-out", "net-out", "172.22.0.0/16"))
DUPLICATE_NETWORK = (Network("net-twin", "twin", False), Subnet("sub-twin", "net-twin", "10.0.0.0/24"))


def instance_port(name, address, network="red", **changes):
    addresses = ((f"sub-{network}", address),)
    port_id = f"port-{name}" if network == "red" else f"{network}-{name}"
    port = Port(
        port_id, name, f"net-{network}", addresses, "compute:nova", f"machine-{name}", groups=("default",), revision=4
    )
    return replace(port, **changes)


def node_ports(network="red", **changes):
    return tuple(instance_port(name, address, network, **changes) for name, address in NODES)


def unmanaged_port(address=VIP, **changes):
    return replace(Port("port-vip", "reserved", "net-red", (("sub-red", address),), revision=2), **changes)


def managed_port(address=VIP, **changes):
    managed_fields = {"name": "vip-hacloud", "description": DESIRED.description, "tags": frozenset({DESIRED.tag})}
    return unmanaged_port(address, **managed_fields | changes)


def build_project(*others, ports=None, **changes):
    return Cloud(**{"networks": NETWORKS, "subnets": SUBNETS, "ports": (*(ports or node_ports()), *others)} | changes)


def list_verbs_and_paths(requests):
    return [(request.verb, request.path) for request in requests]


def get_refusal(plan, *arguments):
    with pytest.raises(ValueError, match=r"\w") as caught:
        plan(*arguments)
    assert "\n" not in str(caught.value)
    return str(caught.value)


def test_error_message_in_an_openstack_query_result_is_kept_when_the_result_is_parsed():
    assert parse_project('{"problem": "cloud x is not reached"}') == Cloud(problem="cloud x is not reached")


def test_desired_openstack_state_is_built_from_the_settings_and_the_nodes():
    names = ("network", "external_network", "security_group")
    data = {"cluster_name": "c", "vip": "10.1.0.9", "floating_ip": "192.0.2.1", "floating_ip_takeover": True}
    data.update({f"openstack_{name}": name for name in names}, corosync_port=5410, https="files")
    desired = build_desired_cloud(Settings(data), [Node("a", "10.1.0.1", "a.example.org")])
    ports = list_ports(Settings(data))
    assert desired == DesiredCloud("c", "10.1.0.9", (("a", "10.1.0.1"),), "192.0.2.1", True, *names, ports)
    assert desired.addresses == ("10.1.0.9", "10.1.0.1")
    assert len({desired.tag, desired.pair_tag, desired.associated_tag}) == 3
    assert build_desired_cloud(Settings(data | {"floating_ip": ""}), []).floating_ip is None


def test_openstack_network_is_detected_from_the_nodes_addresses():
    location = find_cluster_network(build_project(instance_port("other", "10.0.0.133", "twin")), DESIRED)
    assert (location.network, location.subnet) == ("net-red", "sub-red")
    assert {name: port.id for name, port in location.nodes.items()} == {name: f"port-{name}" for name, _ in NODES}


def project_with_two_networks(**changes):
    """Return a project with two networks that contain the same addresses."""
    return build_project(
        *node_ports("twin"),
        networks=(*NETWORKS, DUPLICATE_NETWORK[0]),
        subnets=(*SUBNETS, DUPLICATE_NETWORK[1]),
        **changes,
    )


@pytest.mark.parametrize("network", ["twin", "net-twin"])
def test_configured_openstack_network_is_used_if_two_networks_contain_the_nodes_addresses(network):
    location = find_cluster_network(project_with_two_networks(), replace(DESIRED, network=network))
    assert location.network == "net-twin"
    assert {port.network for port in location.nodes.values()} == {"net-twin"}


def test_two_openstack_networks_with_the_nodes_addresses_are_refused_as_ambiguous():
    message = get_refusal(find_cluster_network, project_with_two_networks(), DESIRED)
    assert "red (net-red), twin (net-twin)" in message
    assert "externa" not in message
    assert "Set openstack_network" in message


def test_openstack_network_name_shared_by_two_networks_is_refused_but_the_id_is_accepted():
    cloud = replace(project_with_two_networks(), networks=(NETWORKS[0], Network("net-twin", "red", False)))
    assert "red (net-red), red (net-twin)" in get_refusal(find_cluster_network, cloud, replace(DESIRED, network="red"))
    assert find_cluster_network(cloud, replace(DESIRED, network="net-red")).network == "net-red"


def test_unknown_openstack_network_is_refused_with_a_list_of_the_existing_networks():
    message = get_refusal(find_cluster_network, build_project(), replace(DESIRED, network="blue"))
    assert "openstack_network 'blue'" in message
    assert "externa, red" in message


@pytest.mark.parametrize(
    ("ports", "named", "not_named"),
    [
        (node_ports()[:2], ["nodoha3 (10.0.0.135)"], ["10.0.0.133", "10.0.0.134"]),
        ((unmanaged_port(),), [f"{name} ({address})" for name, address in NODES], []),
    ],
)
def test_nodes_without_an_openstack_port_are_named_in_the_error(ports, named, not_named):
    message = get_refusal(find_cluster_network, build_project(ports=ports), DESIRED)
    assert all(phrase in message for phrase in [*named, "openstack_cloud"])
    assert not any(phrase in message for phrase in not_named)


def test_nodes_in_different_openstack_networks_are_refused():
    cloud = build_project(
        *node_ports("twin")[2:],
        ports=node_ports()[:2],
        networks=(*NETWORKS, DUPLICATE_NETWORK[0]),
        subnets=(*SUBNETS, DUPLICATE_NETWORK[1]),
    )
    assert "the nodes must share one network" in get_refusal(find_cluster_network, cloud, DESIRED)


@pytest.mark.parametrize("vip", ["10.0.1.250", "172.22.0.9"])
def test_virtual_ip_outside_the_nodes_openstack_subnets_is_refused(vip):
    message = get_refusal(find_cluster_network, build_project(), replace(DESIRED, vip=vip))
    assert f"subnet that contains the vip {vip}" in message


def test_subnet_containing_the_virtual_ip_is_chosen_in_an_openstack_network_with_several_subnets():
    subnets = (Subnet("sub-first", "net-red", "10.1.0.0/24"), Subnet("sub-6", "net-red", "2001:db8::/64"), *SUBNETS)
    assert find_cluster_network(build_project(subnets=subnets), DESIRED).subnet == "sub-red"


@pytest.mark.parametrize("plan", [find_cluster_network, find_vip_port, plan_vip_port, plan_address_pairs])
def test_openstack_network_and_port_setup_is_refused_with_the_connection_error_if_the_cloud_is_down(plan):
    assert get_refusal(plan, Cloud(problem="cloud x is not reached"), DESIRED) == "cloud x is not reached"


def test_missing_openstack_port_for_the_virtual_ip_is_created_and_tagged():
    (creation,) = plan_vip_port(build_project(), DESIRED)
    assert list_verbs_and_paths([creation]) == [("POST", "/ports")]
    assert creation.body == {
        "port": {
            "network_id": "net-red",
            "fixed_ips": [{"subnet_id": "sub-red", "ip_address": VIP}],
            "name": "vip-hacloud",
            "description": DESIRED.description,
        }
    }
    assert list_verbs_and_paths(creation.then) == [("PUT", "/ports/{id}/tags/webha-hacloud")]


def test_openstack_port_for_the_virtual_ip_is_created_even_if_another_network_uses_that_address():
    assert list_verbs_and_paths(
        plan_vip_port(build_project(unmanaged_port(network="net-twin", owner="compute:nova")), DESIRED)
    ) == [("POST", "/ports")]


@pytest.mark.parametrize(
    "port",
    [
        unmanaged_port(),
        unmanaged_port(name="", description="kept for later", tags=frozenset({"x", "webha-other"})),
        managed_port(),
    ],
)
def test_existing_unattached_openstack_port_with_the_virtual_ip_is_reused_unchanged(port):
    assert plan_vip_port(build_project(port), DESIRED) == []
    assert find_vip_port(build_project(port), DESIRED) == port


@pytest.mark.parametrize("port", [unmanaged_port, managed_port])
@pytest.mark.parametrize(
    ("attachment", "named"),
    [
        ({"owner": "compute:nova", "device": "machine-9"}, "compute:nova machine-9"),
        ({"owner": "network:dhcp"}, "network:dhcp"),
        ({"device": "machine-9"}, "an instance machine-9"),
    ],
)
def test_virtual_ip_used_by_an_openstack_instance_or_dhcp_port_is_refused(port, attachment, named):
    message = get_refusal(plan_vip_port, build_project(port(**attachment, name="web-7")), DESIRED)
    assert named in message
    assert "web-7" in message
    assert "choose another vip" in message


def test_virtual_ip_equal_to_a_nodes_own_openstack_address_is_refused():
    assert "machine-nodoha2" in get_refusal(plan_vip_port, build_project(), replace(DESIRED, vip="10.0.0.134"))


@pytest.mark.parametrize("port", [unmanaged_port, managed_port])
def test_openstack_port_with_other_addresses_besides_the_virtual_ip_is_refused(port):
    port = port(addresses=(("sub-red", "10.0.0.7"), ("sub-red", VIP)))
    assert f"holds 10.0.0.7 besides the vip {VIP}" in get_refusal(plan_vip_port, build_project(port), DESIRED)


@pytest.mark.parametrize(
    ("changes", "repaired"),
    [
        ({"name": "mine"}, {"name": "vip-hacloud"}),
        ({"description": ""}, {"description": DESIRED.description}),
        ({"name": "", "description": "x"}, {"name": "vip-hacloud", "description": DESIRED.description}),
    ],
)
def test_deploy_restores_the_name_and_description_of_its_openstack_port_after_a_manual_change(changes, repaired):
    (request,) = plan_vip_port(build_project(managed_port(**changes)), DESIRED)
    assert list_verbs_and_paths([request]) == [("PUT", "/ports/port-vip")]
    assert request.body == {"port": repaired}
    assert request.revision == 2


def test_deploy_recognizes_its_openstack_port_by_description_and_restores_the_missing_tag():
    tagged = ("PUT", "/ports/port-vip/tags/webha-hacloud")
    assert list_verbs_and_paths(plan_vip_port(build_project(managed_port(tags=frozenset({"x"}))), DESIRED)) == [tagged]
    renamed = build_project(managed_port(tags=frozenset(), name="mine"))
    assert list_verbs_and_paths(plan_vip_port(renamed, DESIRED)) == [("PUT", "/ports/port-vip"), tagged]


def build_pairs(*addresses):
    return tuple({"ip_address": address, "mac_address": "02:00:0a:00:00:01"} for address in addresses)


def test_virtual_ip_is_added_to_the_allowed_address_pairs_of_each_node_port_that_lacks_it():
    first, second, third = node_ports()
    requests = plan_address_pairs(build_project(ports=(third, replace(second, pairs=build_pairs(VIP)), first)), DESIRED)
    assert list_verbs_and_paths(requests) == [("PUT", "/ports/port-nodoha"), ("PUT", "/ports/port-nodoha3")]
    for request in requests:
        assert request.body == {"port": {"allowed_address_pairs": [PAIR]}}
        assert request.revision == 4
        assert list_verbs_and_paths(request.then) == [("PUT", f"{request.path}/tags/webha-hacloud-pair-{VIP}")]


@pytest.mark.parametrize("existing", [(VIP,), (f"{VIP}/32", VIP), (VIP, "10.9.0.0/16")])
def test_node_ports_that_already_allow_the_virtual_ip_need_no_openstack_request(existing):
    assert plan_address_pairs(build_project(ports=node_ports(pairs=build_pairs(*existing))), DESIRED) == []


@pytest.mark.parametrize("existing", [("10.0.0.0/24",), (f"{VIP}/32",), ("10.0.0.25",), ("10.0.0.251/32", "10.9.0.1")])
def test_virtual_ip_is_added_to_allowed_address_pairs_beside_existing_ranges_and_addresses(existing):
    for request in plan_address_pairs(build_project(ports=node_ports(pairs=build_pairs(*existing))), DESIRED):
        assert request.body["port"]["allowed_address_pairs"] == [*build_pairs(*existing), PAIR]
    assert len(plan_address_pairs(build_project(ports=node_ports(pairs=build_pairs(*existing))), DESIRED)) == 3


def test_openstack_port_without_port_security_gets_no_allowed_address_pair():
    first, second, third = node_ports()
    cloud = build_project(ports=(first, replace(second, secured=False), third))
    assert list_verbs_and_paths(plan_address_pairs(cloud, DESIRED)) == [
        ("PUT", "/ports/port-nodoha"),
        ("PUT", "/ports/port-nodoha3"),
    ]


def test_node_that_is_down_needs_no_port():
    cloud = build_project(ports=node_ports()[:2])
    assert len(plan_address_pairs(cloud, replace(DESIRED, absent=("nodoha3",)))) == 2
    with pytest.raises(ValueError, match="no port of the project holds the address of nodoha3"):
        plan_address_pairs(cloud, DESIRED)


def test_second_run_sends_no_openstack_request_after_allowed_address_pairs_were_added():
    before = node_ports(pairs=build_pairs("10.9.0.0/16"))
    bodies = {
        request.path: request.body["port"] for request in plan_address_pairs(build_project(ports=before), DESIRED)
    }
    after = [replace(port, pairs=tuple(bodies[f"/ports/{port.id}"]["allowed_address_pairs"])) for port in before]
    assert plan_address_pairs(build_project(ports=after), DESIRED) == []


def test_openstack_address_pair_for_the_virtual_ip_is_ignored_if_it_has_another_mac_address():
    assert not find_allowed_pair(
        replace(unmanaged_port(), mac="02:01", pairs=({"ip_address": VIP, "mac_address": "02:02"},)), VIP
    )
