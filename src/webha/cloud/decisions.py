"""Planning of the Neutron requests that set up the virtual IP in OpenStack (how-to §2.3.3).

A plan is a list of requests to Neutron's API, and is empty if nothing needs to change. If a change is not possible, a
ValueError says what was found and what to do. Everything that this project creates or adds is tagged, and only those
managed resources are ever reverted or removed.
"""

from collections.abc import Iterable, Mapping
from dataclasses import asdict, dataclass, field
from typing import Any

from webha.cloud.state import Cloud, FloatingIp, Port
from webha.ground import ports as stack_ports
from webha.ground.inventory import Node
from webha.layers.lists import list_ports
from webha.settings.schema import Settings


class PendingError(ValueError):
    """A plan needs an object that an earlier operation creates. A dry run lists ``work`` instead of refusing."""

    def __init__(self, message: str, work: str) -> None:
        super().__init__(message)
        self.work = work


@dataclass(frozen=True)
class DesiredCloud:
    """The desired OpenStack configuration. ``nodes`` holds the name and IP address of each node.

    The ``absent`` nodes are down. Their instances may have been deleted, so they need not have a port.
    """

    cluster: str
    vip: str
    nodes: tuple[tuple[str, str], ...]
    floating_ip: str | None = None
    takeover: bool = False
    network: str | None = None
    external_network: str | None = None
    security_group: str | None = None
    # The ports of all layers, from which the security group gets its rules.
    ports: tuple[stack_ports.Port, ...] = field(default=(), repr=False)
    absent: tuple[str, ...] = ()

    @property
    def addresses(self) -> tuple[str, ...]:
        """The IP addresses whose ports must be queried: the virtual IP and those of the nodes."""
        return (self.vip, *(address for _, address in self.nodes))

    @property
    def tag(self) -> str:
        """The tag that marks resources created for this cluster."""
        return f"webha-{self.cluster}"

    @property
    def pair_tag(self) -> str:
        """The tag that marks a node's port to which this project added the virtual IP's address pair."""
        return f"{self.tag}-pair-{self.vip}"

    @property
    def associated_tag(self) -> str:
        """The tag that marks a floating IP that this project associated."""
        return f"{self.tag}-associated"

    @property
    def description(self) -> str:
        """The description of the port and the floating IP that are created for the virtual IP."""
        return (
            f"Virtual IP of the cluster {self.cluster}: keeps the address reserved and carries the floating IP. "
            "Made by pyinfra-webha"
        )


def build_desired_cloud(settings: Settings, nodes: Iterable[Node], absent: Iterable[str] = ()) -> DesiredCloud:
    """Return the desired OpenStack configuration for the given settings and nodes."""
    return DesiredCloud(
        cluster=settings.cluster_name,
        vip=settings.active_address,
        nodes=tuple((node.name, node.address) for node in nodes),
        floating_ip=settings.floating_ip or None,
        takeover=settings.floating_ip_takeover,
        network=settings.openstack_network,
        external_network=settings.openstack_external_network,
        security_group=settings.openstack_security_group,
        absent=tuple(absent),
        ports=list_ports(settings),
    )


@dataclass(frozen=True)
class NeutronRequest:
    """One request to Neutron's API."""

    says: str  # human-readable description of the request
    verb: str
    path: str
    body: Mapping[str, Any] | None = None
    revision: int | None = None  # expected revision; Neutron rejects the request if the object has changed
    then: tuple[NeutronRequest, ...] = ()  # follow-up requests; ``{id}`` in them is the ID of the created object

    def to_json(self) -> dict[str, Any]:
        """Return the request as the dictionary that :mod:`webha.cloud.neutron` expects."""
        return asdict(self)


@dataclass(frozen=True)
class ClusterNetwork:
    """The cluster's network in OpenStack: its ID, the virtual IP's subnet and each node's port."""

    network: str
    subnet: str
    nodes: Mapping[str, Port]


