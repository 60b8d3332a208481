"""Judge the paths that the nodes have measured."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from webha_node.monitor.path_problems import describe_blocked_ports, describe_path
from webha_node.monitor.state import Problem
from webha_node.network.paths import PathReport


def find_path_problems(reports: Mapping[tuple[str, str], PathReport], corosync_port: int) -> Iterator[Problem]:
    """Yield the problems in the reports, which cover both directions of each path."""
    for (source, target), report in reports.items():
        way_back = reports[target, source]
        # TCP uses the smaller of two nodes' MTUs. A bare machine has no open port that would announce its own.
        is_expected = 0 < way_back.mtu <= (report.carried_bytes or 0)
        yield from describe_path(source, target, replace(report, carried_bytes=None) if is_expected else report)
        if not way_back.is_udp_received:
            yield describe_blocked_ports(source, target, f"UDP {corosync_port}")
