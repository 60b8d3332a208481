"""Turn the measured paths into problems, for the deploy, the status and the alerts."""

from collections.abc import Iterator, Mapping

from webha_node.failover.eviction import read_evicted_node
from webha_node.monitor.state import Problem, create_problem
from webha_node.network.paths import SLOW_MILLISECONDS, PathReport, measure_paths

CODES = ("path-blocked", "path-mtu", "path-slow")


def find_problems(name: str, nodes: Mapping[str, str], render_port: int) -> Iterator[Problem]:
    """Yield the problems of this node's paths. The caller must leave out those about a node that is down."""
    skipped = (name, read_evicted_node().name)
    peers = {peer: address for peer, address in nodes.items() if peer not in skipped}
    for peer, report in measure_paths(peers, render_port).items():
        yield from describe_path(name, peer, report)


def describe_path(source: str, target: str, report: PathReport) -> Iterator[Problem]:
    """Yield a path's problems. In each text, the repair follows the last colon."""
    pair = " and ".join(sorted((source, target)))
    if report.blocked_ports:
        yield describe_blocked_ports(source, target, f"TCP {', '.join(report.blocked_ports)}")
    if size := report.carried_bytes:
        text = (
            f"packets over {size} bytes are lost between {pair}, whose MTU is {report.mtu}: "
            f"set the MTU of the nodes' network interfaces to {size} (docs/network.md)"
        )
        yield create_problem("path-mtu", text, "ip link", target)
    if (report.milliseconds or 0) > SLOW_MILLISECONDS and source < target:
        text = (
            f"a round trip between {pair} takes {report.milliseconds:.0f} ms, which delays every write: "
            "keep the nodes within 10 ms of each other (docs/network.md)"
        )
        yield create_problem("path-slow", text, f"ping -c 5 {target}", target)


def describe_blocked_ports(source: str, target: str, ports: str) -> Problem:
    text = (
        f"{source} cannot connect to {target} at {ports}: "
        "allow all traffic between the nodes in ufw, firewalld or the provider's firewall (docs/network.md)"
    )
    return create_problem("path-blocked", text, "nft list ruleset", target)
