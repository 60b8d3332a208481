"""Three nodes for the table of outcomes: they answer as a deployed cluster did, but for one fault.

A login that fails and a connection that ends are real, on the loopback interface. The rest is simulated.
"""

import atexit
import json
import pickle
import re
import socket
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import gevent
import paramiko
from paramiko.common import AUTH_FAILED, AUTH_SUCCESSFUL, OPEN_SUCCEEDED
from pyinfra.connectors.ssh import SSHConnector
from pyinfra.connectors.util import CommandOutput, OutputLine

from webha.cluster.facts import Cluster as ClusterFact
from webha.galera.facts import Galera
from webha.gluster.facts import Gluster
from webha.ground.manifest import NODE_ARCHIVE, NODE_VALUES_FILE
from webha.lock.commands import REPLY_ACQUIRED, REPLY_RELEASED

from ..captured_facts import BARE, FACTS, read_capture
from ..converged import ADDRESSES, SUITE, Cluster, record_deployed_state
from ..lock.runs import encoded, run
from ..prepared import frame_answers
from ..refusals.nodes import answer
from ..stubs import NAMES, echo_marker, get_stdin

REASON = "the node's own reason"
DRUSH_OUTPUT = "\n".join(["In Preflight.php line 3:", "", "  see tasks/site.py --data confirm=x", "", "." * 400])
OLD_RELEASE, RELEASE = "2.0.0-aaaaaaaa", "3.0.0-bbbbbbbb"
EVENTS_FILE = "events"  # in the cluster's folder: a line for each command that changes something
_PROGRAM_CALL = re.compile(rf"python3 (-Iu )?{NODE_ARCHIVE} (?!departure)|systemctl start --no-block webha-backup")
_log_in, _run_over_ssh = SSHConnector.connect, SSHConnector.run_shell_command
_POINT = {"point": "0a1b2c3d", "node": NAMES[0], "when": 2, "seconds": 1, "files": 1, "rows": 1, "size": 1, "added": 1}
_SNAPSHOT = {"id": _POINT["point"], "time": "2026-01-01T03:00:00Z", "hostname": "hacloud", "tags": ["webha"]}
_FIXED_ANSWERS = (
    {"plan": 'done {"packages": ["libssl3"], "units": [], "machine": ""}'},
    {"state": "inactive", "said": f"refused: {REASON}"},
    {"program values": ""},
    {"snapshots": f"/srv/share/points\n{json.dumps([_SNAPSHOT])}", "until": ("", 1)},
)
# What a command prints that contains these words.
_OUTPUTS = {
    '"do": "repair"': "The bricks have the same names and sizes.",
    "date +%s.%N > ": "1\n{}",
    "systemctl is-active webha-backup": f"inactive\n{json.dumps({'last': _POINT | {'why': ''}})}",
    '"do": "save"': _POINT["point"],
    '"do": "export"': "/var/tmp/export.tar",  # noqa: S108 (on the node)
    '"do": "drush"': DRUSH_OUTPUT,
    '"do": "list-uploads"': "{}",
    '"do": "look"': "done []",
    '"do": "restore"': "the previous state is saved as the restore point 4e5f6a7b\nrestored the file",
    '"do": "rollback"': json.dumps({"running": OLD_RELEASE, "before": RELEASE, "why": ""}),
}


@dataclass(frozen=True)
class Fault:
    """What is wrong with the nodes. ``refuses``, ``fails`` and ``drops`` happen when a node is asked to do the job."""

    down: tuple[str, ...] = ()
    wrong_key: tuple[str, ...] = ()
    is_locked: bool = False
    refuses: bool = False
    fails: bool = False
    drops: bool = False
    drops_early: bool = False  # it answers only the checks for the lock and an eviction
    state: str = ""  # a file with what a deploy has put on the nodes; the first run creates it
    version: str = ""  # of the nodes' programs
    evicted: tuple[str, ...] = ()


