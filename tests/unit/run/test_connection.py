"""A node that falls silent behind a jump host ends the connection instead of hanging the run."""

import socket
from types import SimpleNamespace

import gevent
from paramiko import ECDSAKey, ServerInterface, Transport

from lab.patience import wait_for_condition
from webha.run import connection


def test_ssh_connection_through_a_jump_host_is_closed_when_the_node_stops_answering(monkeypatch):
    monkeypatch.setattr(connection, "PING_INTERVAL_SECONDS", 0.05)
    monkeypatch.setattr(connection, "PING_TIMEOUT_SECONDS", 2)
    near, far = socket.socketpair()
    sent, is_cut = [], False

    def send(data):
        sent.append(data)
        return len(data) if is_cut else near.send(data)

    tunnel = SimpleNamespace(send=send, recv=near.recv, settimeout=near.settimeout, close=near.close, _closed=False)
    with Transport(far) as server, Transport(tunnel) as client:
        server.add_server_key(ECDSAKey.generate())
        gevent.spawn(server.start_server, server=ServerInterface())
        client.start_client()
        before = len(sent)
        connection.detect_dead_node(client)
        wait_for_condition(lambda: len(sent) > before + 3, 20, "no pings were answered")
        assert client.is_active()
        is_cut = True
        wait_for_condition(lambda: not client.is_active(), 20, "the connection is still open")
