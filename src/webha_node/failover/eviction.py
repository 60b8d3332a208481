"""The packet filter with which the healthy nodes shut out a slow one (tasks/evict.py).

To Corosync, Galera and Gluster, the evicted node is then cut off, which they all handle. Nothing runs on that node. The
filter does not survive a reboot. The guard removes it if the remaining nodes lose their majority or one of them lacks
the filter, because a node that reaches only some members disturbs them all.
"""

import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from webha_node.system import attributes, files
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint

MARKER_PATH = Path("/run/webha/evicted")  # holds the evicted node's name
READ_MARKER_COMMAND = f"[ ! -e {MARKER_PATH} ] || cat {MARKER_PATH}"
NFT_TABLE = "webha_evicted"
ATTRIBUTE = "webha-evicted"  # private; the node that a member shuts out
ROUND_SECONDS, CONFIRMATION_ROUNDS = 5.0, 3
# Outgoing packets are rejected, so that no program waits for a connection.
_NFT_RULES = """
table ip {table} {{
    chain input {{ type filter hook input priority -20; ip saddr {address} drop; }}
    chain output {{ type filter hook output priority -20; ip daddr {address} reject; }}
}}
"""


def block_node(name: str, address: str) -> None:
    """Drop all traffic to and from a node. Raises OSError."""
    result = run("nft", "-f", "-", stdin_text=_NFT_RULES.format(table=NFT_TABLE, address=address), seconds=30)
    if result.returncode != 0:
        raise OSError(f"nft cannot block {address}: {' '.join(result.stderr.split())}")
    files.write_atomically(MARKER_PATH, f"{name}\n")


def unblock_node() -> None:
    """Remove the filter, if there is one. Raises OSError."""
    result = run("nft", f"add table ip {NFT_TABLE}; delete table ip {NFT_TABLE}", seconds=30)
    if result.returncode != 0:
        raise OSError(f"nft cannot delete the table {NFT_TABLE}: {' '.join(result.stderr.split())}")
    MARKER_PATH.unlink(missing_ok=True)
    attributes.set_private_attribute(ATTRIBUTE, "none")


def find_reason_to_readmit(evicted: str, members: set[str] | None) -> str:
    """Return why the eviction cannot go on, or an empty string. ``members`` is None without a majority."""
    if members is None:
        return "the other nodes have lost their majority"
    if run("nft", "list", "table", "ip", NFT_TABLE).returncode == 1:
        return "the packet filter was removed"
    attributes.set_private_attribute(ATTRIBUTE, evicted)
    values = attributes.query_all_nodes(ATTRIBUTE)
    lacking = sorted(name for name in members - {evicted} if values and values.get(name) != evicted)
    return f"{', '.join(lacking)} does not shut it out" if lacking else ""


def supervise_forever(get_members: Callable[[], set[str] | None]) -> None:
    """End an eviction that has had a reason to end for several rounds."""
    rounds = 0
    while True:
        time.sleep(ROUND_SECONDS)
        evicted = read_evicted_node()
        reason = evicted and find_reason_to_readmit(evicted, get_members())
        rounds = rounds + 1 if reason else 0
        if rounds >= CONFIRMATION_ROUNDS:
            print(f"{evicted} is let in again, because {reason}", flush=True)
            with suppress(OSError):  # retried in the next round
                unblock_node()


def read_evicted_node() -> str:
    """Return the name of the node that this one shuts out, or an empty string."""
    with suppress(OSError):
        return MARKER_PATH.read_text(encoding="utf-8").strip()
    return ""


def describe_evicted_node(name: str) -> tuple[str, str]:
    """Return the problem and the command that helps."""
    return f"{name} is evicted, and its copies fall behind", TaskHint("back", node=name).line
