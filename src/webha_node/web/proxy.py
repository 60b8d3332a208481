"""The HAProxy between Apache and PHP-FPM on this node (docs/decisions/0041-php-proxy.md)."""

import csv
import socket
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from webha_node.system.commands import wait_until

UNIT = "webha-proxy.service"
RUNTIME_DIR = "/run/webha-proxy"
ADMIN_SOCKET, HEALTH_SOCKET = f"{RUNTIME_DIR}/admin.sock", f"{RUNTIME_DIR}/health.sock"
# Labelled with a site's name. A node without this page neither passes that site's pages on, nor gets any.
CHECK_PAGE = "/usr/local/lib/webha/health/render.php"
HOLD_SECONDS = 5  # longer than a backup's pause, and than HAProxy needs to notice a failing check
DRAIN_TIMEOUT_SECONDS = 10.0  # twice the longest wait in the queue
_TIMEOUT_SECONDS = 2.0

Statistics = Iterable[Mapping[str, str]]  # the rows of "show stat"


def list_units() -> list[str]:
    """Return the proxy's unit if it is installed."""
    return [UNIT] if Path("/etc/systemd/system", UNIT).exists() else []


def get_socket_path(site: str) -> str:
    """Return the socket at which Apache hands over a site's PHP requests."""
    return f"{RUNTIME_DIR}/php@{site}.sock"


def get_tunnel_path(site: str, address: str, service: str) -> str:
    """Return the socket that leads, on every node, to the ``service`` of the node at ``address``."""
    return f"{RUNTIME_DIR}/site@{site}/{address}-{service}.sock"


def send_command(command: str) -> str:
    """Return HAProxy's answer to a command, or an empty string if it does not run. Raises OSError if it hangs."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(_TIMEOUT_SECONDS)
        try:
            connection.connect(ADMIN_SOCKET)
        except (FileNotFoundError, ConnectionRefusedError):
            return ""
        connection.sendall(f"{command}\n".encode())
        with connection.makefile() as answer:
            return answer.read()


def read_statistics() -> list[dict[str, str]]:
    """Return the rows of "show stat", or none if HAProxy does not run. Raises OSError."""
    return list(csv.DictReader(send_command("show stat").removeprefix("# ").splitlines()))


def count_open_pages(statistics: Statistics, site: str) -> int:
    """Return the number of a site's anonymous pages that began before a hold, on any node.

    A script may go on after its response has ended, so the other nodes' database connections count too.
    """
    backends = (f"shared:{site}", f"alone:{site}", f"peer:database:{site}")
    return sum(int(row["scur"]) for row in statistics if row["pxname"] in backends and row["svname"] == "BACKEND")


def hold_pages(site: str) -> None:
    """Keep a site's new pages on this node for ``HOLD_SECONDS``.

    The hold expires in HAProxy, so a caller that dies leaves none behind.
    """
    with suppress(OSError):  # a proxy that hangs passes nothing on
        send_command(f"set table holds key {site} data.gpc0 1")


def drain_pages(site: str) -> bool:
    """Hold a site's new pages until the earlier ones have finished, and return False if they do not in time."""

    def is_drained() -> bool:
        hold_pages(site)
        return not count_open_pages(read_statistics(), site)

    try:
        return wait_until(is_drained, DRAIN_TIMEOUT_SECONDS, 0.1)
    except OSError:
        return False


def count_queue_timeouts(statistics: Statistics) -> dict[str, int]:
    """Return how many anonymous pages of each site were rejected because no node had a free worker in time.

    HAProxy counts them as connection errors of the backend, but of none of its servers.
    """
    counts: dict[str, int] = {}
    for row in statistics:
        lane, _, site = row["pxname"].partition(":")
        if lane in ("shared", "alone", "held", "crowd"):
            counts[site] = counts.get(site, 0) + int(row["econ"]) * (1 if row["svname"] == "BACKEND" else -1)
    return counts
