"""A machine that restarts is away for a while: what asks it meanwhile gets no answer, and the run goes on."""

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
    with socket.socket() as one:  # a port of this machine that nobody listens on
        one.bind(("127.0.0.1", 0))
        port = one.getsockname()[1]
    inventory = Inventory((["127.0.0.1"], {"ssh_port": port}))
    state = State(inventory, Config(CONNECT_TIMEOUT=1))
    host = inventory.get_host("127.0.0.1")
    with ctx_state.use(state), ctx_inventory.use(inventory):
        host.connect(show_errors=False)
        former = host.connector.client
        former._transport = Transport(socket.socketpair()[0])  # as one that has ended
        jobs._reconnect_host(host)
        assert not host.connected
        assert host.connector.client is former
        assert run_or_none(host, StringCommand("true"), 2, {}) is None
