"""A node that is lost during a command ends the run with a clear message, even behind a jump host."""

import socket
import subprocess
import sys
from types import SimpleNamespace

import gevent
import pytest
from paramiko import ECDSAKey, ServerInterface, Transport

from lab.patience import scale_timeout, wait_for_condition
from webha.run import connection

# Runs in a process of its own, because the order of events depends on the gevent patches that pyinfra applies.
LOSE_CONNECTION_SCRIPT = """
import pyinfra_cli
import socket, sys, gevent, paramiko
from types import SimpleNamespace
from webha.run import connection

class Server(paramiko.ServerInterface):
    def check_auth_none(self, username):
        return paramiko.AUTH_SUCCESSFUL

    def check_channel_request(self, kind, chanid):
        return paramiko.OPEN_SUCCEEDED

near, far = socket.socketpair()
with paramiko.Transport(far) as server, paramiko.Transport(near) as client:
    server.add_server_key(paramiko.ECDSAKey.generate())
    gevent.spawn(server.start_server, server=Server())
    client.start_client()
    client.auth_none("root")
    channels = [client.open_session() for _ in range(int(sys.argv[1]))]
    host = SimpleNamespace(name="web1", connector=SimpleNamespace(client=SimpleNamespace(get_transport=lambda: client)))
    gevent.spawn(far.shutdown, socket.SHUT_RDWR)
    try:
        connection.send_or_report_loss(host, lambda: (channels[0].recv_exit_status() == 0, ""))
    except ConnectionError as error:
        print(error)
"""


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


@pytest.mark.parametrize("open_commands", [1, 3])
def test_command_on_a_lost_node_reports_that_the_connection_ended(open_commands):
    command = [sys.executable, "-c", LOSE_CONNECTION_SCRIPT, str(open_commands)]
    output = subprocess.check_output(command, text=True, timeout=scale_timeout(60))
    assert output.strip() == connection.CONNECTION_ENDED_MESSAGE
