"""The program that measures a node's paths before a node joins."""

import json
import sys
from dataclasses import asdict, replace

from webha_node import protocol
from webha_node.network import packets
from webha_node.network.paths import measure_paths
from webha_node.values import Members

Values = Members
_MEETING_SECONDS = 30  # for the slowest node to start this program


def main(values: Values) -> None:
    """Print the reports for a ``MeasurePaths`` request, which all nodes get at the same time."""
    request = protocol.decode_request(sys.stdin.read(), [protocol.MeasurePaths])
    addresses = {name: values.nodes[name] for name in request.peers}
    heard = packets.exchange_datagrams(
        values.nodes[values.name], addresses.values(), request.corosync_port, _MEETING_SECONDS
    )
    reports = measure_paths(addresses, request.render_port)
    print(
        json.dumps({name: asdict(replace(reports[name], is_udp_received=addresses[name] in heard)) for name in reports})
    )
