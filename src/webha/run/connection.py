"""Timeouts for SSH connections.

pyinfra reads without a timeout, so a node that loses power during a command would block the run, and its lock, forever.
"""

import socket
from contextlib import suppress
from weakref import WeakSet

import gevent
from paramiko import SSHException, Transport

PING_INTERVAL_SECONDS = 10.0
PING_TIMEOUT_SECONDS = 60.0  # a ping queues behind up to 2 MB of an upload
_watched: WeakSet[Transport] = WeakSet()


def detect_dead_node(transport: Transport | None) -> None:
    """Make the connection end when the node stops answering. Further calls do nothing."""
    if transport is None or transport in _watched:
        return
    _watched.add(transport)
    if isinstance(transport.sock, socket.socket):
        _tune_socket(transport.sock)
    else:  # through a jump host or a ProxyCommand, TCP's timers do not reach the node
        gevent.spawn(_ping_until_silent, transport)


def _tune_socket(connection: socket.socket) -> None:
    """Time out 30 s after the node dies, and send small packets immediately.

    paramiko leaves Nagle's algorithm on, which makes each command wait for the node's delayed acknowledgement (tcp(7),
    TCP_NODELAY).
    """
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 10)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPINTVL, 5)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPCNT, 4)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 30_000)


def _ping_until_silent(transport: Transport) -> None:
    """Close the connection when the node does not answer a ping, as OpenSSH's ServerAliveInterval does."""
    with suppress(TimeoutError, SSHException, OSError, EOFError):
        while transport.is_active():
            gevent.sleep(PING_INTERVAL_SECONDS)
            with gevent.Timeout(PING_TIMEOUT_SECONDS, TimeoutError):
                transport.global_request("keepalive@openssh.com")
    transport.close()
