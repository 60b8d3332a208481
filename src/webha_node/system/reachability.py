"""Network reachability checks between nodes, independent of what the cluster daemons report."""

import socket
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor

GLUSTERD_PORT = 24007  # A refused connection also proves that the node is reachable.


def probe_tcp_port(address: str, port: int, seconds: float) -> bool | None:
    """Return True if the port accepts a connection, False if it refuses, None if there is no answer."""
    try:
        socket.create_connection((address, port), timeout=seconds).close()
    except ConnectionRefusedError:
        return False
    except OSError:
        return None
    return True


def is_reachable(address: str) -> bool:
    """Return True if the host at ``address`` accepts or refuses a connection to glusterd's port."""
    # The timeout is long enough for the kernel to retry once: one lost packet is not a broken link.
    return probe_tcp_port(address, GLUSTERD_PORT, 1.3) is not None


def find_unreachable_nodes(nodes: Mapping[str, str]) -> list[str]:
    """Return the names of the nodes that this node cannot reach; ``nodes`` maps names to addresses."""
    with ThreadPoolExecutor(len(nodes)) as pool:
        return [
            name for name, reachable in zip(nodes, pool.map(is_reachable, nodes.values()), strict=True) if not reachable
        ]
