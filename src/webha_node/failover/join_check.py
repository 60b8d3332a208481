"""Check, before Corosync starts, that this node would not disturb a majority that it can only partly reach.

It is installed together with fencing. If the link between two nodes is broken, the fenced one would come back, displace
the other, and get that one fenced in turn. A dead node also cannot be reached, but then this node is needed for the
majority. The reachable nodes' glusterd knows the difference.
"""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

from webha_node.gluster.peers import fetch_pool, resolve_address
from webha_node.system.reachability import find_unreachable_nodes
from webha_node.values import Members as Values

EXIT_TRY_AGAIN = 75  # sysexits.h: EX_TEMPFAIL. Any other exit status lets Corosync start.
RETRY_SECONDS = 10.0


def find_broken_links(values: Values) -> list[str]:
    """Return the nodes that this node cannot reach, although another node is connected to them."""
    unreachable = set(find_unreachable_nodes(values.nodes))
    witnesses = values.nodes.keys() - unreachable - {values.name} if unreachable else set()
    with ThreadPoolExecutor(len(values.nodes)) as executor:
        answers = executor.map(fetch_pool, (values.nodes[witness] for witness in witnesses))
        connected_addresses = {resolve_address(peer.host) for peers in answers for peer in peers if peer.is_connected}
    return sorted(name for name in unreachable if values.nodes[name] in connected_addresses)


def main(values: Values) -> None:
    if names := find_broken_links(values):
        print(f"Corosync waits: this node cannot reach {', '.join(names)}, but another node can", flush=True)
        time.sleep(RETRY_SECONDS)
        sys.exit(EXIT_TRY_AGAIN)
