"""Operations for testing alert delivery."""

import json
from collections.abc import Iterable

from pyinfra.api.exceptions import PyinfraError

from webha.machine.operations import Commands
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, run_or_refuse
from webha.run.summary import add_final_note
from webha_node import protocol

SEND_TIMEOUT_SECONDS = 180  # allows for servers that all hang
_SETTING_BY_CHANNEL = {"mail": "alert_mail", "url": "alert_url", "alive": "alert_alive_url"}


@operation()
def send_test_alert(nodes: Iterable[str]) -> Commands:
    """Send a test message from each node, by mail, webhook and heartbeat, and report the responses.

    Run this on one node only. It fails with the servers' responses if a message is not accepted.

    + nodes: names of the nodes that send a message
    """
    names, all_nodes = tuple(nodes), NodeRunner(SEND_TIMEOUT_SECONDS)

    def send_from_all_nodes() -> None:
        failures = []
        for node, output in all_nodes.call_program_on_all(names, protocol.SendTestAlert()).items():
            for channel, (delivered, response) in json.loads(output).items():
                line = f"{node}, {_SETTING_BY_CHANNEL[channel]}: {response}"
                add_final_note(line) if delivered else failures.append(line)
        if failures:
            raise PyinfraError("; ".join(failures))

    yield from run_or_refuse(send_from_all_nodes)
