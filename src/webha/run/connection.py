"""Timeouts for SSH connections, and the error for a connection that has ended.

pyinfra reads without a timeout, so a node that loses power during a command would block the run, and its lock, forever.
"""

import socket
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

import gevent
from paramiko import SSHException, Transport
from pyinfra.api.host import Host

from webha.run.current import get_run

CONNECTION_ENDED_MESSAGE = "the connection ended: the node is off or out of reach. When it answers, run this again"
PING_INTERVAL_SECONDS = 10.0
PING_TIMEOUT_SECONDS = 60.0  # a ping queues behind up to 2 MB of an upload
# macOS has neither the first nor the last of these.
_TCP_TIMERS = {"TCP_KEEPIDLE": 10, "TCP_KEEPINTVL": 5, "TCP_KEEPCNT": 4, "TCP_USER_TIMEOUT": 30_000}


class _WatchedTransports(set[Transport]):
    """The connections of a run that end when their node stops answering."""


class _EndReasons(dict[str, str]):
    """The messages for the connections that this run has ended itself, by node."""


class _RunningCommands(dict[object, tuple[Host, float]]):
    """The node and the start time of each command that has not ended."""


def has_long_command(host: Host, seconds: float) -> bool:
    commands = get_run().get_part(_RunningCommands).values()
    return any(node is host and time.monotonic() - start > seconds for node, start in commands)


def end_connection(host: Host, reason: str) -> None:
    """Make the running and all further commands on ``host`` fail with this reason."""
    get_run().get_part(_EndReasons)[host.name] = reason
    if transport := get_ssh_transport(host.connector):
        transport.close()


def _build_loss_error(host: Host) -> ConnectionError:
    return ConnectionError(get_run().get_part(_EndReasons).get(host.name, CONNECTION_ENDED_MESSAGE))


def get_ssh_transport(connector: object) -> Transport | None:
    """Return the SSH transport of a host's connector, or None if it has none."""
    client = getattr(connector, "client", None)
    return client.get_transport() if client is not None else None


def send_or_report_loss[T](host: Host, send: Callable[..., T], *arguments: Any, **kwargs: Any) -> T:
    """Send a command or a file to ``host``; raise ConnectionError with a sentence for the user if the node is gone."""
    running, key = get_run().get_part(_RunningCommands), object()
    running[key] = host, time.monotonic()
    try:
        result = send(*arguments, **kwargs)
    except (EOFError, SSHException, ConnectionError) as error:  # pyinfra would print a traceback for the first
        raise _build_loss_error(host) from error
    finally:
        del running[key]
    # A command that is running when the connection ends only fails, without a word (paramiko's recv_exit_status).
    transport = get_ssh_transport(getattr(host, "connector", None))
    if isinstance(result, tuple) and not result[0] and transport is not None and _has_ended(transport):
        raise _build_loss_error(host)
    return result


def _has_ended(transport: Transport) -> bool:
    """Return True if the connection has ended.

    paramiko saves the socket's error, then ends the running commands, and only then marks the transport as inactive.
    """
    return not transport.is_active() or isinstance(transport.saved_exception, (EOFError, OSError))


def ignore_abandoned_channels() -> None:
    """Keep Python from printing a traceback at exit for each command that a refused run did not wait for.

    paramiko closes a command's streams in a finalizer, which cannot send anything once gevent has shut down.
    """
    report = sys.unraisablehook

    def report_other_errors(error: sys.UnraisableHookArgs) -> None:
        if "BufferedFile.__del__" not in f"{error.object} {error.err_msg}":
            report(error)

    sys.unraisablehook = report_other_errors


def detect_dead_node(transport: Transport | None) -> None:
    """Make the connection end when the node stops answering. Further calls do nothing."""
    if transport is None or transport in get_run().get_part(_WatchedTransports):
        return
    get_run().get_part(_WatchedTransports).add(transport)
    # Through a jump host or a ProxyCommand, TCP's timers do not reach the node.
    has_timers = isinstance(transport.sock, socket.socket) and _tune_socket(transport.sock)
    if not has_timers:
        gevent.spawn(_ping_until_silent, transport)


def _tune_socket(connection: socket.socket) -> bool:
    """Time out 30 s after the node dies, and send small packets immediately. Return False if a timer is missing.

    paramiko leaves Nagle's algorithm on, which makes each command wait for the node's delayed acknowledgement (tcp(7),
    TCP_NODELAY).
    """
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    supported = [name for name in _TCP_TIMERS if hasattr(socket, name)]
    for name in supported:
        connection.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), _TCP_TIMERS[name])
    return len(supported) == len(_TCP_TIMERS)


def _ping_until_silent(transport: Transport) -> None:
    """Close the connection when the node does not answer a ping, as OpenSSH's ServerAliveInterval does."""
    with suppress(TimeoutError, SSHException, OSError, EOFError):
        while transport.is_active():
            gevent.sleep(PING_INTERVAL_SECONDS)
            with gevent.Timeout(PING_TIMEOUT_SECONDS, TimeoutError):
                transport.global_request("keepalive@openssh.com")
    transport.close()
