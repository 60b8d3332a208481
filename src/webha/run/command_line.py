"""Access to pyinfra's command line, and the setup that config.py runs before connecting to any node."""

import logging
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import gevent
import pyinfra_cli.cli
from paramiko import Transport
from pyinfra.api.exceptions import PyinfraError
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.ssh_util import raise_connect_error
from pyinfra.context import config

from webha.run import introspection, own_files

STATUS = "status.py"
LOGIN = 4  # status task only: its queries take 10 s of the 15 s it has in total
SLOW_LOGIN = 10  # for the whole login once sshd has responded, so the node is merely slow
UNHEARD = "webha.unheard"


def _asked(name: str) -> Any:
    """Return the value of the argument or option ``name`` on pyinfra's command line."""
    # With resilient_parsing, click does not prompt, validate or run anything (see click's Context).
    cli_context = pyinfra_cli.cli.cli.make_context("pyinfra", sys.argv[1:], resilient_parsing=True)
    return cli_context.params.get(name) or ()


def deploy_files() -> list[str]:
    """Return the file names of this run's deploy files."""
    return [Path(path).name for path in _asked("operations")]


def typed() -> dict[str, str]:
    """Return the ``--data`` values as typed, before pyinfra converts some of them to numbers."""
    return {key: text for key, equals, text in (assignment.partition("=") for assignment in _asked("data")) if equals}


def configure() -> None:
    """Configure pyinfra to stop the whole run as soon as one node fails.

    No decision may be based on a partial view of the cluster. The status task is the exception: it changes nothing, and
    must answer quickly precisely when a node is down. Inventory and group data files that Python cannot read are
    rejected here, before pyinfra loads them.
    """
    files = own_files.data_files(_asked("inventory") or "", _asked("group_data"))
    problems = [own_files.unreadable(path) for path in files]
    if any(problems):
        raise PyinfraError("\n    ".join(["nothing was changed on any node:", *filter(None, problems)]))
    introspection.shorten()
    is_status_run = deploy_files() == [STATUS]
    config.FAIL_PERCENT = 100 if is_status_run else 0
    config.CONNECT_TIMEOUT = SLOW_LOGIN
    if is_status_run:
        # Without -y, pyinfra asks whether to continue without the unreachable nodes. Nothing is executed, so answer
        # yes.
        pyinfra_cli.cli._do_confirm = lambda _question: True
        SSHConnector.connect = _within(LOGIN, SSHConnector.connect)  # type: ignore[assignment, method-assign]


def transport_of(connector: object) -> Transport | None:
    """Return the SSH transport of a host's connector, or None if it has none."""
    client = getattr(connector, "client", None)
    return client.get_transport() if client is not None else None


def _spoke(connector: SSHConnector) -> bool:
    """Return True if the node's sshd has sent its version string, which is the first thing it sends."""
    transport = transport_of(connector)
    return bool(transport is not None and transport.remote_version)


def _give_up(connector: SSHConnector) -> None:
    """Abort a login silently; otherwise paramiko's thread keeps waiting and later logs a traceback."""
    if (transport := transport_of(connector)) is not None:
        logging.getLogger(UNHEARD).disabled = True
        transport.set_log_channel(UNHEARD)
        transport.close()


def _within(seconds: float, connect: Callable[[SSHConnector], None]) -> Callable[[SSHConnector], None]:
    """Wrap ``connect`` with a timeout for the whole login, and one of ``seconds`` for sshd's banner.

    CONNECT_TIMEOUT only limits each attempt. pyinfra makes one attempt for every key in an ssh-agent
    (connectors/ssh.py, _retry_paramiko_agent_keys), and paramiko waits another 30 s for the reply to a key
    (auth_timeout).
    """

    def connect_with_timeout(connector: SSHConnector) -> None:
        timeout, greenlet = gevent.Timeout(SLOW_LOGIN), gevent.getcurrent()
        banner_watchdog = gevent.spawn_later(seconds, lambda: _spoke(connector) or gevent.kill(greenlet, timeout))
        start_time = time.monotonic()
        try:
            with timeout:
                connect(connector)
        except gevent.Timeout as expired:
            if expired is not timeout:
                raise
            _give_up(connector)
            message = f"no login within {time.monotonic() - start_time:.0f} s"
            raise_connect_error(connector.host, "Could not connect", TimeoutError(message))
        finally:
            banner_watchdog.kill(block=False)

    return connect_with_timeout
