"""The probe that tells the page cache whether the volume or the database stalls right now (decision 0037).

PHP connects to a Unix socket, and the connection is closed as soon as both have answered. While they are late, a marker
makes Apache serve expired pages without asking PHP. A node without visitors probes nothing.
"""

import os
import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from webha_node.system import files, sql

SOCKET_PATH, MARKER_PATH = Path("/run/webha/stall-probe.sock"), Path("/run/webha/stalled")
STALL_SECONDS = 0.2
_CONNECTION_LIFETIME_SECONDS = 600.0
_QUERY_TIMEOUT_SECONDS = 60.0


def build_storage_probe(root: str) -> Callable[[], None]:
    """Return a function that waits for an answer from every brick and every database. An error is an answer too."""
    connection = sql.PersistentConnection(_CONNECTION_LIFETIME_SECONDS)

    def wait_for_storage() -> None:
        os.path.lexists(f"{root}/.webha-missing")  # the lookup of a missing name is never cached
        # A causal read waits until the group is live and this node has applied all earlier writes.
        connection.query("SET SESSION wsrep_sync_wait = 1; SELECT 1", _QUERY_TIMEOUT_SECONDS)

    return wait_for_storage


def answer_waiting_clients(listener: socket.socket, wait_for_storage: Callable[[], None]) -> None:
    """Wait for a client, probe once, and close its connection and those of all clients that came meanwhile."""
    listener.setblocking(True)
    with listener.accept()[0]:
        marker_timer = threading.Timer(STALL_SECONDS, MARKER_PATH.touch)
        marker_timer.start()
        try:
            wait_for_storage()
        finally:
            marker_timer.cancel()
            marker_timer.join()
            MARKER_PATH.unlink(missing_ok=True)
    listener.setblocking(False)
    with suppress(BlockingIOError):
        while True:
            listener.accept()[0].close()


def serve_forever(wait_for_storage: Callable[[], None]) -> None:
    """Answer probes. If this fails, the socket is closed and PHP goes on without it."""
    files.ensure_readable_directory(SOCKET_PATH.parent)
    for leftover in (SOCKET_PATH, MARKER_PATH):
        leftover.unlink(missing_ok=True)
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(str(SOCKET_PATH))
        SOCKET_PATH.chmod(0o666)  # nothing is read from a client, and nothing is sent
        listener.listen(socket.SOMAXCONN)
        while True:
            answer_waiting_clients(listener, wait_for_storage)
