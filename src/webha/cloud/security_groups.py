"""Planning of the Neutron requests for the cluster's optional security group.

The group admits web traffic from anywhere and cluster traffic between the nodes.
"""

from enum import IntEnum
from shlex import quote
from typing import Any

from webha.cloud.decisions import (
    DesiredCloud,
    NeutronRequest,
    PendingError,
    build_port_update,
    build_tag_request,
    find_cluster_network,
)
from webha.cloud.state import Cloud, Rule, SecurityGroup


def build_group_rules(desired: DesiredCloud, group_id: str) -> frozenset[Rule]:
    """Return the security group's rules: web ports from anywhere, cluster ports from group members."""
    return frozenset(
        Rule(port.protocol, port.first, port.last, None if port.source == "anywhere" else group_id)
        for port in desired.ports
        if port.source in ("anywhere", "nodes")
    )


def is_managed_group(group: SecurityGroup, desired: DesiredCloud) -> bool:
    """Return True if this project created the security group.

    As with a port, the description counts too, because it is set before the tag is added.
    """
    return desired.tag in group.tags or group.description == desired.tag


def find_managed_group(cloud: Cloud, desired: DesiredCloud) -> SecurityGroup | None:
    """Return the managed security group, or None if it does not exist yet.

    Raise ValueError if the group with the configured name is unmanaged, or if several groups have that name.
    """
    matches = [group for group in cloud.groups if group.name == desired.security_group]
    if len(matches) > 1:
        raise ValueError(
            f"{len(matches)} security groups are named {desired.security_group!r}: "
            "choose another openstack_security_group"
        )
    if matches and not is_managed_group(matches[0], desired):
        raise ValueError(
            f"the security group {desired.security_group!r} exists but is not managed here (no tag {desired.tag}): "
            "its rules are not touched. Choose another openstack_security_group"
        )
    return matches[0] if matches else None


def plan_security_group(cloud: Cloud, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that create the security group and add its missing rules.

    The list is empty if ``security_group`` is None.
    """
    find_cluster_network(cloud, desired)
    if desired.security_group is None:
        return []
    group = find_managed_group(cloud, desired)
    if group is None:
        create_request = NeutronRequest(
            f"make security group {desired.security_group}",
            "POST",
            "/security-groups",
            {"security_group": {"name": desired.security_group, "description": desired.tag}},
            then=(build_tag_request("security-groups", "{id}", desired.tag), *_plan_rules(desired, "{id}")),
        )
        return [create_request]
    requests = []
    if desired.tag not in group.tags:
        requests.append(build_tag_request("security-groups", group.id, desired.tag, f"security group {group.name}"))
    return requests + _plan_rules(desired, group.id, group.rules)


def _plan_rules(desired: DesiredCloud, group_id: str, existing: frozenset[Rule] = frozenset()) -> list[NeutronRequest]:
    """Return the requests that add the group's rules, except the ``existing`` ones."""
    missing = sorted(build_group_rules(desired, group_id) - existing, key=lambda rule: (rule.protocol, rule.first))
    return [_build_rule_request(group_id, rule) for rule in missing]


def _build_rule_request(group_id: str, rule: Rule) -> NeutronRequest:
    body: dict[str, Any] = {
        "security_group_id": group_id,
        "direction": "ingress",
        "ethertype": "IPv4",
        "protocol": rule.protocol,
        "port_range_min": rule.first,
        "port_range_max": rule.last,
    }
    if rule.group is not None:
        body["remote_group_id"] = rule.group
    source = "from anywhere" if rule.group is None else "among the nodes"
    port_range = str(rule.first) if rule.first == rule.last else f"{rule.first}-{rule.last}"
    return NeutronRequest(
        f"allow {rule.protocol} {port_range} {source}", "POST", "/security-group-rules", {"security_group_rule": body}
    )


def plan_group_attachments(cloud: Cloud, desired: DesiredCloud) -> list[NeutronRequest]:
    """Return the requests that add the security group to every node's port, keeping other groups."""
    location = find_cluster_network(cloud, desired)
    if desired.security_group is None:
        return []
    group = find_managed_group(cloud, desired)
    if group is None:
        raise PendingError(
            f"the security group {desired.security_group!r} is not there yet in OpenStack: run this again",
            f"attach {desired.security_group} to the nodes' ports",
        )
    return [
        build_port_update(
            port, f"attach {group.name} to the port of {node}", {"security_groups": [*port.groups, group.id]}
        )
        for node, port in sorted(location.nodes.items())
        if port.secured and group.id not in port.groups
    ]


class Access(IntEnum):
    """Who may connect to a port from outside."""

    NOBODY = 0
    SOME = 1
    EVERYONE = 2


def find_access(cloud: Cloud, desired: DesiredCloud, number: int) -> Access:
    """Return whom the security groups admit to a TCP port, on the node where they admit the fewest."""
    by_group = {group.id: _find_group_access(group, number) for group in cloud.groups}
    ports = [port for port in find_cluster_network(cloud, desired).nodes.values() if port.secured]
    by_port = (
        max((by_group.get(group, Access.NOBODY) for group in port.groups), default=Access.NOBODY) for port in ports
    )
    return min(by_port, default=Access.EVERYONE)


def _find_group_access(group: SecurityGroup, number: int) -> Access:
    def covers(rule: Rule) -> bool:
        return rule.protocol in ("tcp", "6", None) and (rule.first or 0) <= number <= (rule.last or number)

    if any(rule.group is None and covers(rule) for rule in group.rules):
        return Access.EVERYONE
    # A limited rule for all ports is meant for the nodes' own network.
    return Access.SOME if any(rule.first and covers(rule) for rule in group.limited_rules) else Access.NOBODY


def format_rule_command(cloud: Cloud, desired: DesiredCloud, number: int) -> str:
    """Return the command that opens a TCP port in the group that all nodes share."""
    ports = find_cluster_network(cloud, desired).nodes.values()
    shared = [group.name for group in cloud.groups if all(group.id in port.groups for port in ports)]
    name = quote(shared[0]) if len(shared) == 1 else "GROUP"
    return f"openstack security group rule create {name} --protocol tcp --dst-port {number}"
