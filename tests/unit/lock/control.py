"""pyinfra's real command line against three fake nodes. Each node is a directory, and its commands run locally.

Marker files change a node's behaviour. With ``gone``, every command hangs. With ``slow``, writing the lock takes 3 s.
With ``powerless``, commands do not run as root. A node's lock is ``NODE/webha/lock``.
"""

import atexit
import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from select import select
from tempfile import TemporaryFile

from ..stubs import NAMES, ROOT

CONFIG = """
import os
from pathlib import Path

import gevent
from gevent import subprocess
from pyinfra import config
from pyinfra.api.command import StringCommand
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import CommandOutput, OutputLine

import webha.run.deploy_lock

config.FAIL_PERCENT = 0
webha.run.deploy_lock.RELEASE_TIMEOUT_SECONDS = 2
webha.run.deploy_lock.MIN_RECHECK_SECONDS = webha.run.deploy_lock.RECHECK_FACTOR = 0
NODES = Path(os.environ["NODES"])


def run(self, command, print_output=False, print_input=False, **arguments):
    folder = NODES / self.host.name
    text = command.get_raw_value() if isinstance(command, StringCommand) else command
    with (folder / "commands").open("a") as file:
        file.write(text + "\\\\n")
    if (folder / "gone").exists():
        gevent.sleep(3600)
    if (folder / "slow").exists() and "base64 -d >" in text:
        gevent.sleep(3)
    text = text.replace("/var/lib", str(folder)).replace('[ "$(id -u)" = 0 ]', f"[ ! -e {folder}/powerless ]")
    done = subprocess.run(
        ["sh", "-c", text], input=f"{arguments.get('_stdin') or ''}\\\\n", capture_output=True, text=True, cwd=folder
    )
    lines = [OutputLine("stdout", one) for one in done.stdout.splitlines()]
    lines += [OutputLine("stderr", one) for one in done.stderr.splitlines()]
    return done.returncode == 0, CommandOutput(lines)


SSHConnector.run_shell_command = run
SSHConnector.connect = lambda self: None
""".replace("\\\\n", "\\n")
INVENTORY = f"nodes = {[(name, {'ssh_hostname': f'10.0.0.{133 + number}'}) for number, name in enumerate(NAMES)]}\n"
DATA = """
vip, vip_netmask, domain, cluster_name = "10.0.0.250", 24, "lan", "hacloud"
"""
# One operation that changes all nodes, one that changes nothing, and the operations that a test adds.
TASK = """
from pathlib import Path

from gevent import sleep
from pyinfra.context import host
from pyinfra.api.operation import operation
from webha.ground import shell
from webha.run import context, deploy_lock

nodes = context.start_run()


@operation()
def still():
    host.noop("as it should be")
    return
    yield


@operation()
def refuses():
    yield shell.build_refusal("it is somebody's")


@operation()
def says(command):
    yield shell.build_command("sh", "-c", command)


@operation()
def waits(file):
    while not Path(file).exists():
        sleep(0.05)
    host.noop("it has come")
    return
    yield


still(name="Nothing to do")
"""
CHANGE = 'says(name="A change", command="touch changed")\n'
LASTS = 'says(name="It lasts", command="touch begun; until [ -e ../go ]; do sleep 0.05; done")\n'


@dataclass
class Ended:
    """A run that has ended."""

    code: int
    out: str
    err: str


@cache
def _server(module: str) -> socket.socket:
    client_end, server_end = socket.socketpair()
    with server_end:
        server = subprocess.Popen(
            [sys.executable, "-P", "-m", module, str(server_end.fileno())],
            pass_fds=[server_end.fileno()],
            env={**os.environ, "PYINFRA_PROGRESS": "off", "PYTHONPATH": f"{ROOT / 'src'}:{ROOT}"},
        )

    @atexit.register
    def end() -> None:
        client_end.close()
        server.wait()

    return client_end


