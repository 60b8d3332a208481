"""Data types for a node's firewall: allow rules, listening sockets, connections and current state."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, collapse_addresses, ip_address, ip_interface, ip_network

from webha.ground.conversions import JsonSerializable
from webha.ground.manifest import get_drop_in_path
from webha.ground.ports import PORTLESS_PROTOCOLS

Network = IPv4Network | IPv6Network
RULES_FILE = "/etc/webha/firewall.nft"
NFT_TABLE = "inet webha"
UNIT, SSH_UNIT = "webha-firewall.service", "webha-ssh.service"  # the second keeps sshd's current port open
NFTABLES_DROP_IN = get_drop_in_path("nftables.service")


@dataclass(frozen=True)
class AllowRule:
    """A firewall rule that allows traffic to the ports ``first`` to ``last`` of ``protocol``.

    ``why`` names the rule's purpose. For a protocol without ports (see ``PORTLESS_PROTOCOLS``), both numbers are 0.
    """

    why: str
    protocol: str
    first: int
    last: int
    sources: tuple[Network, ...] | None = None  # allowed source networks; None allows all, empty allows none
    at: str | None = None  # destination address; None means any of the node's addresses

    @property
    def ports(self) -> str:
        """The port or port range in nft syntax; empty for a protocol without ports."""
        if self.protocol in PORTLESS_PROTOCOLS:
            return ""
        return str(self.first) if self.first == self.last else f"{self.first}-{self.last}"

    @property
    def rules(self) -> list[str]:
        """The nft statements for this rule, one for each address family among its sources."""
        port_match = f"{self.protocol} dport {self.ports}"
        accept_clause = f"{port_match if self.ports else f'meta l4proto {PORTLESS_PROTOCOLS[self.protocol]}'} accept"
        destination_match = f"{'ip6' if ':' in self.at else 'ip'} daddr {self.at} " if self.at else ""
        if self.sources is None:
            return [f"{destination_match}{accept_clause}"]
        statements = []
        for family, nft_family in ((IPv4Network, "ip"), (IPv6Network, "ip6")):
            if listed := [str(network) for network in self.sources if isinstance(network, family)]:
                statements.append(f"{nft_family} saddr {{ {', '.join(listed)} }} {destination_match}{accept_clause}")
        return statements

    def is_source_allowed(self, source: str) -> bool:
        address = ip_address(source)
        return self.sources is None or any(address in network for network in self.sources)

    def is_for_port(self, protocol: str, port: int) -> bool:
        """Return True if this rule applies to the given protocol and port, even if it allows no source."""
        return self.protocol == protocol and self.first <= port <= self.last


def find_ambiguous_networks(addresses_by_setting: Mapping[str, Iterable[str] | None]) -> list[str]:
    """Return a warning for each host address with a prefix, such as 203.0.113.7/24. It means the whole network."""
    return [
        f"{setting} has {address}, which means all {parsed.network.num_addresses} addresses of {parsed.network}: "
        f"write {parsed.ip} for that host alone, or {parsed.network} for the network"
        for setting, addresses in addresses_by_setting.items()
        for address in addresses or ()
        if (parsed := ip_interface(address)).ip != parsed.network.network_address
    ]


def parse_networks(addresses: Iterable[str]) -> tuple[Network, ...]:
    """Parse IPv4 and IPv6 addresses and networks into a sorted tuple without overlaps.

    nft requires that the elements of a set do not overlap.
    """
    parsed = [ip_network(address, strict=False) for address in addresses]
    ipv4 = collapse_addresses(network for network in parsed if isinstance(network, IPv4Network))
    ipv6 = collapse_addresses(network for network in parsed if isinstance(network, IPv6Network))
    return (*ipv4, *ipv6)


@dataclass(frozen=True)
class Listener(JsonSerializable):
    """A process that listens on a port that other machines can reach, on one or more addresses.

    ``port`` is 0 for a protocol without ports, such as ``vrrp``.
    """

    protocol: str
    port: int
    process: str


@dataclass(frozen=True)
class Connection(JsonSerializable):
    """A TCP connection between the node's ``port`` and ``peer_port`` at the address ``peer``."""

    port: int
    peer: str
    peer_port: int


@dataclass(frozen=True)
class Firewall(JsonSerializable):
    """The state of the firewall on one node."""

    rules: str | None  # content of the rules file; None if it does not exist
    loaded: bool  # whether the managed table is loaded in the kernel
    in_force: bool | None  # whether the loaded table matches ``rules``; None if they cannot be compared
    unit: str  # UnitFileState of webha-firewall.service
    ssh: tuple[int, ...]  # sshd's ports
    others: tuple[str, ...]  # other active firewalls (ufw, firewalld)
    listeners: tuple[Listener, ...]  # all listeners that the network can reach, including the stack's own
