"""Checks of whether the nodes' network can carry the virtual IP, which moves by ARP."""

from collections.abc import Mapping

from webha.ground.inventory import LOAD_BALANCER_HINT
from webha.machine.state import Machine, VipNetwork
from webha.settings.schema import Settings

# Their networks deliver a packet only to the machine to which the provider has assigned the address.
_ROUTED_CLOUDS = ("Amazon EC2", "DigitalOcean", "Google", "Hetzner")


def check_vip_network(machines: Mapping[str, Machine | None], settings: Settings) -> tuple[list[str], list[str]]:
    """Return the problems that stop a deploy, and the warnings.

    If a node already has the virtual IP, someone may have made it work by other means, so nothing is refused for a
    network without ARP.
    """
    if settings.vip is None:
        return [], []
    networks = {name: machine.vip_network for name, machine in machines.items() if machine and machine.vip_network}
    problems = [
        f"{name}: {problem}"
        for name, network in sorted(networks.items())
        if (problem := _describe_interface_problem(network, settings))
    ]
    without_arp = [
        f"{name}: {reason}, so ARP cannot move {settings.vip}: {LOAD_BALANCER_HINT}"
        for name, network in sorted(networks.items())
        if (reason := _describe_missing_arp(network, settings))
    ]
    warnings = [
        f"the nodes run at {vendor}, where ARP usually cannot move an address. If visitors do not reach "
        f"{settings.vip} after a failover, {LOAD_BALANCER_HINT}"
        for vendor in sorted({network.vendor for network in networks.values()}.intersection(_ROUTED_CLOUDS))
    ]
    if any(machine is not None and settings.vip in machine.addresses for machine in machines.values()):
        return problems, [*without_arp, *warnings]
    return [*problems, *without_arp], warnings


def _describe_interface_problem(network: VipNetwork, settings: Settings) -> str:
    interface = settings.vip_interface
    if interface is None:
        return ""
    if network.flags is None:
        return f"has no interface {interface}: set vip_interface to a name that 'ip link' shows on every node"
    if "UP" not in network.flags:
        return f"{interface} is down: configure it to come up at boot; it needs no address"
    if settings.vip_gateway is None and not set(network.addresses) - {settings.vip}:
        return f"{interface} has no address of its own, so replies to visitors have no route: set vip_gateway"
    return ""


def _describe_missing_arp(network: VipNetwork, settings: Settings) -> str:
    if "NOARP" in (network.flags or ()):
        return "the interface for the virtual IP does not use ARP"
    if settings.vip_interface is None and network.router is not None:
        return f"its network is routed (the virtual IP is reached through {network.router})"
    return ""
