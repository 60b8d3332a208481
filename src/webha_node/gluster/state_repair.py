"""Restore glusterd's state files from its peers if a power cut has emptied them. This runs before glusterd starts.

glusterd refuses to start with such a file (glusterd_store_retrieve_peers, glusterd_retrieve_uuid).
"""

import re
import shutil
import socket
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from webha_node.system import files
from webha_node.system.commands import capture_stdout
from webha_node.system.reachability import GLUSTERD_PORT, probe_tcp_port

STATE_DIR = Path("/var/lib/glusterd")
_BEFRIENDED = 3  # GD_FRIEND_STATE_BEFRIENDED
_QUERY_ATTEMPTS = 5  # the gluster command sometimes fails on a remote TLS connection


def restore_state_files(name: str, nodes: Iterable[str], volume: str, state_dir: Path = STATE_DIR) -> None:
    """Rewrite the blank files, if another node answers. Raises OSError."""
    identity, volume_dir = state_dir / "glusterd.info", state_dir / "vols" / volume
    candidates = (identity, *state_dir.glob("peers/*"), volume_dir / "info", *volume_dir.glob("bricks/*"))
    damaged = [path for path in candidates if path.exists() and files.is_blank(path.read_text(errors="replace"))]
    pool = next(filter(None, (_fetch_pool(node) for node in nodes if node != name)), {}) if damaged else {}
    for path in damaged:
        own_id = next((uuid for uuid, host in pool.items() if _is_same_host(host, name)), None)
        if path == identity and own_id:  # glusterd takes the operating version from its peers
            files.write_atomically(path, f"UUID={own_id}\noperating-version={_read_version(volume_dir)}\n", 0o600)
        elif path.name in pool:
            files.write_atomically(path, f"uuid={path.name}\nstate={_BEFRIENDED}\nhostname1={pool[path.name]}\n", 0o600)
        elif pool and path.is_relative_to(volume_dir):  # glusterd imports a volume that it lacks from its peers
            shutil.rmtree(volume_dir, ignore_errors=True)
        else:
            continue
        print(f"{path} was empty, and is restored from another node", flush=True)


def _fetch_pool(node: str) -> dict[str, str]:
    """Return the host name of each member by its UUID, as ``node`` knows them."""
    for _ in range(_QUERY_ATTEMPTS if probe_tcp_port(node, GLUSTERD_PORT, 1.3) else 0):
        if text := capture_stdout("gluster", "--mode=script", f"--remote-host={node}", "pool", "list"):
            members = re.findall(r"(?m)^([0-9a-f-]{36})\s+(\S+)", text)
            return {uuid: node if host == "localhost" else host for uuid, host in members}
    return {}


def _is_same_host(host: str, name: str) -> bool:
    """Gluster lists the node that created the pool by the reverse lookup of its address."""
    with suppress(OSError):
        return host == name or socket.gethostbyname(host) == socket.gethostbyname(name)
    return False


def _read_version(volume_dir: Path) -> str:
    with suppress(OSError):
        if match := re.search(r"(?m)^op-version=(\d+)", (volume_dir / "info").read_text(errors="replace")):
            return match[1]
    return "1"
