"""Restore glusterd's state files from its peers if a power cut has emptied them. This runs before glusterd starts.

glusterd refuses to start with such a file (glusterd_store_retrieve_peers, glusterd_retrieve_uuid).
"""

import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from webha_node.gluster.peers import fetch_pool, resolve_address
from webha_node.system import files

STATE_DIR = Path("/var/lib/glusterd")
_BEFRIENDED = 3  # GD_FRIEND_STATE_BEFRIENDED


def restore_state_files(name: str, nodes: Iterable[str], volume: str, state_dir: Path = STATE_DIR) -> None:
    """Rewrite the blank files, if another node answers. Raises OSError."""
    identity, volume_dir = state_dir / "glusterd.info", state_dir / "vols" / volume
    candidates = (identity, *state_dir.glob("peers/*"), volume_dir / "info", *volume_dir.glob("bricks/*"))
    damaged = [path for path in candidates if path.exists() and files.is_blank(path.read_text(errors="replace"))]
    members = next(filter(None, (fetch_pool(node) for node in nodes if node != name)), []) if damaged else []
    pool = {peer.uuid: peer.host for peer in members}
    for path in damaged:
        own_id = next((uuid for uuid, host in pool.items() if resolve_address(host) == resolve_address(name)), None)
        if path == identity and own_id:  # glusterd takes the operating version from its peers
            files.write_atomically(path, f"UUID={own_id}\noperating-version={_read_version(volume_dir)}\n", 0o600)
        elif path.name in pool:
            files.write_atomically(path, f"uuid={path.name}\nstate={_BEFRIENDED}\nhostname1={pool[path.name]}\n", 0o600)
        elif pool and path.is_relative_to(volume_dir):  # glusterd imports a volume that it lacks from its peers
            shutil.rmtree(volume_dir, ignore_errors=True)
        else:
            continue
        print(f"{path} was empty, and is restored from another node", flush=True)


def _read_version(volume_dir: Path) -> str:
    with suppress(OSError):
        if match := re.search(r"(?m)^op-version=(\d+)", (volume_dir / "info").read_text(errors="replace")):
            return match[1]
    return "1"
