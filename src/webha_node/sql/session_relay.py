"""Adjust mariadb-dump's session in two ways for which it has no option.

A statement can run at the start. And each SELECT of a table's rows gets an empty index hint, which is an error for a
view. A site could otherwise replace a table by a view during the dump, and root would call that view's functions.

The client connects to a socket of ours, without TLS. A packet of MariaDB's protocol starts with three bytes of length
and a sequence number, and the client's first packet with the number 0 is its first command after the login.
"""

import re
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from select import select
from tempfile import TemporaryDirectory

_HEADER_BYTES = 4
_COM_QUERY, _OK_PACKET = b"\x03", b"\x00"
_SELECT_ROWS_PATTERN = re.compile(rb"\x00\x03SELECT .* FROM `.*`", re.DOTALL)


@contextmanager
def open_relay(server_socket: str, statement: str) -> Iterator[str]:
    """Yield the path of a socket for one connection, which only this user can reach."""
    with TemporaryDirectory(prefix="webha-relay.") as folder, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(path := f"{folder}/socket")
        listener.listen()
        threading.Thread(target=_relay_connection, args=(listener, server_socket, statement), daemon=True).start()
        try:
            yield path
        finally:
            listener.shutdown(socket.SHUT_RDWR)


def _relay_connection(listener: socket.socket, server_socket: str, statement: str) -> None:
    """Pass on the data until either side closes. The client reports any failure, as a lost connection."""
    with suppress(OSError), listener.accept()[0] as client, socket.socket(socket.AF_UNIX) as server:
        server.connect(server_socket)
        is_prepared = not statement
        while True:
            if server in select((client, server), (), ())[0]:
                if not (data := server.recv(1 << 20)):
                    return
                client.sendall(data)
                continue
            packet = _read_packet(client)
            if not is_prepared and packet[_HEADER_BYTES - 1] == 0:
                _run_statement(server, statement)
                is_prepared = True
            if _SELECT_ROWS_PATTERN.fullmatch(packet, _HEADER_BYTES - 1):
                packet = _build_packet(packet[_HEADER_BYTES:] + b" USE INDEX ()")
            server.sendall(packet)


def _build_packet(command: bytes) -> bytes:
    return len(command).to_bytes(_HEADER_BYTES, "little") + command


def _run_statement(server: socket.socket, statement: str) -> None:
    server.sendall(_build_packet(_COM_QUERY + statement.encode()))
    if not _read_packet(server)[_HEADER_BYTES:].startswith(_OK_PACKET):
        raise ConnectionError(f"MariaDB refuses {statement}")


def _read_packet(connection: socket.socket) -> bytes:
    header = connection.recv(_HEADER_BYTES, socket.MSG_WAITALL)
    if len(header) < _HEADER_BYTES:
        raise ConnectionError("the connection was closed")
    length = int.from_bytes(header[:-1], "little")
    return header + (connection.recv(length, socket.MSG_WAITALL) if length else b"")
