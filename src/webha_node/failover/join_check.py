"""Check, before Corosync starts, that this node would not disturb a majority that it can only partly reach.

It is installed together with fencing. If the link between two nodes is broken, the fenced one would come back, displace
the other, and get that one fenced in turn. A dead node also cannot be reached, but then this node is needed for the
majority. The reachable nodes' glusterd knows the difference.
"""

import socket
import sys
import time
from dataclasses import dataclass

from webha_node.system.commands import capture_stdout
from webha_node.system.reachability import find_unreachable_nodes

EXIT_TRY_AGAIN = 75  # sysexits.h: EX_TEMPFAIL. Any other exit status lets Corosync start.
RETRY_SECONDS = 10.0


@dataclass(frozen=True)
class Values:
    """This node's name, and the addresses of all nodes by name."""

    name: str
    nodes: dict[str, str]


def _resolve_address(hostname: str) -> str | None:
    """Return the address of ``hostname``, or None if it has none."""
    try:
        return socket.gethostbyname(hostname)
    except OSError:
        return None


def find_broken_links(values: Values) -> list[str]:
    """Return the nodes that this node cannot reach, although another node is connected to them."""
    unreachable = set(find_unreachable_nodes(values.nodes))
    witnesses = values.nodes.keys() - unreachable - {values.name} if unreachable else set()
    connected = set()
    for witness in witnesses:
        pool = capture_stdout("gluster", "--mode=script", f"--remote-host={values.nodes[witness]}", "pool", "list")
        connected |= {row[1] for row in map(str.split, (pool or "").splitlines()) if row[2:] == ["Connected"]}
    # Gluster lists the node that created the pool by the reverse lookup of its address, usually its full name.
    connected_addresses = set(map(_resolve_address, connected))
    return sorted(name for name in unreachable if values.nodes[name] in connected_addresses)


def main(values: Values) -> None:
    if names := find_broken_links(values):
        print(f"Corosync waits: this node cannot reach {', '.join(names)}, but another node can", flush=True)
        time.sleep(RETRY_SECONDS)
        sys.exit(EXIT_TRY_AGAIN)