class Run:
    """A run of pyinfra's command line in its own process, with an interface like subprocess.Popen."""

    def __init__(self, folder: Path, nodes: Path, *words: str, server: str = f"{__package__}.pyinfra_server") -> None:
        self.returncode: int | None = None
        self._outputs = [TemporaryFile("w+"), TemporaryFile("w+")]  # noqa: SIM115 (open as long as the run)
        typed, self._stdin_pipe = os.pipe()
        self._status_pipe, status_pipe = os.pipe()
        request = {"folder": str(folder), "nodes": str(nodes), "words": words}
        socket.send_fds(
            _server(server),
            [json.dumps(request).encode()],
            [typed, *(stream.fileno() for stream in self._outputs), status_pipe],
        )
        os.close(typed)
        os.close(status_pipe)
        self.pid = self._read_number()

    def _read_number(self) -> int:
        text = b""
        while not text.endswith(b"\n"):
            more = os.read(self._status_pipe, 1)
            assert more, "the server has ended"
            text += more
        return int(text)

    def poll(self) -> int | None:
        return self._wait(0)

    def _wait(self, seconds: float) -> int | None:
        if self.returncode is None and select([self._status_pipe], [], [], seconds)[0]:
            self.returncode = self._read_number()
            os.close(self._status_pipe)
        return self.returncode

    def send_signal(self, signal_number: int) -> None:
        if self.poll() is None:
            os.kill(self.pid, signal_number)

    def communicate(self, typed: str = "", timeout: float = 60) -> tuple[str, str]:
        with suppress(BrokenPipeError), open(self._stdin_pipe, "w") as file:  # noqa: PTH123 (a file descriptor)
            file.write(typed)
        assert self._wait(timeout) is not None, f"it has not ended within {timeout} s"
        for stream in self._outputs:
            stream.seek(0)
        return self._outputs[0].read(), self._outputs[1].read()


class Control:
    """A control machine's folder, from which the three nodes are deployed."""

    def __init__(self, place: Path, nodes: Path) -> None:
        self.place, self.nodes = place, nodes
        (place / "group_data").mkdir(parents=True)
        for name, text in {"config": CONFIG, "inventory": INVENTORY, "group_data/all": DATA}.items():
            (place / f"{name}.py").write_text(text)
        for name in NAMES:
            (nodes / name).mkdir(parents=True, exist_ok=True)

    def start(self, body: str = CHANGE, *words: str, yes: bool = True) -> Run:
        (self.place / "task.py").write_text(TASK + body)
        return Run(self.place, self.nodes, "inventory.py", "task.py", *(["-y"] if yes else []), *words)

    def run(self, body: str = CHANGE, *words: str, yes: bool = True, typed: str = "") -> Ended:
        return ended(self.start(body, *words, yes=yes), typed)

    def held(self, more: str = "") -> Run:
        """Start a run that holds the lock in an operation that lasts until :meth:`go`, followed by ``more``."""
        run = self.start(LASTS + more)
        eventually(lambda: all((self.nodes / name / "begun").exists() for name in NAMES), run)
        return run

    def go(self) -> None:
        (self.nodes / "go").touch()

    def locks(self) -> list[str]:
        """Return the nodes with a lock."""
        return [name for name in NAMES if (self.nodes / name / "webha/lock").exists()]

    def journal(self, name: str = NAMES[0]) -> list[str]:
        path = self.nodes / name / "webha/journal"
        return path.read_text().splitlines() if path.exists() else []


def ended(run: Run, typed: str = "") -> Ended:
    out, err = run.communicate(typed, timeout=60)
    return Ended(run.returncode, out, err)


def killed(run: Run, signal_number: int = signal.SIGKILL) -> Ended:
    run.send_signal(signal_number)
    return ended(run)


def eventually(condition: Callable[[], bool], run: Run) -> None:
    end = time.monotonic() + 30
    while not condition():
        assert run.poll() is None, run.communicate()
        assert time.monotonic() < end
        time.sleep(0.05)
