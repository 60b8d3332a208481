"""Data types and a parser for an OpenStack project's networks, ports, floating IPs and groups."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from typing import Any

from webha.ground.conversions import JsonSerializable
from webha.ground.probe import ProbeError


@dataclass(frozen=True)
class Port:
    """A Neutron port.

    ``pairs`` are its allowed address pairs, ``groups`` the IDs of its security groups, and ``secured`` is Neutron's
    port_security_enabled.
    """

    id: str
    name: str
    network: str
    addresses: tuple[tuple[str, str], ...]  # subnet ID and address of each fixed IP
    owner: str = ""  # Neutron's device_owner; empty if the port is unused
    device: str = ""  # Neutron's device_id; empty if the port is unused
    description: str = ""
    tags: frozenset[str] = frozenset()
    pairs: tuple[Mapping[str, str], ...] = ()
    groups: tuple[str, ...] = ()
    secured: bool = True
    revision: int | None = 0
    mac: str = ""

    def has_address(self, address: str) -> bool:
        return any(fixed_address == address for _, fixed_address in self.addresses)

    @property
    def label(self) -> str:
        """The port's name for use in messages, or its ID if it has no name."""
        return self.name or self.id

    @property
    def is_bound(self) -> bool:
        """True if an instance, a router or another device uses the port."""
        return bool(self.owner or self.device)


@dataclass(frozen=True)
class FloatingIp:
    """A floating IP of the project.

    ``port`` and ``fixed`` are the port ID and fixed IP address it is associated with, and are empty if there is no
    association.
    """

    id: str
    address: str
    port: str = ""
    fixed: str = ""
    tags: frozenset[str] = frozenset()
    description: str = ""


@dataclass(frozen=True)
class Subnet:
    """A subnet that is visible to the project."""

    id: str
    network: str
    cidr: str

    def __contains__(self, address: str) -> bool:
        return ip_address(address) in ip_network(self.cidr)


@dataclass(frozen=True)
class Network:
    """A network that is visible to the project."""

    id: str
    name: str
    external: bool


@dataclass(frozen=True)
class Rule:
    """An IPv4 ingress rule of a security group, for the ports ``first`` to ``last``.

    ``group`` is the ID of the security group whose members are admitted. None admits any source.
    """

    protocol: str
    first: int
    last: int
    group: str | None


@dataclass(frozen=True)
class SecurityGroup:
    """A security group. ``limited_rules`` are those that admit only some addresses."""

    id: str
    name: str
    description: str
    tags: frozenset[str]
    rules: frozenset[Rule]
    limited_rules: frozenset[Rule] = frozenset()


@dataclass(frozen=True)
class Cloud(JsonSerializable):
    """The state of the OpenStack project, as Neutron reports it."""

    problem: str = ""  # error message if the query failed; all other fields are then empty
    networks: tuple[Network, ...] = ()
    subnets: tuple[Subnet, ...] = ()
    ports: tuple[Port, ...] = ()  # ports that have one of the queried addresses or the cluster's tag
    floating: tuple[FloatingIp, ...] = ()
    groups: tuple[SecurityGroup, ...] = ()


def parse_project(text: str) -> Cloud:
    """Parse the output of ``python -m webha.cloud.neutron observe``.

    Raise ProbeError if the output is malformed.
    """
    try:
        listing = json.loads(text)
        if "problem" in listing:
            return Cloud(problem=listing["problem"])
        return Cloud(
            networks=tuple(
                Network(network["id"], network["name"], bool(network.get("router:external")))
                for network in listing["networks"]
            ),
            subnets=tuple(Subnet(subnet["id"], subnet["network_id"], subnet["cidr"]) for subnet in listing["subnets"]),
            ports=tuple(map(_parse_port, listing["ports"])),
            floating=tuple(map(_parse_floating_ip, listing["floatingips"])),
            groups=tuple(map(_parse_security_group, listing["security_groups"])),
        )
    except (TypeError, AttributeError, KeyError, ValueError) as error:
        raise ProbeError(f"OpenStack's response is not in the expected form ({error}): {text[:200]}") from error


def _parse_port(entry: Mapping[str, Any]) -> Port:
    return Port(
        id=entry["id"],
        name=entry["name"],
        network=entry["network_id"],
        addresses=tuple((fixed["subnet_id"], fixed["ip_address"]) for fixed in entry["fixed_ips"]),
        owner=entry["device_owner"],
        device=entry["device_id"],
        description=entry.get("description") or "",
        tags=frozenset(entry.get("tags", ())),
        pairs=tuple(entry.get("allowed_address_pairs") or ()),
        groups=tuple(entry.get("security_groups", ())),
        secured=entry.get("port_security_enabled", True),
        revision=entry.get("revision_number"),
        mac=entry.get("mac_address") or "",
    )


def _parse_floating_ip(entry: Mapping[str, Any]) -> FloatingIp:
    return FloatingIp(
        id=entry["id"],
        address=entry["floating_ip_address"],
        port=entry["port_id"] or "",
        fixed=entry["fixed_ip_address"] or "",
        tags=frozenset(entry.get("tags", ())),
        description=entry.get("description") or "",
    )


def _parse_security_group(entry: Mapping[str, Any]) -> SecurityGroup:
    """Parse a security group, keeping only its IPv4 ingress rules."""
    rules: set[Rule] = set()
    limited_rules: set[Rule] = set()
    for rule in entry["security_group_rules"]:
        if rule["direction"] == "ingress" and rule["ethertype"] == "IPv4":
            is_limited = rule["remote_ip_prefix"] not in (None, "", "0.0.0.0/0") or rule.get("remote_address_group_id")
            parsed = Rule(rule["protocol"], rule["port_range_min"], rule["port_range_max"], rule["remote_group_id"])
            (limited_rules if is_limited else rules).add(parsed)
    description, tags = entry.get("description") or "", frozenset(entry.get("tags", ()))
    return SecurityGroup(entry["id"], entry["name"], description, tags, frozenset(rules), frozenset(limited_rules))
