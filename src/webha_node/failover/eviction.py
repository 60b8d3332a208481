"""The packet filter with which the healthy nodes shut out a faulty one, and the files that tell others about it.

To Corosync, Galera and Gluster, the evicted node is then cut off, which they all handle. Nothing needs to run on that
node. Neither the filter nor the files survive a reboot.
"""

import json
import time
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path
from typing import NamedTuple

from webha_node.failover.eviction_rules import FAULTS, Eviction
from webha_node.failover.reaper import build_disconnect_command
from webha_node.system import files
from webha_node.system.commands import run
from webha_node.system.hints import TaskHint
from webha_node.system.reachability import GUARD_PORT
from webha_node.values import select_valid_values

DECISION_PATH = Path("/run/webha/eviction.json")
# Each of these holds a FaultyNode. The second is about one that is still in the cluster, and is rewritten often.
MARKER_PATH, SUSPECT_PATH = Path("/run/webha/evicted"), Path("/run/webha/slow-node")
SHUT_OUT_PATH = Path("/run/webha/shut-out")  # on the evicted node, while the others have a majority without it
MAX_SUSPECT_AGE_MINUTES, MAX_SHUT_OUT_AGE_SECONDS = 1, 15.0
READ_MARKER_COMMAND = f"[ ! -e {MARKER_PATH} ] || cat {MARKER_PATH}"
READ_SUSPECT_COMMAND = f"find {SUSPECT_PATH} -mmin -{MAX_SUSPECT_AGE_MINUTES} -exec cat {{}} + 2>/dev/null || :"
NFT_TABLE = "webha_evicted"
_DELETE_TABLE = f"add table ip {NFT_TABLE}; delete table ip {NFT_TABLE}"
# Outgoing packets are rejected, so that no program waits for a connection.
_NFT_RULES = """
table ip {table} {{
    chain input {{ type filter hook input priority -20; ip saddr {address} jump reports; ip saddr {address} drop; }}
    chain output {{ type filter hook output priority -20; ip daddr {address} jump reports; ip daddr {address} reject; }}
    chain reports {{ tcp dport {port} accept; tcp sport {port} accept; }}
}}
"""


class FaultyNode(NamedTuple):
    """A node that is evicted, or that holds the others up. In a file, each field is a line."""

    name: str = ""
    fault: str = ""  # its description; empty after the administrator's eviction
    obstacle: str = ""  # why it is not evicted

    def write(self, path: Path) -> None:
        files.write_atomically(path, "\n".join(self).rstrip() + "\n")


def parse_faulty_node(text: str) -> FaultyNode:
    return FaultyNode(*text.splitlines()[: len(FaultyNode._fields)])


def read_evicted_node() -> FaultyNode:
    """Return the node that this one shuts out. Its name is empty if there is none."""
    with suppress(OSError):
        return parse_faulty_node(MARKER_PATH.read_text(encoding="utf-8"))
    return FaultyNode()


def read_suspect() -> FaultyNode:
    """Return the faulty node that is still in the cluster. Its name is empty if there is none."""
    with suppress(OSError):
        if time.time() - SUSPECT_PATH.stat().st_mtime < 60 * MAX_SUSPECT_AGE_MINUTES:
            return parse_faulty_node(SUSPECT_PATH.read_text(encoding="utf-8"))
    return FaultyNode()


def is_shut_out() -> bool:
    """Return True if the other nodes have evicted this one, and go on without it."""
    with suppress(OSError):
        return time.time() - SHUT_OUT_PATH.stat().st_mtime < MAX_SHUT_OUT_AGE_SECONDS
    return False


def read_decision() -> Eviction:
    """Return the decision that is in force on this node."""
    with suppress(OSError, ValueError):
        return Eviction(**select_valid_values(Eviction, json.loads(DECISION_PATH.read_text(encoding="utf-8"))))
    return Eviction(node=read_evicted_node().name or None)  # 0.7.0 has only the marker


def apply_decision(decision: Eviction, nodes: dict[str, str]) -> None:
    """Load or remove the filter, and record that. ``nodes`` has each node's address. Raises OSError."""
    address = nodes.get(decision.node or "")
    rules = _NFT_RULES.format(table=NFT_TABLE, address=address, port=GUARD_PORT) if address else ""
    if rules or MARKER_PATH.exists():
        result = run("nft", "-f", "-", stdin_text=f"{_DELETE_TABLE}\n{rules}", seconds=30)
        if result.returncode != 0:
            raise OSError(f"nft cannot change the table {NFT_TABLE}: {' '.join(result.stderr.split())}")
    if decision.node and address:
        run(*build_disconnect_command(address))
        fault = FAULTS.get(decision.fault or "")
        FaultyNode(decision.node, fault.description if fault else "").write(MARKER_PATH)
    else:
        MARKER_PATH.unlink(missing_ok=True)
    files.write_atomically(DECISION_PATH, json.dumps(asdict(decision)))


def is_filter_missing() -> bool:
    return run("nft", "list", "table", "ip", NFT_TABLE).returncode == 1


def describe_evicted_node(node: FaultyNode) -> tuple[str, str, str]:
    """Return the problem, the next step, and the command that helps."""
    if not node.fault:
        back = TaskHint("back", node=node.name)
        return f"{node.name} is evicted, and its copies fall behind", f"when it works again, run {back}", back.line
    step = f"check the machine of {node.name}; it returns by itself once it has been healthy for a while"
    return f"{node.name} is evicted, because {node.fault}", step, TaskHint("status").line


def describe_suspect(node: FaultyNode) -> tuple[str, str, str]:
    """Return the problem, the next step, and the command that helps."""
    cause = f"all writes wait for {node.name}, because {node.fault or 'it is very slow'}"
    if node.obstacle:
        return (
            cause,
            f"check the machine of {node.name}; it must stay, because {node.obstacle}",
            TaskHint("status").line,
        )
    evict = TaskHint("evict", node=node.name)
    return cause, f"check the machine of {node.name}, or shut it out: {evict}", evict.line
