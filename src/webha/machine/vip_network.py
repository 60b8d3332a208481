"""Checks of whether the nodes' network can carry the virtual IP, which moves by ARP."""

import re
from collections.abc import Mapping
from shlex import quote

from webha.ground import probe
from webha.ground.fact import Probe
from webha.ground.inventory import LOAD_BALANCER_HINT
from webha.machine.state import VipNetwork
from webha.settings.schema import Settings

# Their networks deliver a packet only to the machine to which the provider has assigned the address.
_ROUTED_CLOUDS = ("Amazon EC2", "DigitalOcean", "Google", "Hetzner")


class VipRoute(Probe[VipNetwork]):
    """The route to the virtual IP, the state of its interface, and the machine's vendor.

    + vip: the virtual IP address
    + interface: the interface for that address; None: the one that leads to it
    """

    def command(self, vip: str, interface: str | None = None) -> str:
        device = quote(interface) if interface else "$(echo \"$route\" | sed -n 's/.* dev \\([^ ]*\\).*/\\1/p')"
        query = (
            f'route=$(ip -4 -o route get {quote(vip)} 2>/dev/null); echo "route $route"; device={device}; '
            'echo "vendor $(cat /sys/class/dmi/id/sys_vendor 2>/dev/null)"; '
            '[ -z "$device" ] || { ip -o link show dev "$device" && ip -4 -o address show dev "$device"; } '
            "2>/dev/null; true"
        )
        return probe.build_script({"vip network": query})

    def answer(self, answers: probe.Answers) -> VipNetwork:
        text = answers["vip network"].text
        router = re.search(r"^route .* via (?:inet6 )?(\S+)", text, re.MULTILINE)
        flags = re.search(r"^\d+: \S+ <([^>]*)>", text, re.MULTILINE)
        vendor = re.search(r"^vendor (.*)$", text, re.MULTILINE)
        return VipNetwork(
            router=router[1] if router else None,
            flags=tuple(flags[1].split(",")) if flags else None,
            addresses=tuple(re.findall(r" inet ([\d.]+)", text)),
            vendor=vendor[1].strip() if vendor else "",
        )


def check_vip_network(routes: Mapping[str, VipNetwork | None], settings: Settings) -> tuple[list[str], list[str]]:
    """Return the problems that stop a deploy, and the warnings.

    If a node already has the virtual IP, someone may have made it work by other means, so nothing is refused for a
    network without ARP.
    """
    if settings.vip is None:
        return [], []
    networks = {name: network for name, network in routes.items() if network is not None}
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
    if any(settings.vip in network.addresses for network in networks.values()):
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