def find_cluster_network(cloud: Cloud, desired: DesiredCloud) -> ClusterNetwork:
    """Return the network that has a port for every node and a subnet for the virtual IP.

    Raise ValueError unless there is exactly one such network.
    """
    if cloud.problem:
        raise ValueError(cloud.problem)
    names = {network.id: network.name for network in cloud.networks}
    candidates: list[ClusterNetwork] = []
    for network, name in names.items():
        if desired.network not in (None, network, name):
            continue
        node_ports = {}
        for node, address in desired.nodes:
            port = _find_port(cloud, network, address)
            if port is not None:
                node_ports[node] = port
        subnet_id = _find_subnet_id(cloud, network, desired.vip)
        has_all_ports = all(node in node_ports or node in desired.absent for node, _ in desired.nodes)
        if has_all_ports and subnet_id is not None:
            candidates.append(ClusterNetwork(network, subnet_id, node_ports))
    if len(candidates) == 1:
        return candidates[0]
    if candidates:
        listed = ", ".join(f"{names[candidate.network]} ({candidate.network})" for candidate in candidates)
        raise ValueError(
            f"more than one OpenStack network holds the nodes' addresses: {listed}. Set openstack_network to one of "
            "them"
        )
    raise ValueError(_describe_missing_network(cloud, desired, names))


def _find_port(cloud: Cloud, network: str, address: str) -> Port | None:
    for port in cloud.ports:
        if port.network == network and port.has_address(address):
            return port
    return None


def _find_subnet_id(cloud: Cloud, network: str, address: str) -> str | None:
    for subnet in cloud.subnets:
        if subnet.network == network and address in subnet:
            return subnet.id
    return None


def _describe_missing_network(cloud: Cloud, desired: DesiredCloud, names: Mapping[str, str]) -> str:
    if desired.network is not None and desired.network not in {*names, *names.values()}:
        visible_networks = ", ".join(sorted(names.values())) or "none"
        return f"openstack_network {desired.network!r}: the project sees no such network (it sees {visible_networks})"
    nodes_without_port = []
    for node, address in desired.nodes:
        has_port = any(port.has_address(address) for port in cloud.ports)
        if not has_port and node not in desired.absent:
            nodes_without_port.append(f"{node} ({address})")
    if nodes_without_port:
        return (
            f"no port of the project holds the address of {', '.join(nodes_without_port)}: "
            "are the instances in another project or cloud? Set openstack_cloud to theirs"
        )
    restricted = f" (openstack_network is {desired.network!r})" if desired.network is not None else ""
    return (
        f"no network with a port for each node{restricted} has a subnet that contains the vip {desired.vip}: "
        "the nodes must share one network, and the vip must be in one of its subnets"
    )


def find_vip_port(cloud: Cloud, desired: DesiredCloud) -> Port | None:
    """Return the port that has the virtual IP in the nodes' network, or None if there is none.

    Raise ValueError if that port is in use or has other addresses too.
    """
    location = find_cluster_network(cloud, desired)
    port = _find_port(cloud, location.network, desired.vip)
    if port is None:
        return None
    if port.is_bound:
        raise ValueError(
            f"the vip {desired.vip} belongs to {port.owner or 'an instance'} {port.device} (port {port.label}): "
            "choose another vip, or give that machine another address"
        )
    if len(port.addresses) > 1:
        others = ", ".join(address for _, address in port.addresses if address != desired.vip)
        raise ValueError(
            f"the OpenStack port {port.label} holds {others} besides the vip {desired.vip}: give the vip a port of "
            "its own"
        )
    return port


def is_managed(resource: Port | FloatingIp, desired: DesiredCloud) -> bool:
    """Return True if this project created the port or floating IP.

    The description counts as well as the tag: it is set on creation, and a run may be interrupted before the tag is
    added.
    """
    return desired.tag in resource.tags or resource.description == desired.description


def find_removable_ports(cloud: Cloud, desired: DesiredCloud) -> list[Port]:
    """Return the managed ports that no machine is using.

    Ports in use are left out because Neutron would allow deleting them from under the machine.
    """
    return [port for port in cloud.ports if is_managed(port, desired) and not port.is_bound]


