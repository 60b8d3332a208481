"""Log in to the cluster's nodes with OpenSSH, as the inventory describes. Unlike pyinfra, it offers a terminal."""

import os
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, cast

from webha_node.system.hints import TaskHint

_PROBE_SECONDS = 20.0
_OPTIONS = ("ConnectTimeout=5", "ServerAliveInterval=10", "LogLevel=ERROR")
# pyinfra's host data, and the option of OpenSSH that corresponds to each.
_OPTION_NAMES = {
    "ssh_user": "User",
    "ssh_port": "Port",
    "ssh_key": "IdentityFile",
    "ssh_known_hosts_file": "UserKnownHostsFile",
    "ssh_strict_host_key_checking": "StrictHostKeyChecking",
}
_ACTIVE = "@@webha-active"
_OUTPUT = "@@webha-output"  # anything before it comes from the login shell


class ConsoleError(Exception):
    """A reason why a command cannot run, as a sentence for the user."""


class ScriptError(ConsoleError):
    """A script has failed on a node. The message is its standard error."""


class InvalidSetupError(ConsoleError):
    """The folder or the command line does not allow the command, so no node was contacted."""


class UnsupportedNodeError(ConsoleError):
    """The nodes cannot be used in this way, although a pyinfra run might work."""


@dataclass(frozen=True)
class Login:
    """A node's name, and its data from the inventory."""

    name: str
    data: Mapping[str, Any]

    def build_command(self, script: str | None, *, terminal: bool = False, prompts: bool = False) -> list[str]:
        """Return the command that runs a shell script as root on the node, or a login shell for None."""
        if shutil.which("ssh") is None:
            raise UnsupportedNodeError("this command needs OpenSSH's ssh on this machine: apt install openssh-client")
        data = {"ssh_strict_host_key_checking": "accept-new", **self.data}
        options = [f"{option}={_quote_option(data[key])}" for key, option in _OPTION_NAMES.items() if data.get(key)]
        options += [*_OPTIONS, *([] if prompts else ["BatchMode=yes"])]
        options += ["IdentitiesOnly=yes"] if data.get("ssh_key") else []
        config = ["-F", str(Path(data["ssh_config_file"]).expanduser())] if data.get("ssh_config_file") else []
        sudo = (["sudo"] if terminal and prompts else ["sudo", "-n"]) if data.get("_sudo") else []
        remote = [*sudo, "sh", "-c", script] if script is not None else [*sudo, "-i"] if sudo else []
        return [
            *("ssh", *config, *(f"-o{option}" for option in options), "-t" if terminal else "-T", "-e", "none"),
            *("--", str(data.get("ssh_hostname") or self.name), *([shlex.join(remote)] if remote else [])),
        ]


def _quote_option(value: object) -> str:
    return '"' + str(value).replace("\\", "\\\\").replace('"', '\\"').replace("%", "%%") + '"'


def has_terminal() -> bool:
    """Return True if all three streams are a terminal. A remote terminal merges them, and alters binary data."""
    return all(map(os.isatty, (0, 1, 2)))


def run_attached(login: Login, script: str | None) -> int:
    """Run a script on a node with this process's streams, and return its exit code."""
    command = login.build_command(script, terminal=has_terminal(), prompts=True)
    process, received = subprocess.Popen(command), []  # noqa: S603 (every word is quoted)

    def disconnect(number: int, _frame: object) -> None:
        received.append(number)
        process.terminate()

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, disconnect)
    status = process.wait()
    return 128 + received[0] if received else status if status >= 0 else 128 - status


def find_active_node(
    logins: Sequence[Login], address: str, tests: Mapping[str, str], stdin: bytes = b""
) -> tuple[Login, set[str]]:
    """Return the node that has ``address``, and the names of the shell ``tests`` that succeed there.

    The tests can read ``stdin``. All nodes are asked at once, and none is waited for once the active one has answered.
    Raises ConsoleError.
    """
    checks = "".join(f"if {test}; then echo {name}; fi; " for name, test in tests.items())
    script = f"ip -o address show | grep -qF ' {address}/' || exit 0; {checks}echo {_ACTIVE}"
    processes = {login.name: start(login, script, stdin) for login in logins}
    failures = dict.fromkeys(processes, f"no answer within {_PROBE_SECONDS:.0f} s")
    deadline = time.monotonic() + _PROBE_SECONDS
    try:
        while (running := [login for login in logins if login.name in processes]) and time.monotonic() < deadline:
            for login in (login for login in running if processes[login.name].poll() is not None):
                process = processes.pop(login.name)
                output, errors = (text.decode(errors="replace") for text in process.communicate())
                if _ACTIVE in output.split():
                    return login, set(output.split()) & tests.keys()
                failures[login.name] = get_last_line(errors) if process.returncode else ""
            time.sleep(0.01)
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
    reasons = "".join(f"\n  {name}: {reason}" for name, reason in failures.items() if reason)
    if all(failures.values()):
        raise UnsupportedNodeError(
            f"cannot log in to any node with ssh. Check inventory.py; a key's passphrase needs ssh-add.{reasons}"
        )
    raise ConsoleError(f"no node that answers is the active one: run {TaskHint('status')}{reasons}")


def start(login: Login, script: str, stdin: bytes = b"") -> subprocess.Popen[bytes]:
    """Start a script on a node, with pipes for its output."""
    pipe = subprocess.PIPE
    command = login.build_command(script)
    process = subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe)  # noqa: S603 (every word is quoted)
    with suppress(BrokenPipeError), cast("IO[bytes]", process.stdin) as file:  # its exit code tells of a failure
        file.write(stdin)
    process.stdin = None
    return process


def run_private_script(login: Login, script: str) -> str:
    """Run a script that stays out of the process list, and return its output. Raises ConsoleError."""
    process = start(login, "sh -s", f"{{ echo {_OUTPUT}\n{script}\n}} < /dev/null\n".encode())
    output, errors = (text.decode(errors="replace") for text in process.communicate())
    _, has_logged_in, answer = output.partition(f"{_OUTPUT}\n")
    if not has_logged_in:
        raise ConsoleError(f"cannot log in to {login.name} as root or with sudo: {get_last_line(errors)}")
    if process.returncode:
        raise ScriptError(errors)
    return answer


def get_last_line(text: str) -> str:
    return text.strip().rpartition("\n")[2] or "ssh failed without a message"
