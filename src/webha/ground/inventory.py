"""The cluster's nodes as the inventory describes them, and the validation of that description."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv4Network, ip_address
from itertools import combinations

from webha_node.system.hints import TaskHint

MIN_CLUSTER_NODES = 3
CHANGE_NODES_COMMAND = TaskHint("nodes")  # applies a changed inventory to a running cluster
# Pacemaker, Galera and Gluster identify a node by this name. It appears in shell commands and configuration files.
_NODE_NAME_PATTERN = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}")
LOAD_BALANCER_HINT = "set vip = None and use a load balancer (docs/load-balancer.md)"
MAX_PREFIX_LENGTH = 30  # leaves room for one node and the virtual IP


@dataclass(frozen=True)
class Node:
    """A cluster node: its inventory name, its address inside the cluster, and its fully qualified name."""

    name: str
    address: str
    fqdn: str


def list_site_hostnames(nodes: Iterable[Node], vip: str, floating_ip: str | None, server_name: str) -> list[str]:
    """Return all addresses and host names under which the site can be requested."""
    node_hostnames = [hostname for node in nodes for hostname in (node.address, node.name, node.fqdn)]
    return [
        hostname for hostname in (vip, floating_ip, server_name, *node_hostnames, "localhost", "127.0.0.1") if hostname
    ]


def get_cluster_subnet(nodes: Sequence[Node], netmask: int | str) -> IPv4Network:
    return IPv4Network(f"{nodes[0].address}/{netmask}", strict=False)


def find_inventory_problems(
    nodes: tuple[Node, ...], vip: str | None, netmask: int, interface: str | None = None
) -> list[str]:
    """Return a message for each problem that prevents these nodes from forming a cluster.

    The nodes must share a subnet with the virtual IP, unless there is none or it has an ``interface`` of its own.
    """
    errors = []
    if len(nodes) < MIN_CLUSTER_NODES:
        errors.append(
            f"{len(nodes)} node(s) in the inventory's group 'nodes', but {MIN_CLUSTER_NODES} are needed to keep a "
            "majority when one fails: add machines to inventory.py"
        )
    errors += find_identity_problems(nodes)
    if not 1 <= netmask <= MAX_PREFIX_LENGTH:
        errors.append(f"vip_netmask {netmask} is not a prefix length: for 255.255.255.0 it is 24")
    errors += [f"{node.name}: {node.address!r} is not an IPv4 address" for node in nodes if not _is_ipv4(node.address)]
    if vip is None:
        return errors
    if not _is_ipv4(vip):
        errors.append(f"vip {vip!r} is not an IPv4 address")
    errors += [
        f"{node.name}: its address {node.address} is the vip: choose a free one"
        for node in nodes
        if node.address == vip
    ]
    if not errors and interface is None:
        errors += _find_vip_problems(nodes, vip, netmask)
    return errors


def find_identity_problems(nodes: Sequence[Node]) -> list[str]:
    """Return a message for each invalid node name and each address that two nodes share."""
    errors = [
        f"{node.name!r} cannot be a node's name: use letters, digits, ., - and _, 63 at most"
        for node in nodes
        if not _NODE_NAME_PATTERN.fullmatch(node.name)
    ]
    for first, second in combinations(nodes, 2):
        if first.address == second.address:
            errors.append(f"{first.name} and {second.name} have the same address {first.address}: give each its own")
    return errors


def _is_ipv4(text: str) -> bool:
    try:
        return isinstance(ip_address(text), IPv4Address)
    except ValueError:
        return False


def _find_vip_problems(nodes: tuple[Node, ...], vip: str, netmask: int) -> list[str]:
    subnet = get_cluster_subnet(nodes, netmask)
    errors = [
        f"{node.name}: address {node.address} is outside {subnet}, the subnet of {nodes[0].name}: "
        "the nodes must share one network for the virtual IP to move between them; "
        f"otherwise {LOAD_BALANCER_HINT}"
        for node in nodes
        if IPv4Address(node.address) not in subnet
    ]
    if IPv4Address(vip) not in subnet:
        errors.append(
            f"vip {vip} is outside the nodes' subnet {subnet}: choose a free address inside it, "
            "or set vip_interface if it is on another network (docs/load-balancer.md)"
        )
    elif vip in (str(subnet.network_address), str(subnet.broadcast_address)):
        errors.append(f"vip {vip} is the network or broadcast address of {subnet}: choose a host address")
    return errors
