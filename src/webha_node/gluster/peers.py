"""Queries to another node's glusterd, which work while this node's own is not running."""

import re
import socket
from typing import NamedTuple

from webha_node.system.commands import capture_stdout
from webha_node.system.reachability import GLUSTERD_PORT, probe_tcp_port

QUERY_ATTEMPTS = 5  # now and then, the gluster command fails or hangs on a remote TLS connection


class Peer(NamedTuple):
    """A member of the pool."""

    uuid: str
    host: str  # Gluster lists the node that created the pool by the reverse lookup of its address
    is_connected: bool


def query_glusterd(host: str, *arguments: str) -> str:
    """Return the output of a gluster command on ``host``, or an empty string if its glusterd does not answer."""
    for _ in range(QUERY_ATTEMPTS if probe_tcp_port(host, GLUSTERD_PORT, 1.3) else 0):
        if text := capture_stdout("gluster", "--mode=script", f"--remote-host={host}", *arguments):
            return text
    return ""


def fetch_pool(host: str) -> list[Peer]:
    """Return the members of the pool as ``host`` knows them, itself included."""
    rows = re.findall(r"(?m)^([0-9a-f-]{36})\s+(\S+)\s+(\S+)", query_glusterd(host, "pool", "list"))
    return [Peer(uuid, host if name == "localhost" else name, state == "Connected") for uuid, name, state in rows]


def resolve_address(host: str) -> str:
    """Return the host's address, or its name if it has none."""
    try:
        return socket.gethostbyname(host)
    except OSError:
        return host
