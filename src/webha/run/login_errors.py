"""The advice for a login that has failed, by its cause."""

import fcntl
import re
import select
import shlex
import termios
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

import gevent
from paramiko import SSHException
from pyinfra.api.exceptions import ConnectError
from pyinfra.api.host import Host
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import CommandOutput

from webha.run.connection import get_ssh_transport
from webha.run.current import get_run

KEY_REFUSED = "has refused the key"
_EXAMINATION_SECONDS = 1


class _AdviceByNode(dict[str, str]):
    """The advice for each of a run's failed logins."""


def connect_and_record_error(connect: Callable[[SSHConnector], None], connector: SSHConnector) -> None:
    try:
        connect(connector)
    except ConnectError as error:
        host = connector.host
        advice = advise_on_error(
            host.name, str(error), host.data.get("ssh_port"), host.data.get("ssh_known_hosts_file")
        )
        if "EOF error" in str(error) and get_ssh_transport(connector) is None:  # at the prompt, before any connection
            advice = f"the key for {host.name} needs a passphrase; run this on a terminal, or add the key to ssh-agent"
        get_run().get_part(_AdviceByNode)[host.name] = advice
        raise


def advise_on_error(node: str, error: str, port: object = None, known_hosts: str | None = None) -> str:
    """Return the advice for an error of pyinfra's SSH connector, or an empty string if the node did not answer."""
    if match := re.search(r"Host key for (\S+) does not match", error):
        entry = match[1] if str(port or 22) == "22" else f"[{match[1]}]:{port}"
        command = shlex.join(("ssh-keygen", "-R", entry, *(("-f", str(known_hosts)) if known_hosts else ())))
        return f"the SSH host key of {node} has changed; if you expect that, as after a reinstallation, run {command}"
    if "No host key for" in error:
        return f"the SSH host key of {node} is unknown; log in once with ssh, or add the key to your known_hosts file"
    # The kernel has accepted the connection, but sshd is too slow or has dropped it (MaxStartups in sshd_config(5)).
    if re.search(
        r"protocol banner|reset by peer|EOF error|No existing session|Authentication timeout|sshd is too slow", error
    ):
        return f"sshd on {node} does not finish a login; check that node's load, memory and disk on its console"
    if "Authentication error" in error:
        return f"{node} {KEY_REFUSED}; check the user and the key in inventory.py, and the account's expiry"
    return ""


def can_read_password() -> bool:
    """Return True if getpass can get an answer: from the controlling terminal, or from a pipe or file on stdin."""
    with suppress(OSError), Path("/dev/tty").open("rb"):
        return True
    with suppress(OSError):  # raised for /dev/null
        is_awaiting_input = not select.select([0], [], [], 0)[0]
        return is_awaiting_input or any(fcntl.ioctl(0, termios.FIONREAD, bytes(4)))
    return False


def run_without_sudo_prompt(
    _run_with_prompt: object, host: Host, _arguments: object, execute: Callable[[], tuple[int, CommandOutput]]
) -> tuple[int, CommandOutput]:
    """Run a command once. If sudo wants a password, record the advice instead of asking for one."""
    status, output = execute()
    if status and (advice := advise_on_session(host.name, output.stderr)):
        get_run().get_part(_AdviceByNode)[host.name] = advice
    return status, output


def examine_sessions(hosts: Iterable[Host]) -> None:
    """Record advice for those of these hosts whose login has succeeded, but which run no command as root."""

    def examine(host: Host) -> None:
        client = getattr(host.connector, "client", None)
        if client is None or not host.connected:
            return
        with gevent.Timeout(_EXAMINATION_SECONDS, False), suppress(SSHException, OSError, EOFError):
            _, output, errors = client.exec_command("LC_ALL=C sudo -n true" if host.data.get("_sudo") else "true")
            if advice := advise_on_session(host.name, (output.read() + errors.read()).decode(errors="replace")):
                get_run().get_part(_AdviceByNode)[host.name] = advice

    gevent.joinall([gevent.spawn(examine, host) for host in hosts])


def advise_on_session(node: str, errors: str) -> str:
    """Return the advice for what sshd or sudo has printed in place of running a command, or an empty string."""
    if "password has expired" in errors:
        return f"the SSH user's password on {node} has expired; log in with ssh to change it"
    if "account is currently not available" in errors:
        return f"the SSH user on {node} has no login shell; give it one with usermod -s /bin/bash"
    if "a password is required" in errors:
        return f"sudo on {node} asks for a password; give the SSH user NOPASSWD in /etc/sudoers.d"
    return ""


def get_advice(nodes: Iterable[str]) -> dict[str, str]:
    """Return the advice for those of the nodes whose login has failed for a known reason."""
    return {node: advice for node in nodes if (advice := get_run().get_part(_AdviceByNode).get(node))}
