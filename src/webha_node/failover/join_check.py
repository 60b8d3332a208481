"""Check, before Corosync starts, that this node would not disturb a majority that it can only partly reach.

It is installed together with fencing. If the link between two nodes is broken, the fenced one would come back, displace
the other, and get that one fenced in turn. A dead node also cannot be reached, but then this node is needed for the
majority. The reachable nodes' glusterd knows the difference.
"""

import socket
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from webha_node.system.commands import capture_stdout
from webha_node.system.reachability import find_unreachable_nodes
from webha_node.values import Members as Values

EXIT_TRY_AGAIN = 75  # sysexits.h: EX_TEMPFAIL. Any other exit status lets Corosync start.
RETRY_SECONDS = 10.0
# Now and then, the gluster command fails or hangs on a remote TLS connection. The check repeats for as long as the link
# is broken, and one missing answer would let Corosync start.
QUERY_ATTEMPTS = 5


def _resolve_address(hostname: str) -> str | None:
    """Return the address of ``hostname``, or None if it has none."""
    try:
        return socket.gethostbyname(hostname)
    except OSError:
        return None


def _list_connected_peers(address: str) -> list[str]:
    """Return the host names to which the glusterd at ``address`` is connected, or none if it does not answer."""
    for _ in range(QUERY_ATTEMPTS):
        if pool := capture_stdout("gluster", "--mode=script", f"--remote-host={address}", "pool", "list"):
            return [row[1] for row in map(str.split, pool.splitlines()) if row[2:] == ["Connected"]]
    return []


def find_broken_links(values: Values) -> list[str]:
    """Return the nodes that this node cannot reach, although another node is connected to them."""
    unreachable = set(find_unreachable_nodes(values.nodes))
    witnesses = values.nodes.keys() - unreachable - {values.name} if unreachable else set()
    with ThreadPoolExecutor(len(values.nodes)) as executor:
        answers = executor.map(_list_connected_peers, (values.nodes[witness] for witness in witnesses))
        connected = {peer for peers in answers for peer in peers}
    # Gluster lists the node that created the pool by the reverse lookup of its address, usually its full name.
    connected_addresses = set(map(_resolve_address, connected))
    return sorted(name for name in unreachable if values.nodes[name] in connected_addresses)


def main(values: Values) -> None:
    if names := find_broken_links(values):
        print(f"Corosync waits: this node cannot reach {', '.join(names)}, but another node can", flush=True)
        time.sleep(RETRY_SECONDS)
        sys.exit(EXIT_TRY_AGAIN)
