"""Construction of a node's firewall allow rules, and checks of its firewall state."""

from collections.abc import Iterable, Sequence

from webha.firewall.state import RULES_FILE, SSH_UNIT, UNIT, AllowRule, Connection, Firewall, parse_networks
from webha.ground.inventory import Node
from webha.ground.ports import PORTLESS_PROTOCOLS, Port, parse_allow_rule
from webha.ground.problem import Problem, build_problem, build_unknown
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint
from webha_node.system.ssh_ports import SSH_SERVER_NAMES

DEFAULT_SSH_PORT, SSH_RULE_LABEL = 22, "ssh"
DOCKER_PROXY_PROCESS = "docker-proxy"  # its traffic is forwarded to a container and never reaches the node itself
MULTICAST_PROTOCOLS = frozenset({"vrrp", "ospf", "pim"})  # these need IGMP, to answer a switch's membership queries
DHCP_RULES = (AllowRule("DHCP", "udp", 68, 68), AllowRule("DHCP", "udp", 546, 546))  # always allowed by the template


def build_allow_rules(
    data: Settings, nodes: Sequence[Node], ports: Iterable[Port], former_vip: str | None = None
) -> tuple[AllowRule, ...]:
    """Return the allow rules for everything except SSH.

    They cover the stack's ``ports`` and the ``firewall_open`` entries (see
    :func:`webha.ground.ports.parse_allow_rule`).
    """
    node_addresses = [node.address for node in nodes]
    # A node may use a virtual IP in the nodes' subnet as its source address if its route is more specific.
    if data.active_interface is None:
        node_addresses += filter(None, (data.active_address, former_vip))
    node_networks = parse_networks(node_addresses)
    virtual_ips = [address for address in (data.active_address, data.vip6, former_vip) if address]
    networks_by_setting = {
        "web_sources": parse_networks([*map(str, node_networks), *data.web_sources]),
        "database_sources": parse_networks(data.database_sources),
        "metrics_sources": parse_networks(data.metrics_sources),
    }
    rules = []
    for port in ports:
        port_range = port.protocol, port.first, port.last
        if port.source == "anywhere":
            label = f"{port.service}, at the virtual IP"
            rules += [AllowRule(label, *port_range, at=address) for address in virtual_ips]
            rules.append(
                AllowRule(f"{port.service}, at a node's own address", *port_range, networks_by_setting["web_sources"])
            )
        elif port.source == "nodes":
            rules.append(AllowRule(port.service, *port_range, node_networks))
        elif port.source in networks_by_setting:
            rules.append(AllowRule(port.service, *port_range, networks_by_setting[port.source]))
    extra_entries = list(map(parse_allow_rule, data.firewall_open))
    for entry in extra_entries:
        source = None if entry.source is None else parse_networks((entry.source,))
        rules.append(AllowRule("firewall_open", entry.protocol, entry.first, entry.last, source))
    if any(entry.protocol in MULTICAST_PROTOCOLS for entry in extra_entries):
        rules.append(AllowRule("by which a switch knows who wants what is sent to a group", "igmp", 0, 0))
    return tuple(rules)


def build_ssh_rules(ports: Iterable[int], sources: Iterable[str]) -> tuple[AllowRule, ...]:
    """Return the allow rules for sshd's ``ports``, or for port 22 if no port is known."""
    allowed = parse_networks(sources)
    allows_any_source = {"0.0.0.0/0", "::/0"} <= {str(network) for network in allowed}
    source = None if allows_any_source else allowed
    ssh_ports = sorted(set(ports)) or [DEFAULT_SSH_PORT]
    return tuple(AllowRule(SSH_RULE_LABEL, "tcp", port, port, source) for port in ssh_ports)


def find_forbidden_connections(
    connections: Iterable[Connection], firewall: Firewall, allow_rules: Iterable[AllowRule]
) -> list[Connection]:
    """Return the established connections that the new allow rules would no longer accept.

    SSH connections are exempt, so that logged-in users and the run itself stay connected.
    """
    rules = [rule for rule in allow_rules if rule.why != SSH_RULE_LABEL]
    listening_ports = {listener.port for listener in firewall.listeners if listener.protocol == "tcp"}
    forbidden = []
    for connection in connections:
        if connection.port not in listening_ports:
            continue
        port_rules = [rule for rule in rules if rule.is_for_port("tcp", connection.port)]
        is_allowed = any(rule.is_source_allowed(connection.peer) for rule in port_rules)
        if port_rules and not is_allowed:
            forbidden.append(connection)
    return forbidden


