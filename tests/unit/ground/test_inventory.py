import pytest

from webha.ground.inventory import Node, find_inventory_problems

THREE_NODES = (
    Node("nodoha", "10.0.0.133", "nodoha.example.org"),
    Node("nodoha2", "10.0.0.134", "nodoha2.example.org"),
    Node("nodoha3", "10.0.0.135", "nodoha3.example.org"),
)
VIP = "10.0.0.250"


def replace_address(address, index=1):
    return tuple(
        Node(node.name, address if i == index else node.address, node.fqdn) for i, node in enumerate(THREE_NODES)
    )


def test_default_three_node_inventory_is_valid():
    assert find_inventory_problems(THREE_NODES, VIP, 24) == []


def test_five_node_inventory_is_valid():
    extra_nodes = tuple(Node(f"more{i}", f"10.0.0.{i}", f"more{i}.example.org") for i in (1, 2))
    assert find_inventory_problems((*THREE_NODES, *extra_nodes), VIP, 24) == []


@pytest.mark.parametrize("count", [0, 1, 2])
def test_inventory_with_fewer_than_three_nodes_is_rejected(count):
    (problem,) = find_inventory_problems(THREE_NODES[:count], VIP, 24)
    assert problem.startswith(f"{count} node(s)")
    assert "inventory.py" in problem


def test_inventory_error_names_both_nodes_that_share_an_address():
    (problem,) = find_inventory_problems(replace_address("10.0.0.133"), VIP, 24)
    assert "nodoha and nodoha2" in problem
    assert "10.0.0.133" in problem


@pytest.mark.parametrize("address", ["", "nodoha2", "10.0.0.300", "fe80::1", "10.0.0.134/24", "10.0.0"])
def test_inventory_error_names_the_node_whose_address_is_not_ipv4(address):
    assert find_inventory_problems(replace_address(address), VIP, 24) == [
        f"nodoha2: {address!r} is not an IPv4 address"
    ]


@pytest.mark.parametrize("vip", ["", "None", "::1", "10.0.0.256"])
def test_a_vip_that_is_not_ipv4_is_refused(vip):
    assert find_inventory_problems(THREE_NODES, vip, 24) == [f"vip {vip!r} is not an IPv4 address"]


def test_inventory_error_names_a_node_outside_the_first_nodes_subnet():
    (problem,) = find_inventory_problems(replace_address("10.0.1.134"), VIP, 24)
    assert problem.startswith("nodoha2: address 10.0.1.134 is outside 10.0.0.0/24")


def test_inventory_accepts_a_node_outside_the_first_nodes_slash_24_if_the_netmask_is_slash_16():
    assert find_inventory_problems(replace_address("10.0.1.134"), VIP, 16) == []


def test_the_vip_must_not_be_a_nodes_address():
    (problem,) = find_inventory_problems(THREE_NODES, "10.0.0.135", 24)
    assert problem.startswith("nodoha3: its address 10.0.0.135 is the vip")


@pytest.mark.parametrize("vip", ["10.0.1.250", "192.168.0.1"])
def test_the_vip_must_be_in_the_nodes_subnet(vip):
    (problem,) = find_inventory_problems(THREE_NODES, vip, 24)
    assert vip in problem
    assert "outside" in problem


@pytest.mark.parametrize("vip", ["10.0.0.0", "10.0.0.255"])
def test_vip_must_not_be_the_network_or_broadcast_address(vip):
    (problem,) = find_inventory_problems(THREE_NODES, vip, 24)
    assert "network or broadcast address" in problem


def test_inventory_check_reports_all_problems_at_once():
    assert len(find_inventory_problems(replace_address("nowhere")[:2], "nothing", 24)) == 3


@pytest.mark.parametrize("name", ["web;2", "web 2", "-a", "", "a" * 64, "a\nb", "$(id)", "año"])
def test_node_name_that_is_unsafe_in_a_shell_or_config_file_is_rejected(name):
    nodes = (THREE_NODES[0], Node(name, "10.0.0.134", "x.example.org"), THREE_NODES[2])
    (problem,) = find_inventory_problems(nodes, VIP, 24)
    assert problem.startswith(f"{name!r} cannot be a node's name")


@pytest.mark.parametrize("name", ["a", "web-2", "n0", "a" * 63, "Web_1", "1st", "nodoha2.example.org", "10.0.0.134"])
def test_ordinary_host_names_and_ip_addresses_are_valid_node_names(name):
    assert (
        find_inventory_problems((THREE_NODES[0], Node(name, "10.0.0.134", "x.example.org"), THREE_NODES[2]), VIP, 24)
        == []
    )
