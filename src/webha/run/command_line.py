"""What pyinfra's command line was asked for, and how pyinfra is to go about it: config.py needs it before any node is reached."""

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
LOGIN = 4  # seconds for the status until a node's sshd says a word; its questions take 10, and it has 15 for all
SLOW_LOGIN = 10  # for all of a login, where sshd has spoken: the node is only slow
UNHEARD = "webha.unheard"  # a logger that is switched off


def _asked(name: str) -> Any:
    """Return what pyinfra's own command line takes for its argument or option ``name``."""
    # resilient_parsing: nothing is asked, checked or run (click, Context)
    asked = pyinfra_cli.cli.cli.make_context("pyinfra", sys.argv[1:], resilient_parsing=True)
    return asked.params.get(name) or ()


def deploy_files() -> list[str]:
    """Return the names of this run's deploy files."""
    return [Path(one).name for one in _asked("operations")]


def typed() -> dict[str, str]:
    """Return the data as somebody typed them, before pyinfra makes numbers of some."""
    return {key: text for key, equals, text in (one.partition("=") for one in _asked("data")) if equals}


def configure() -> None:
    """Let one node that fails stop the run for all: nothing is decided for a cluster that is seen in part.

    Refuses settings that Python cannot read, before pyinfra does. The status changes nothing, and has to answer just then, and soon.
    """
    files = own_files.data_files(_asked("inventory") or "", _asked("group_data"))
    wrong = [own_files.unreadable(one) for one in files]
    if any(wrong):
        raise PyinfraError("\n    ".join(["nothing was changed on any node:", *filter(None, wrong)]))
    introspection.shorten()
    looks_only = deploy_files() == [STATUS]
    config.FAIL_PERCENT = 100 if looks_only else 0
    config.CONNECT_TIMEOUT = SLOW_LOGIN
    if looks_only:
        # Without -y pyinfra asks whether to go on without the nodes it did not reach. Nothing is executed, so: yes.
        pyinfra_cli.cli._do_confirm = lambda _question: True
        SSHConnector.connect = _within(LOGIN, SSHConnector.connect)  # type: ignore[assignment, method-assign]


def transport_of(connector: object) -> Transport | None:
    """Return the SSH connection of a host's connector; None: it has none."""
    client = getattr(connector, "client", None)
    return client.get_transport() if client is not None else None


def _spoke(connector: SSHConnector) -> bool:
    """Whether the node's sshd has said its version, the first that it says."""
    transport = transport_of(connector)
    return bool(transport is not None and transport.remote_version)


def _give_up(connector: SSHConnector) -> None:
    """End a login without a word: paramiko's thread would wait on, and log a traceback when it ends."""
    if (transport := transport_of(connector)) is not None:
        logging.getLogger(UNHEARD).disabled = True
        transport.set_log_channel(UNHEARD)
        transport.close()


def _within(seconds: float, connect: Callable[[SSHConnector], None]) -> Callable[[SSHConnector], None]:
    """Limit all of a node's login. CONNECT_TIMEOUT is each attempt's: pyinfra makes one for every key of an ssh-agent
    (connectors/ssh.py, _retry_paramiko_agent_keys), and paramiko waits 30 s more for an answer to a key (auth_timeout).
    """

    def limited(connector: SSHConnector) -> None:
        limit, this = gevent.Timeout(SLOW_LOGIN), gevent.getcurrent()
        silent = gevent.spawn_later(seconds, lambda: _spoke(connector) or gevent.kill(this, limit))
        begun = time.monotonic()
        try:
            with limit:
                connect(connector)
        except gevent.Timeout as ended:
            if ended is not limit:
                raise
            _give_up(connector)
            took = f"no login within {time.monotonic() - begun:.0f} s"
            raise_connect_error(connector.host, "Could not connect", TimeoutError(took))
        finally:
            silent.kill(block=False)

    return limited
