"""A rebooting machine is unreachable for a while. Queries get no answer, and the run continues."""

import socket

from paramiko import Transport
from pyinfra.api.command import StringCommand
from pyinfra.api.config import Config
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State
from pyinfra.context import ctx_inventory, ctx_state

from webha.run.remote import run_or_none
from webha.upkeep import jobs


def test_failed_ssh_reconnect_to_a_rebooting_node_does_not_abort_the_run():
    with socket.socket() as probe_socket:  # a port of this machine that is closed
        probe_socket.bind(("127.0.0.1", 0))
        port = probe_socket.getsockname()[1]
    inventory = Inventory((["127.0.0.1"], {"ssh_port": port}))
    state = State(inventory, Config(CONNECT_TIMEOUT=1))
    host = inventory.get_host("127.0.0.1")
    with ctx_state.use(state), ctx_inventory.use(inventory):
        host.connect(show_errors=False)
        old_client = host.connector.client
        old_client._transport = Transport(socket.socketpair()[0])  # like a connection that has ended
        jobs._reconnect_host(host)
        assert not host.connected
        assert host.connector.client is old_client
        assert run_or_none(host, StringCommand("true"), 2, {}) is None