def describe_blocked_web_ports(firewall: Firewall, vip: str, ports: Iterable[Port]) -> str:
    """Return a message naming the public ports that the rules on disk block at the virtual IP.

    The result is empty if no such port is blocked or there is no rules file.
    """
    if firewall.rules is None:
        return ""
    public_ports = [port.first for port in ports if port.source == "anywhere"]
    blocked = [str(port) for port in public_ports if f"ip daddr {vip} tcp dport {port} accept" not in firewall.rules]
    return f"the firewall blocks visitors at {vip}, port {' and '.join(blocked)}" if blocked else ""


def describe_blocked_listeners(firewall: Firewall, allow_rules: Iterable[AllowRule]) -> list[str]:
    """Return a label for each listening service whose port no allow rule mentions.

    Once the rules are active, such a service can be reached only from the node itself.
    """
    rules = [*allow_rules, *DHCP_RULES]
    labels = []
    for listener in firewall.listeners:
        if listener.process == DOCKER_PROXY_PROCESS:
            continue
        if any(rule.is_for_port(listener.protocol, listener.port) for rule in rules):
            continue
        program = listener.process or "something"
        if listener.port:
            labels.append(f"{program} ({listener.protocol} {listener.port})")
        else:
            labels.append(f"{program} ({listener.protocol})")
    return labels


def find_firewall_problems(firewall: Firewall | None, *, enabled: bool) -> list[Problem]:
    """Return each problem with a node's firewall.

    If the firewall is disabled in the settings, the only check is that its table is no longer loaded.
    """
    step = TaskHint("firewall")
    if firewall is None:
        return [build_unknown("cannot read its firewall rules", "nft list ruleset")]
    if not enabled:
        if not firewall.loaded:
            return []
        return [build_problem("settings-differ", "the firewall is on, but the setting firewall is False", step)]
    if firewall.rules is None or not firewall.loaded:
        cause = "" if firewall.rules is None else ", since its rules were flushed from the kernel (nft flush ruleset?)"
        return [
            build_problem(
                "firewall-open", f"its database, volume and cluster are open to the whole network{cause}", step
            )
        ]
    problems = []
    if firewall.in_force is None:
        problems.append(build_unknown(f"whether the kernel has the firewall rules of {RULES_FILE}", step))
    elif not firewall.in_force:
        text = "somebody changed the firewall's rules"
        problems.append(build_problem("firewall-rules", text, step, f"run {step} to restore them"))
    if firewall.unit != "enabled":
        text = "the firewall will not start at the next boot"
        problems.append(build_problem("unit-disabled", text, f"systemctl enable {UNIT}"))
    return problems + _find_blocked_service_problems(firewall)


def _find_blocked_service_problems(firewall: Firewall) -> list[Problem]:
    """Return a problem for each SSH server or portless protocol listener that the rules block.

    Portless protocols such as VRRP matter because two routers that cannot hear each other both take the address.
    """
    rules, step, problems = firewall.rules or "", TaskHint("firewall"), []
    for listener in firewall.listeners:
        is_ssh = listener.process in SSH_SERVER_NAMES and listener.protocol == "tcp"
        if is_ssh and f"tcp dport {listener.port} accept" not in rules:
            text = f"the firewall blocks {listener.process} at port {listener.port}"
            problems.append(build_problem("firewall-rules", text, f"systemctl restart {SSH_UNIT}"))
        if listener.port == 0 and f"l4proto {PORTLESS_PROTOCOLS[listener.protocol]} accept" not in rules:
            program = listener.process or "a program"
            text = f"{program} listens for the protocol {listener.protocol}, which the firewall blocks"
            advice = f'put "{listener.protocol} from ADDRESS" into firewall_open and run {step}, or stop it'
            problems.append(build_problem("firewall-rules", text, step, advice))
    return problems
