"""Planning of the Neutron requests that remove managed resources, on reset or a change of virtual IP."""

from webha.cloud.decisions import (
    DesiredCloud,
    NeutronRequest,
    build_port_update,
    build_untag_request,
    find_managed_pair,
    find_removable_ports,
    is_managed,
)
from webha.cloud.floating_ips import build_disassociate_request
from webha.cloud.security_groups import is_managed_group
from webha.cloud.state import Cloud, FloatingIp, Port, SecurityGroup


def plan_previous_vip_removal(cloud: Cloud, desired: DesiredCloud, knows_members: bool = False) -> list[NeutronRequest]:
    """Return the requests that remove the managed ports and address pairs of previous virtual IPs.

    With ``knows_members``, ``desired`` has all of the cluster's nodes, so the ports of former nodes lose their pairs
    and the managed security group.
    """
    if cloud.problem:
        raise ValueError(cloud.problem)
    ports = [port for port in find_removable_ports(cloud, desired) if not port.has_address(desired.vip)]
    addresses = [address for _, address in desired.nodes]
    requests: list[NeutronRequest] = []
    for port in cloud.ports:
        if not knows_members or any(map(port.has_address, addresses)):
            requests += _plan_port_cleanup(port, desired, [], keeps_vip=True)
        elif _find_pair_tags(port, desired):
            requests += _plan_port_cleanup(port, desired, _list_managed_groups(cloud, desired))
    return [*requests, *map(_build_port_delete_request, ports)]


def plan_full_removal(cloud: Cloud, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that remove everything that this project created or added.

    Managed resources are recognised by their tags. Nothing else is touched.
    """
    if cloud.problem:
        raise ValueError(cloud.problem)
    ports = find_removable_ports(cloud, desired)
    groups = _list_managed_groups(cloud, desired)
    requests: list[NeutronRequest] = []
    for floating_ip in cloud.floating:
        requests += _plan_floating_ip_removal(cloud, floating_ip, desired)
    for port in cloud.ports:
        if port not in ports:
            requests += _plan_port_cleanup(port, desired, groups)
    requests += map(_build_port_delete_request, ports)
    return requests + [
        NeutronRequest(f"remove security group {group.name}", "DELETE", f"/security-groups/{group.id}")
        for group in groups
    ]


def _build_port_delete_request(port: Port) -> NeutronRequest:
    return NeutronRequest(f"remove port {port.label}", "DELETE", f"/ports/{port.id}")


def _plan_floating_ip_removal(cloud: Cloud, floating_ip: FloatingIp, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that delete, disassociate or untag one floating IP.

    A floating IP that somebody has since moved to another machine only loses this project's tags.
    """
    path = f"/floatingips/{floating_ip.id}"
    on_vip = floating_ip.port in {
        port.id for port in cloud.ports if port.has_address(desired.vip) or is_managed(port, desired)
    }
    if is_managed(floating_ip, desired) and (on_vip or not floating_ip.port):
        return [NeutronRequest(f"give the floating IP {floating_ip.address} back", "DELETE", path)]
    managed_tags = [tag_name for tag_name in (desired.tag, desired.associated_tag) if tag_name in floating_ip.tags]
    untag_requests = [
        build_untag_request("floatingips", floating_ip.id, tag_name, f"untag {floating_ip.address}")
        for tag_name in managed_tags
    ]
    if managed_tags and on_vip:
        return [build_disassociate_request(floating_ip), *untag_requests]
    return untag_requests


def _plan_port_cleanup(
    port: Port, desired: DesiredCloud, groups: list[SecurityGroup], *, keeps_vip: bool = False
) -> list[NeutronRequest]:
    """Return the requests that take the managed address pairs and the ``groups`` off a port.

    The port's tags name the addresses that this project added. They are removed last, so that the next run still finds
    the port if this one is interrupted.
    """
    tag_by_address = _find_pair_tags(port, desired)
    if keeps_vip:
        tag_by_address.pop(desired.vip, None)
    untags = tuple(
        build_untag_request("ports", port.id, tag_name, f"untag port {port.label}")
        for tag_name in tag_by_address.values()
    )
    changes: dict[str, object] = {}
    descriptions = []
    managed_pairs = [find_managed_pair(port, address) for address in tag_by_address]
    if any(managed_pairs):
        changes["allowed_address_pairs"] = [pair for pair in port.pairs if pair not in managed_pairs]
        descriptions.append(f"take {', '.join(tag_by_address)} off the allowed address pairs of port {port.label}")
    if attached := {group.id: group.name for group in groups if group.id in port.groups}:
        changes["security_groups"] = [group_id for group_id in port.groups if group_id not in attached]
        descriptions.append(f"detach {', '.join(attached.values())} from port {port.label}")
    return [build_port_update(port, ", and ".join(descriptions), changes, untags)] if changes else list(untags)


def _find_pair_tags(port: Port, desired: DesiredCloud) -> dict[str, str]:
    """Return the port's tags that mark a managed address pair, by address."""
    prefix = f"{desired.tag}-pair-"
    return {tag_name.removeprefix(prefix): tag_name for tag_name in sorted(port.tags) if tag_name.startswith(prefix)}


def _list_managed_groups(cloud: Cloud, desired: DesiredCloud) -> list[SecurityGroup]:
    return [group for group in cloud.groups if is_managed_group(group, desired)]
