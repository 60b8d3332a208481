"""The intruder: a machine in the lab's network that has the nodes' programs but none of their keys."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime

from lab import visitor
from lab.visitor import STRANGER
from tests.lab.nodes import ADDRESSES
from webha.secrets import certificates

ADDRESS = STRANGER.address.partition("/")[0]
VICTIM = "nodoha2"
NODE = ADDRESSES[VICTIM]
TIMEOUT = 60
# A node's file system, seen without what it keeps of keys, passwords and state; the network is the stranger's own.
_HIDDEN = (
    "/etc/ssl",
    "/usr/lib/ssl",
    "/etc/apache2",
    "/etc/mysql",
    "/etc/corosync",
    "/var/lib/glusterd",
    "/var/lib/mysql",
    "/root",
    "/var/log",
    "/var/www",
    "/run/webha",
)
_TOOLS = (
    f"for one in {' '.join(_HIDDEN)}; do [ ! -d $one ] || mount -t tmpfs none $one; done; "
    "mkdir -p /var/log/glusterfs; mount -t proc proc /proc; "
)
# Tries every port of each address given; prints those that took a connection. A port that does not answer is none.
_SCAN = """
import asyncio, json, sys
async def tried(room, address, port):
    async with room:
        try:
            _, writer = await asyncio.wait_for(asyncio.open_connection(address, port), 3)
        except (OSError, asyncio.TimeoutError):
            return None
        writer.close()
        return port
async def main(address, ports):
    room = asyncio.Semaphore(400)
    found = await asyncio.gather(*(tried(room, address, port) for port in ports))
    return [port for port in found if port]
first, last, *addresses = sys.argv[1:]
print(json.dumps({one: asyncio.run(main(one, range(int(first), int(last) + 1))) for one in addresses}))
"""


def build_forged_certificate_script() -> str:
    """Return shell code that gives Gluster and MariaDB a certificate for a node's name, signed by the intruder's CA."""
    now = datetime.now(UTC)
    ca = certificates.generate_ca("hacloud", now)
    pair = certificates.issue_certificate(ca, ["nodoha"], now, client=True)
    key, certificate = certificates.split_key_and_certificate(pair)
    texts = {"pem": certificate, "key": key, "ca": certificates.extract_ca_certificate(ca)}
    return (
        "mkdir -p /var/lib/glusterd /etc/mysql; touch /var/lib/glusterd/secure-access\n"
        + "".join(
            f"for place in /etc/ssl /usr/lib/ssl; do cat > $place/glusterfs.{name} <<'END'\n{text}END\ndone; "
            f"cp /etc/ssl/glusterfs.{name} /etc/mysql/own.{name}\n"
            for name, text in texts.items()
        )
        + "chmod 644 /etc/mysql/own.*\n"
    )


@contextmanager
def connect_intruder() -> Iterator[None]:
    """Connect the intruder during the block."""
    visitor.connect_guest(STRANGER)
    try:
        yield
    finally:
        visitor.remove_guest(STRANGER)


def run_as_intruder(*command: str, seconds: float = TIMEOUT) -> str:
    """Run a program of this machine in the intruder's network namespace, and return its output."""
    return _run(["ip", "netns", "exec", STRANGER.namespace, *command], seconds)


def scan_ports(*addresses: str, last: int = 25000) -> dict[str, set[int]]:
    """Return each address's open ports from 1 to ``last``. Only bricks listen above 25000."""
    output = run_as_intruder("python3", "-c", _SCAN, "1", str(last), *addresses, seconds=240)
    return {address: set(ports) for address, ports in json.loads(output).items()}


def run_with_node_programs(script: str, seconds: float = TIMEOUT) -> str:
    """Run a shell script with a node's programs in the intruder's network namespace, and return its output."""
    leader = subprocess.run(
        ["ip", "netns", "pids", "nodoha"], capture_output=True, text=True, check=True
    ).stdout.split()[0]
    command = [
        "nsenter",
        "-m",
        "-t",
        leader,
        "unshare",
        "-m",
        "--propagation",
        "private",
        "sh",
        "-c",
        f"{_TOOLS}\n{script}",
    ]
    return _run(["ip", "netns", "exec", STRANGER.namespace, *command], seconds)


def _run(command: list[str], seconds: float) -> str:
    bounded = ["timeout", "-k", "2", str(seconds), *command]
    result = subprocess.run(
        bounded, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, errors="replace"
    )
    return result.stdout + result.stderr
