"""Lists of networks for Apache's directives."""

from collections.abc import Iterable
from ipaddress import ip_network

from webha.firewall.state import Network, parse_networks


def format_networks(addresses: Iterable[str]) -> list[str]:
    """Return the networks without overlaps. A /0 is split in two, because apr_ipsubnet_create rejects that prefix."""
    return [str(part) for network in parse_networks(addresses) for part in network.subnets(int(not network.prefixlen))]


def list_direct_networks(proxies: Iterable[str], own_addresses: Iterable[str]) -> list[str]:
    """Return the networks that connect without the PROXY protocol: all but ``proxies``, plus ``own_addresses``.

    mod_remoteip accepts the protocol's header from everyone who is not listed as an exception. Its list of trusted
    proxies applies only to X-Forwarded-For (mod_remoteip.c, remoteip_hook_pre_connection).
    """
    networks: list[Network] = [ip_network("0.0.0.0/0"), ip_network("::/0")]
    for proxy in parse_networks(proxies):
        # Exactly one network contains the proxy, because the proxies do not overlap.
        outer = next(network for network in networks if proxy.network_address in network)
        networks.remove(outer)
        networks += outer.address_exclude(proxy)  # type: ignore[arg-type]  # both have the same IP version
    return format_networks([*map(str, networks), *own_addresses])