class Nodes(Cluster):
    """The cluster with a ``fault``. Its job is the first node program if ``runs_program``, or else the first change."""

    def __init__(self, fault: Fault, runs_program: bool) -> None:
        super().__init__(locks=dict.fromkeys(NAMES, encoded(run().file_content)) if fault.is_locked else {})
        self.fault, self.runs_program = fault, runs_program
        self.logins: dict[str, gevent.Greenlet] = {}  # to the nodes that drop out
        self.version = fault.version
        if fault.state and Path(fault.state).exists():
            self.files, self.configuration = pickle.loads(Path(fault.state).read_bytes())  # noqa: S301 (our own file)
        elif fault.state:
            self._recording = ExitStack()
            self._recording.enter_context(record_deployed_state(self))
            atexit.register(lambda: Path(fault.state).write_bytes(pickle.dumps((self.files, self.configuration))))

    def install(self) -> None:
        """Take the place of SSH in this process."""
        build_arguments = SSHConnector.make_paramiko_kwargs
        failing = (*self.fault.down, *self.fault.wrong_key)

        def redirect(connector: SSHConnector) -> dict[str, Any]:
            name = connector.host.name
            port = _open_port(None if name in self.fault.down else _Server(name not in self.fault.wrong_key))
            return build_arguments(connector) | {"hostname": "127.0.0.1", "port": port}

        sys.addaudithook(_allow_only_loopback)
        SSHConnector.make_paramiko_kwargs = redirect
        SSHConnector.connect = lambda self: _log_in(self) if self.host.name in failing else None
        SSHConnector.run_shell_command = lambda connector, command, **_: self.run(connector, command)

    def run(self, connector: SSHConnector, command: Any) -> tuple[bool, CommandOutput]:
        gevent.sleep(0)
        name = connector.host.name
        script = command if isinstance(command, str) else f"{command.get_raw_value()}\n{get_stdin(command)}"
        is_change = not any(word in script for word in ("webha-begin", REPLY_ACQUIRED, REPLY_RELEASED))
        is_job = is_change and (not self.runs_program or _PROGRAM_CALL.search(script) is not None)
        if is_change:
            _record(json.dumps([is_job, f"{name}: {script}"]))
        is_gone = not re.search("webha-begin (lock|evicted)", script) if self.fault.drops_early else name in self.logins
        if is_gone or (is_job and self.fault.drops):
            if name not in self.logins:
                self.logins[name] = gevent.spawn(_log_in, connector)
            self.logins[name].get()
            return _run_over_ssh(connector, "true")
        # These jobs run in a unit, and report through a file.
        if is_job and self.fault.refuses and not re.search("systemd-run|--no-block", script):
            return False, _build_output("stderr", f"refused: {REASON}")
        output = _build_output("stdout", "\n".join([*echo_marker(script), self.say(name, script)]))
        if is_job and self.fault.fails:
            return False, CommandOutput([*output, OutputLine("stderr", "drush exited with status 2")])
        return True, output

    def say(self, name: str, command: str) -> str:
        questions = re.findall(r"""(?<!")'@@webha-begin ([^']+)'""", command)
        if " xargs -P " in command:
            return super().say(name, command)
        if "| awk -v d=$d" in command:
            return self._answer_parallel_probe(name, questions)
        if questions == ["program values"] and (values := self.files.get((name, NODE_VALUES_FILE))):
            return frame_answers({"program values": values.content})
        known = (*_FIXED_ANSWERS, {"evicted": "".join(set(self.fault.evicted) - {name})})
        if fixed := next((answers for answers in known if list(answers) == questions), None):
            return frame_answers(fixed)
        if "placed" in questions:
            return _describe_releases(name)
        output = next((output for words, output in _OUTPUTS.items() if words in command), "")
        if questions or not output:
            output = super().say(name, command)
        if "privileges" in questions and "app=wordpress" in " ".join(sys.argv):
            output = answer("", instead=output, release='{"app": "wordpress"}', settings="ours")
        return output

    def _answer_parallel_probe(self, name: str, questions: list[str]) -> str:
        if "debts" not in questions:
            return read_capture(SUITE, "status") if "claimants" in questions else read_capture(BARE[0], "belongings")
        parts = {
            "galera": self.say(name, Galera().command()),
            "cluster": self.say(name, ClusterFact().command()),
            "gluster": self.say(name, Gluster().command(**FACTS["gluster"][1])),
            "debts": frame_answers({"bricks": "", "owed": ""}),
        }
        answers = dict.fromkeys(questions, "") | {
            question: re.sub(r"(?m)^", "|", self._hide_down_nodes(part)) for question, part in parts.items()
        }
        return frame_answers(answers)

    def _hide_down_nodes(self, output: str) -> str:
        for name in (*self.fault.down, *self.fault.evicted):
            output = output.replace(f",{ADDRESSES[name]}:3306", "")
            output = re.sub(rf'(<node name="{name}" id="\d+" online=)"true"', r'\1"false"', output)
            output = re.sub(rf"(>{name}</hostname>\s*</hostnames>\s*<connected>)1", r"\g<1>0", output)
        return output


def _describe_releases(name: str) -> str:
    """Return the answer of a node whose site was updated once. The first node is active."""
    journal = json.dumps({"phase": "done", "old": OLD_RELEASE, "new": RELEASE, "schema": False})
    placed = f"{RELEASE}.json\n{OLD_RELEASE}.json\n.journal.json"
    volume = {"running": f".webha-releases/{RELEASE}", "top": "", "placed": placed, "journal": journal, "told": RELEASE}
    return answer("releases", SUITE, **volume, holds=("", int(name != NAMES[0])))


def _build_output(stream: str, output: str) -> CommandOutput:
    return CommandOutput([OutputLine(stream, line) for line in output.splitlines()])


def _record(event: str) -> None:
    with Path(EVENTS_FILE).open("a") as file:
        file.write(f"{event}\n")


def _allow_only_loopback(event: str, arguments: tuple[Any, ...]) -> None:
    """The inventory's addresses may belong to real machines."""
    assert event != "socket.connect" or arguments[1][0] == "127.0.0.1", arguments


class _Server(paramiko.ServerInterface):
    """An SSH server that rejects every key, or else closes the connection while its first command runs."""

    def __init__(self, accepts_keys: bool) -> None:
        self.accepts_keys = accepts_keys

    def get_allowed_auths(self, _username: str) -> str:
        return "publickey"

    def check_auth_publickey(self, _username: str, _key: paramiko.PKey) -> int:
        return AUTH_SUCCESSFUL if self.accepts_keys else AUTH_FAILED

    def check_channel_request(self, _kind: str, _channel_id: int) -> int:
        return OPEN_SUCCEEDED

    def check_channel_exec_request(self, channel: paramiko.Channel, _command: bytes) -> bool:
        gevent.spawn_later(0.02, channel.get_transport().close)
        return True


def _open_port(server: _Server | None) -> int:
    """Return a loopback port on which ``server`` answers once, or one that refuses connections."""
    listener = socket.socket()
    listener.bind(("127.0.0.1", 0))

    def serve() -> None:
        if server:
            transport = paramiko.Transport(listener.accept()[0])
            transport.add_server_key(paramiko.ECDSAKey.generate())
            transport.start_server(server=server)
        gevent.sleep(60)  # keeps the port
        listener.close()

    if server:
        listener.listen()
    gevent.spawn(serve)
    return listener.getsockname()[1]
