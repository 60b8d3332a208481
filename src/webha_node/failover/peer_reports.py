"""The guards' exchange of reports, which needs neither a disk nor Corosync, and passes the filter of an eviction.

Each guard sends a line to its listeners in every round, and reads nothing from them. Only root can listen at the port.
A connection without lines shows a node whose kernel runs but whose programs do not. A refused one shows nothing.
"""

import socket
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import NoReturn

from webha_node.failover.eviction_rules import PROOF_SECONDS, SILENT, Report, decode_report
from webha_node.system.reachability import GUARD_PORT

SILENCE_SECONDS = 3.0
_RETRY_SECONDS, _CONNECT_TIMEOUT_SECONDS = 1.0, 3.0
_MAX_LINE_BYTES, _MAX_LISTENERS = 65536, 64


class ReportExchange:
    """This node's connections to and from the other guards."""

    def __init__(self, name: str, nodes: Mapping[str, str], port: int = GUARD_PORT) -> None:
        self._address, self._port = nodes[name], port
        self._peers = {peer: address for peer, address in nodes.items() if peer != name}
        self._lines: dict[str, tuple[bytes, float]] = {}  # each connected peer's last line, and when it came
        self._server: socket.socket | None = None
        self._listeners: list[socket.socket] = []

    def start(self) -> None:
        for peer in self._peers:
            threading.Thread(target=self._follow_forever, args=(peer,), daemon=True).start()

    def _follow_forever(self, peer: str) -> NoReturn:
        while True:
            with suppress(OSError):
                self._follow(peer)
            self._lines.pop(peer, None)
            time.sleep(_RETRY_SECONDS)

    def _follow(self, peer: str) -> None:
        target = self._peers[peer], self._port
        with socket.create_connection(target, _CONNECT_TIMEOUT_SECONDS, (self._address, 0)) as connection:
            connection.settimeout(None)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
            # The connection to a machine that is off ends after four seconds.
            for option, value in ((socket.TCP_KEEPIDLE, 2), (socket.TCP_KEEPINTVL, 1), (socket.TCP_KEEPCNT, 2)):
                connection.setsockopt(socket.IPPROTO_TCP, option, value)
            self._lines[peer] = b"", time.monotonic()
            with connection.makefile("rb") as stream:
                for line in iter(partial(stream.readline, _MAX_LINE_BYTES), b""):
                    self._lines[peer] = line, time.monotonic()

    def read_reports(self, now: float) -> dict[str, Report]:
        """Return the latest report of each peer that is connected."""
        reports = {}
        for peer, (line, received_at) in self._lines.copy().items():
            if now - received_at >= SILENCE_SECONDS:
                reports[peer] = Report({SILENT: now - received_at}, proves_readiness=now - received_at < PROOF_SECONDS)
            elif report := decode_report(line):
                reports[peer] = report
        return reports

    def publish(self, report: Report) -> None:
        """Send the report without waiting. A listener that has fallen behind is dropped, and connects again."""
        with suppress(OSError):  # nobody else is waiting, or the node does not have its address yet
            self._accept_listeners()
        line = report.encode()
        for listener in self._listeners.copy():
            try:
                listener.sendall(line)
            except OSError:
                listener.close()
                self._listeners.remove(listener)

    def _accept_listeners(self) -> None:
        if self._server is None:
            self._server = socket.create_server((self._address, self._port))
            self._server.setblocking(False)
        for _ in range(_MAX_LISTENERS):
            listener, (address, _) = self._server.accept()
            if address in self._peers.values() and len(self._listeners) < _MAX_LISTENERS:
                listener.setblocking(False)
                self._listeners.append(listener)
            else:
                listener.close()
