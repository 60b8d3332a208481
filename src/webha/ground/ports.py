"""The table of ports that the stack listens on, and who must be able to reach each.

The preflight checks, the firewall and the cloud's security group all use it.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_network
from typing import Literal

from webha.ground.exporters import EXPORTERS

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


def list_stack_ports(
    corosync_port: int = 5405,
    https: str = "off",
    health_port: int = 8081,
    *,
    metrics: bool = False,
    active_port: int | None = None,
) -> tuple[Port, ...]:
    """Return all ports that the stack listens on; the arguments are the settings of the same names."""
    https_port = Port("Apache over TLS", 443, 443, "tcp", "anywhere", ("apache2",), 'set https to "off"')
    tls_ports = () if https == "off" else (https_port,)
    active_ports = (
        (Port("the health URL", active_port, active_port, "tcp", "web_sources", ("apache2",), "set active_port"),)
        if active_port
        else ()
    )
    exporters = tuple(
        Port(
            "metrics",
            exporter.port,
            exporter.port,
            "tcp",
            "metrics_sources",
            (exporter.process,),
            "set metrics to False",
        )
        for exporter in EXPORTERS
        if metrics
    )
    return (
        Port("Apache", 80, 80, "tcp", "anywhere", ("apache2",)),
        *tls_ports,
        *active_ports,
        Port("MariaDB", 3306, 3306, "tcp", "database_sources", ("mariadbd", "systemd")),
        Port("Galera's state transfer", 4444, 4444, "tcp", "nodes", ("socat", "rsync")),
        Port("Galera", 4567, 4567, "tcp", "nodes", ("mariadbd",)),
        Port("Galera's multicast, where somebody turns it on", 4567, 4567, "udp", "nodes"),
        Port("Galera's incremental transfer", 4568, 4568, "tcp", "nodes", ("mariadbd",)),
        Port("Corosync", corosync_port, corosync_port, "udp", "nodes", ("corosync",), "set corosync_port"),
        Port(
            "the health page", health_port, health_port, "tcp", "nobody", ("apache2",), "set health_port to a free one"
        ),
        Port("glusterd", 24007, 24007, "tcp", "nodes", ("glusterd",)),
        # At each start, a brick picks another free port up to max-port in glusterd.vol (glusterfs 10 and 11:
        # pmap_port_alloc).
        Port("Gluster's bricks", 49152, 60999, "tcp", "nodes"),
        *exporters,
    )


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
            f"{text!r} is none of the kind 'tcp 9100', 'udp 60000-61000 from 10.0.0.0/8', 'vrrp from 10.0.0.0/24' "
            f"(also {', '.join(sorted(set(PORTLESS_PROTOCOLS) - {'vrrp'}))})"
        )
    protocol, first, last, source = port_match.groups()
    port_range = int(first), int(last or first)
    if not 0 < port_range[0] <= port_range[1] <= _MAX_PORT:
        raise ValueError(f"{text!r}: ports go from 1 to {_MAX_PORT}, the lower one first")
    return AllowRule(protocol, *port_range, _normalize_network(source))


def _normalize_network(source: str | None) -> str | None:
    return str(ip_network(source, strict=False)) if source else None
