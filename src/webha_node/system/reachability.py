"""Network reachability checks between nodes, independent of what the cluster daemons report."""

import http.client
import socket
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

GLUSTERD_PORT = 24007  # A refused connection also proves that the node is reachable.
GUARD_PORT = 694  # ha-cluster in IANA's list; see webha_node.failover.peer_reports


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


def fetch_http(address: str, port: int, path: str, seconds: float, max_bytes: int | None = None) -> tuple[int, bytes]:
    """Return the status and the body of the response to a GET request. Raises OSError or HTTPException."""
    with closing(http.client.HTTPConnection(address, port, timeout=seconds)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read(max_bytes)


def _is_active(address: str, port: int) -> bool:
    try:
        status, _ = fetch_http(address, port, "/", seconds=2, max_bytes=0)
    except (OSError, http.client.HTTPException):
        return False
    return status == http.client.OK


def find_active_peer(name: str, nodes: Mapping[str, str], active_port: int) -> str | None:
    """Return the address of a node other than ``name`` whose health URL says that it is active, or None."""
    peers = [address for node, address in nodes.items() if node != name]
    with ThreadPoolExecutor(len(peers)) as pool:
        answers = pool.map(lambda address: _is_active(address, active_port), peers)
        return next((address for address, is_active in zip(peers, answers, strict=True) if is_active), None)
