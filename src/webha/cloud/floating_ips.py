"""Planning of the Neutron requests that associate a floating IP with the virtual IP's port."""

from webha.cloud import decisions, security_groups
from webha.cloud.decisions import DesiredCloud, NeutronRequest, build_tag_request, find_vip_port, is_managed
from webha.cloud.state import Cloud, FloatingIp, Port


def plan_floating_ip(cloud: Cloud, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that associate the desired floating IP with the virtual IP's port.

    The list is empty if it is already associated. Unless ``takeover`` is set, raise ValueError if the floating IP is
    associated with something else, or if an unmanaged port of the virtual IP already has an unmanaged floating IP.
    """
    if desired.floating_ip in desired.addresses:
        raise ValueError(
            f"floating_ip {desired.floating_ip} is an address in the nodes' network: set floating_ip = None"
        )
    port = find_vip_port(cloud, desired)
    if port is None:
        raise decisions.PendingError(
            f"no OpenStack port holds the vip {desired.vip} yet: the floating IP is associated once that port exists",
            f"associate {desired.floating_ip or 'a floating IP'} with {desired.vip}",
        )
    associated = [floating_ip for floating_ip in cloud.floating if floating_ip.port == port.id]
    floating = _choose_floating_ip(cloud, desired, associated)
    if floating is not None and floating.port == port.id:
        return []
    disassociations = _plan_disassociations(associated, port, desired)
    if floating is None:
        return [_build_allocate_request(cloud, desired, port, disassociations)]
    if floating.port:
        _require_takeover_allowed(cloud, desired, floating)
    return [*disassociations, _build_associate_request(floating, port, desired)]


def find_associated_address(cloud: Cloud, desired: DesiredCloud) -> str | None:
    """Return the floating IP of the virtual IP's port, or None if it has none yet. Raises ValueError."""
    port = find_vip_port(cloud, desired)
    return next((floating.address for floating in cloud.floating if port and floating.port == port.id), None)


def explain_silence(cloud: Cloud, desired: DesiredCloud, port: int) -> str:
    """Return the likely reason why the associated floating IP does not lead to a port of the site."""
    if not any(node_port.secured for node_port in decisions.find_cluster_network(cloud, desired).nodes.values()):
        return (
            "Port security is off on the nodes' ports, and a cloud with OVN needs it for a virtual IP. Turn it on for "
            "each: openstack port set --enable-port-security --security-group GROUP PORT"
        )
    command = security_groups.format_rule_command(cloud, desired, port)
    return f"The nodes' security group probably does not admit TCP port {port}: {command}"


def _choose_floating_ip(cloud: Cloud, desired: DesiredCloud, associated: list[FloatingIp]) -> FloatingIp | None:
    """Return the project's floating IP to use, or None if one must be allocated.

    This is the configured address if there is one. Otherwise it is the floating IP that the port already has, or a
    leftover managed one.
    """
    if desired.floating_ip is not None:
        return next((floating_ip for floating_ip in cloud.floating if floating_ip.address == desired.floating_ip), None)
    unused_port_ids = {"", *(port.id for port in decisions.find_removable_ports(cloud, desired))}
    leftover_ips = [
        floating_ip
        for floating_ip in cloud.floating
        if is_managed(floating_ip, desired) and floating_ip.port in unused_port_ids
    ]
    # DNS still points to one that was moved to another port, so it must not be replaced silently.
    moved_ips = [floating_ip for floating_ip in cloud.floating if is_managed(floating_ip, desired)]
    return next(iter([*associated, *leftover_ips, *moved_ips]), None)


def _require_takeover_allowed(cloud: Cloud, desired: DesiredCloud, floating: FloatingIp) -> None:
    current_port = next((port for port in cloud.ports if port.id == floating.port), None)
    nodes = {port.id: node for node, port in decisions.find_cluster_network(cloud, desired).nodes.items()}
    if floating.port in nodes and not desired.takeover:
        raise ValueError(
            f"the floating IP {floating.address} is associated with {floating.fixed} (port {nodes[floating.port]}), "
            "which is a node and may need it for SSH: choose another floating_ip"
        )
    if desired.takeover or current_port in decisions.find_removable_ports(cloud, desired):
        return
    port_label = f"port {current_port.label}" if current_port else f"port {floating.port}"
    raise ValueError(
        f"the floating IP {floating.address} is associated with {floating.fixed} ({port_label}): "
        "choose another floating_ip, or set floating_ip_takeover = True to take it from there"
    )


def _plan_disassociations(associated: list[FloatingIp], port: Port, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that disassociate the port's current floating IPs.

    Neutron allows only one floating IP per address, so the previous one must go first. Raise ValueError if both the
    port and the floating IP are unmanaged and ``takeover`` is not set.
    """
    all_managed = all(
        is_managed(floating_ip, desired) or desired.associated_tag in floating_ip.tags for floating_ip in associated
    )
    if not (all_managed or is_managed(port, desired) or desired.takeover):
        listed = ", ".join(floating_ip.address for floating_ip in associated)
        raise ValueError(
            f"port {port.label} of the vip, which pyinfra-webha did not create, already has the floating IP {listed}: "
            "set floating_ip to that address, or set floating_ip_takeover = True to replace it"
        )
    return [build_disassociate_request(floating_ip) for floating_ip in associated]


def build_disassociate_request(floating_ip: FloatingIp) -> NeutronRequest:
    """Return a request that disassociates a floating IP from its port."""
    description = f"release the floating IP {floating_ip.address} from the vip"
    return NeutronRequest(description, "PUT", f"/floatingips/{floating_ip.id}", {"floatingip": {"port_id": None}})


def _build_associate_request(floating: FloatingIp, port: Port, desired: DesiredCloud) -> NeutronRequest:
    return NeutronRequest(
        f"associate the floating IP {floating.address} with {desired.vip}",
        "PUT",
        f"/floatingips/{floating.id}",
        {"floatingip": {"port_id": port.id, "fixed_ip_address": desired.vip}},
        then=(build_tag_request("floatingips", floating.id, desired.associated_tag),),
    )


def _build_allocate_request(
    cloud: Cloud, desired: DesiredCloud, port: Port, disassociations: list[NeutronRequest]
) -> NeutronRequest:
    """Return the request for a new floating IP. The current one is released only after Neutron has granted it."""
    association = {"port_id": port.id, "fixed_ip_address": desired.vip}
    switch = NeutronRequest(f"associate it with {desired.vip}", "PUT", "/floatingips/{id}", {"floatingip": association})
    body = {
        "floating_network_id": _find_external_network_id(cloud, desired),
        **({} if disassociations else association),
        "description": desired.description,
    }
    if desired.floating_ip is not None:
        body["floating_ip_address"] = desired.floating_ip
    label = f"the floating IP {desired.floating_ip}" if desired.floating_ip else "a floating IP"
    return NeutronRequest(
        f"allocate {label} and associate it with {desired.vip}",
        "POST",
        "/floatingips",
        {"floatingip": body},
        then=(
            build_tag_request("floatingips", "{id}", desired.tag),
            *((*disassociations, switch) if disassociations else ()),
        ),
    )


def _find_external_network_id(cloud: Cloud, desired: DesiredCloud) -> str:
    external = {network.id: network.name for network in cloud.networks if network.external}
    matching_ids = [
        network_id for network_id, name in external.items() if desired.external_network in (None, network_id, name)
    ]
    if len(matching_ids) == 1:
        return matching_ids[0]
    listed = ", ".join(sorted(external.values())) or "none"
    if not matching_ids:
        reason = (
            "there is no external network"
            if desired.external_network is None
            else f"openstack_external_network {desired.external_network!r} is not there"
        )
        raise ValueError(f"no floating IP can be allocated: {reason} (the project sees: {listed})")
    raise ValueError(
        f"OpenStack has more than one external network: {listed}. Set openstack_external_network to one of them"
    )