def plan_vip_port(cloud: Cloud, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that ensure an unbound port with the virtual IP as its only address.

    An existing unmanaged port is used unchanged.
    """
    port = find_vip_port(cloud, desired)
    name = f"vip-{desired.cluster}"
    if port is None:
        location = find_cluster_network(cloud, desired)
        body = {
            "network_id": location.network,
            "fixed_ips": [{"subnet_id": location.subnet, "ip_address": desired.vip}],
            "name": name,
            "description": desired.description,
        }
        return [
            NeutronRequest(
                f"make port {name} with {desired.vip}",
                "POST",
                "/ports",
                {"port": body},
                then=(build_tag_request("ports", "{id}", desired.tag),),
            )
        ]
    requests = []
    if is_managed(port, desired):
        desired_fields = {"name": name, "description": desired.description}
        changes = {key: value for key, value in desired_fields.items() if value != getattr(port, key)}
        if changes:
            requests.append(build_port_update(port, f"set {' and '.join(changes)} of port {port.label}", changes))
        if desired.tag not in port.tags:
            requests.append(build_tag_request("ports", port.id, desired.tag, f"port {name}"))
    return requests


def build_port_update(
    port: Port, description: str, changes: Mapping[str, Any], then: tuple[NeutronRequest, ...] = ()
) -> NeutronRequest:
    """Return a request that updates a port, provided that nobody else has changed it meanwhile."""
    return NeutronRequest(description, "PUT", f"/ports/{port.id}", {"port": changes}, port.revision, then)


def build_tag_request(resource_type: str, resource_id: str, tag_name: str, label: str = "it") -> NeutronRequest:
    """Return a request that adds a tag to a Neutron resource, which its description calls ``label``."""
    return NeutronRequest(f"tag {label} {tag_name}", "PUT", f"/{resource_type}/{resource_id}/tags/{tag_name}")


def build_untag_request(resource_type: str, resource_id: str, tag_name: str, description: str) -> NeutronRequest:
    """Return a request that removes a tag from a Neutron resource."""
    return NeutronRequest(description, "DELETE", f"/{resource_type}/{resource_id}/tags/{tag_name}")


def find_allowed_pair(port: Port, address: str) -> Mapping[str, str] | None:
    """Return the port's allowed address pair for ``address`` and the port's own MAC address, or None.

    The address is compared as text, because only a plain address works for the virtual IP. ML2/OVN finds the virtual
    IP's port by the text of the pair (neutron, ovn_client.py, _set_unset_virtual_port_type). With a CIDR range, even
    /32, that port stays an ordinary one, and no floating IP reaches the nodes.
    """
    for pair in port.pairs:
        has_own_mac = not port.mac or pair.get("mac_address", port.mac) == port.mac
        if has_own_mac and pair.get("ip_address") == address:
            return pair
    return None


def find_managed_pair(port: Port, address: str) -> Mapping[str, str] | None:
    """Return the address pair that this project added to a tagged port for ``address``, or None.

    Earlier releases added the address as a /32, so both forms are recognised.
    """
    if pair := find_allowed_pair(port, address):
        return pair
    return find_allowed_pair(port, f"{address}/32")


def list_nodes_without_pair(cloud: Cloud, desired: DesiredCloud) -> dict[str, Port]:
    """Return the nodes whose port security would drop the virtual IP's packets, with their ports.

    A port without port security needs no pair, and Neutron does not allow one.
    """
    ports = dict(sorted(find_cluster_network(cloud, desired).nodes.items()))
    return {node: port for node, port in ports.items() if port.secured and not find_allowed_pair(port, desired.vip)}


def plan_address_pairs(cloud: Cloud, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that add the virtual IP to the allowed address pairs of every node's port.

    Pairs that others added are kept. The how-to omits this step, but with port security Neutron drops the virtual IP's
    traffic and ARP packets.
    """
    requests = []
    for node, port in list_nodes_without_pair(cloud, desired).items():
        outdated_pair = find_managed_pair(port, desired.vip) if desired.pair_tag in port.tags else None
        pairs = [pair for pair in port.pairs if pair != outdated_pair]
        changes = {"allowed_address_pairs": [*pairs, {"ip_address": desired.vip}]}
        tag_request = build_tag_request("ports", port.id, desired.pair_tag)
        requests.append(build_port_update(port, f"allow {desired.vip} on the port of {node}", changes, (tag_request,)))
    return requests
