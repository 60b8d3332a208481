"""A port that a layer listens on, and the owner's own firewall rules.

The preflight checks, the firewall and the cloud's security group take the ports from :mod:`webha.layers.table`.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Literal

from webha_node.system.reachability import GLUSTERD_PORT, GUARD_PORT

_MAX_PORT = 65535
# IP protocol numbers (iana.org, "Protocol Numbers"). Numbers are used because nft only knows the names from
# /etc/protocols.
PORTLESS_PROTOCOLS: Mapping[str, int] = {
    "igmp": 2,
    "ipip": 4,
    "gre": 47,
    "esp": 50,
    "ah": 51,
    "ospf": 89,
    "pim": 103,
    "vrrp": 112,
    "l2tp": 115,
    "sctp": 132,
}
_SOURCE_PATTERN = r"(?: from ([0-9A-Fa-f.:/]+))?"
_PORT_RULE_PATTERN = re.compile(rf"(tcp|udp) (\d{{1,5}})(?:-(\d{{1,5}}))?{_SOURCE_PATTERN}", re.ASCII)
_PROTOCOL_RULE_PATTERN = re.compile(rf"({'|'.join(PORTLESS_PROTOCOLS)}){_SOURCE_PATTERN}", re.ASCII)

STORAGE_PORTS = (GUARD_PORT, 4444, 4567, 4568, GLUSTERD_PORT)  # with Galera's; no site may use them


@dataclass(frozen=True)
class Port:
    """The range of ports from ``first`` to ``last`` that one service listens on.

    ``source`` says who must be able to reach it over the network:

    - ``anywhere``: everyone at the virtual IP; at a node's own address, the nodes and ``web_sources``
    - ``web_sources``: the nodes and the addresses in that setting
    - ``nodes``: the other nodes
    - ``database_sources``: only the addresses in that setting (Drupal uses the MariaDB on its own node)
    - ``metrics_sources``: only the addresses in that setting
    - ``nobody``: the service listens on 127.0.0.1
    """

    service: str
    first: int
    last: int
    protocol: Literal["tcp", "udp"]
    source: Literal["anywhere", "web_sources", "nodes", "database_sources", "metrics_sources", "nobody"]
    holders: tuple[str, ...] = ()  # names of the processes that may already listen on it in a later run
    otherwise: str = ""  # advice for a user who needs the port for something else


@dataclass(frozen=True)
class AllowRule:
    """An extra firewall opening that the operator has configured."""

    protocol: str  # tcp, udp, or one of PORTLESS_PROTOCOLS, for which ``first`` and ``last`` are 0
    first: int
    last: int
    source: str | None  # an address or a network; None means any source


def parse_allow_rule(text: str) -> AllowRule:
    """Parse a firewall rule such as ``tcp 9100``; raise ValueError if it is invalid.

    The other forms are ``udp 60000-61000 from 10.0.0.0/8`` and ``vrrp from 10.0.0.0/24``.
    """
    if protocol_match := _PROTOCOL_RULE_PATTERN.fullmatch(text):
        return AllowRule(protocol_match[1], 0, 0, _normalize_network(protocol_match[2]))
    port_match = _PORT_RULE_PATTERN.fullmatch(text)
    if port_match is None:
        raise ValueError(
            f"{text!r} is not a firewall rule such as 'tcp 9100', 'udp 60000-61000 from 10.0.0.0/8', 'vrrp from "
            f"10.0.0.0/24' (also {', '.join(sorted(set(PORTLESS_PROTOCOLS) - {'vrrp'}))})"
        )
    protocol, first, last, source = port_match.groups()
    port_range = int(first), int(last or first)
    if not 0 < port_range[0] <= port_range[1] <= _MAX_PORT:
        raise ValueError(f"{text!r}: invalid port or port range; ports go from 1 to {_MAX_PORT}, the lower one first")
    return AllowRule(protocol, *port_range, _normalize_network(source))


def _normalize_network(source: str | None) -> str | None:
    return str(ip_network(source, strict=False)) if source else None
