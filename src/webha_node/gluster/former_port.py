"""The relay that keeps a restarted brick's former port answering for a while.

After a short cut, glusterd loses server quorum only once the network is back. It then stops the brick, but names its
port for another second, and starts it again on a random port. A client forgets a port only after a successful
connection (rpc_clnt_notify in rpc-clnt.c), so it would retry the dead one forever. The relay leads to glusterd, which
the client then asks for the new port (client_dump_version_cbk in client-handshake.c).
"""

import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from webha_node.system import files
from webha_node.system.commands import run
from webha_node.system.reachability import GLUSTERD_PORT

PORT_PATH = Path("/run/webha/brick-port")  # outlives the docroot keeper's process
PID_FILES_DIR = Path("/run/gluster/vols")
RELAY_SECONDS = 60  # a client retries every three seconds
POLL_SECONDS = 2.0


@dataclass(frozen=True)
class BrickProcess:
    pid: int
    port: str
    started_at: float  # seconds since the epoch


def find_brick_process(volume: str) -> BrickProcess | None:
    """Return the volume's running brick on this node, or None."""
    for pid_file in (PID_FILES_DIR / volume).glob("*.pid"):
        with suppress(OSError, ValueError, IndexError):
            pid = int(pid_file.read_text())
            words = Path(f"/proc/{pid}/cmdline").read_text(errors="replace").split("\0")
            return BrickProcess(pid, words[words.index("--brick-port") + 1], pid_file.stat().st_mtime)
    return None


def start_relay(port: str, address: str, node_addresses: Iterable[str]) -> None:
    properties = (
        *(f"RuntimeMaxSec={RELAY_SECONDS}", "DynamicUser=yes"),
        *("IPAddressDeny=any", f"IPAddressAllow={' '.join(node_addresses)}"),
    )
    result = run(
        *("systemd-run", "--quiet", "--collect", f"--unit=webha-brick-relay-{port}"),
        *(f"--property={setting}" for setting in properties),
        *("systemd-socket-activate", f"--listen={address}:{port}"),
        *("/usr/lib/systemd/systemd-socket-proxyd", f"{address}:{GLUSTERD_PORT}"),
        seconds=30,
    )
    print(f"the brick has left port {port}: {result.stderr.strip() or 'its clients are sent to glusterd'}", flush=True)


def relay_if_changed(volume: str, name: str, nodes: dict[str, str]) -> None:
    """Record the brick's port, and start the relay if it had another one before. Raises OSError."""
    former = PORT_PATH.read_text(encoding="utf-8") if PORT_PATH.exists() else None
    process = find_brick_process(volume)
    if process is not None and process.port != former:
        files.write_atomically(PORT_PATH, process.port)
        if former:
            start_relay(former, nodes[name], nodes.values())


def watch_forever(volume: str, name: str, nodes: dict[str, str]) -> None:
    while True:
        with suppress(OSError):
            relay_if_changed(volume, name, nodes)
        time.sleep(POLL_SECONDS)
