"""Log in to the nodes, and check that the run has reached those that it needs."""

import logging
import socket
import time
from collections.abc import Callable

import gevent
from pyinfra.api.connect import connect_all
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.ssh_util import raise_connect_error
from pyinfra.context import host, inventory, state

from webha.run import connection, evicted_node, inputs, outcome
from webha.run.arguments import get_needed_nodes
from webha.run.connection import get_ssh_transport
from webha.run.current import get_run
from webha.run.refusal import RunRefusedError
from webha_node.system.task_commands import NeededNodes

SSH_BANNER_TIMEOUT_SECONDS = 4  # status task only: its queries take 10 s of the 15 s it has in total
LOGIN_TIMEOUT_SECONDS = 10  # for the whole login once sshd has responded, so the node is merely slow
DISABLED_LOGGER_NAME = "webha.unheard"


def get_fail_percent() -> int:
    return 0 if get_needed_nodes() in (NeededNodes.ALL, NeededNodes.OTHERS) else 100


def connect_to_nodes(state: State) -> None:
    """Log in. Raise PyinfraError if no node answers, unless the task reports that itself, as the status does."""
    if state.limit_hosts is not None and not any(map(state.is_host_in_limit, outcome.list_nodes(state))):
        raise RunRefusedError("nothing was changed, because --limit leaves out every node: run without it")
    # Without -y, pyinfra would ask whether to go on without the hosts that fail (cli.py, _set_fail_prompts).
    state.config.FAIL_PERCENT, state.should_raise_failed_hosts = get_fail_percent(), None
    try:
        connect_all(state)
    except PyinfraError as error:
        if not state.failed_hosts:
            raise
        raise PyinfraError(outcome.describe_failed_logins(state)) from error
    # Otherwise the tasks would run for the other hosts alone, where they do nothing and succeed.
    if state.failed_hosts and not outcome.has_reached_a_node(state) and get_needed_nodes() is not NeededNodes.NONE:
        raise PyinfraError(outcome.describe_failed_logins(state))
    if not state.failed_hosts and get_needed_nodes() is NeededNodes.MAJORITY:
        state.config.FAIL_PERCENT = 0


def list_unreachable_nodes() -> list[str]:
    """Return the nodes to which pyinfra has no connection, or which ``--limit`` leaves out."""
    active = set(inventory.get_active_hosts())
    return [node.name for node in inputs.get_cluster_hosts() if node not in active or not state.is_host_in_limit(node)]


def require_all_nodes() -> list[Host]:
    """Return the run's nodes. Raise PyinfraError if one is missing, because no decision may rest on a partial view."""
    inputs.load_inventory_nodes()
    unreachable = [name for name in list_unreachable_nodes() if name not in get_run().absent_nodes]
    if unreachable and state.limit_hosts is not None:
        raise PyinfraError(f"This run leaves out {', '.join(unreachable)}. A run needs every node: run without --limit")
    if get_run().evicted_node in unreachable:
        raise evicted_node.build_refusal(get_run().evicted_node)
    if unreachable:
        raise PyinfraError(
            f"Cannot reach {', '.join(unreachable)}. A run needs every node. "
            "Check the machine, its address and key in inventory.py"
        )
    connection.detect_dead_node(get_ssh_transport(host.connector))
    return inputs.get_run_hosts()


def connect_unless_evicted(connect: Callable[[SSHConnector], None], connector: SSHConnector) -> None:
    """Skip the login to the node that is to be evicted. It gets no command, and may be too slow to answer."""
    if connector.host.name != str(connector.host.data.get("node")):
        connect(connector)


def _has_sent_banner(connector: SSHConnector) -> bool:
    """Return True if the node's sshd has sent its version string, which is the first thing it sends."""
    transport = get_ssh_transport(connector)
    return bool(transport is not None and transport.remote_version)


def _abort_login(connector: SSHConnector) -> None:
    """Abort a login silently; otherwise paramiko's thread keeps waiting and later logs a traceback."""
    if (transport := get_ssh_transport(connector)) is not None:
        logging.getLogger(DISABLED_LOGGER_NAME).disabled = True
        transport.set_log_channel(DISABLED_LOGGER_NAME)
        transport.close()


def connect_with_timeout(connect: Callable[[SSHConnector], None], connector: SSHConnector) -> None:
    """Call ``connect`` with a timeout for the whole login, and a shorter one for sshd's banner.

    CONNECT_TIMEOUT only limits each attempt. pyinfra makes one attempt for every key in an ssh-agent
    (connectors/ssh.py, _retry_paramiko_agent_keys), and paramiko waits another 30 s for the reply to a key
    (auth_timeout).
    """
    timeout, greenlet = gevent.Timeout(LOGIN_TIMEOUT_SECONDS), gevent.getcurrent()
    banner_watchdog = gevent.spawn_later(
        SSH_BANNER_TIMEOUT_SECONDS, lambda: _has_sent_banner(connector) or gevent.kill(greenlet, timeout)
    )
    fault_watch = get_run().get_part(evicted_node.FaultWatch)
    fault_watchdog = gevent.spawn(fault_watch.wait_until_named, connector.host)
    fault_watchdog.link_value(lambda job: job.value is True and gevent.kill(greenlet, timeout))
    start_time = time.monotonic()
    try:
        with timeout:
            connect(connector)
        fault_watch.start(connector.host)
    except gevent.Timeout as expired:
        if expired is not timeout:
            raise
        message = f"no login within {time.monotonic() - start_time:.0f} s"
        if fault_watchdog.value is True:
            message = "the login was abandoned, because the other nodes report a fault"
        elif _has_sent_banner(connector) or isinstance(
            getattr(get_ssh_transport(connector), "sock", None), socket.socket
        ):
            message += "; sshd is too slow"  # a connection through a proxy would prove nothing about the node
        _abort_login(connector)
        raise_connect_error(connector.host, "Could not connect", TimeoutError(message))
    finally:
        gevent.killall([banner_watchdog, fault_watchdog], block=False)
