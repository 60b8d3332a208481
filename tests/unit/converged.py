"""A converged cluster that answers as real nodes did, for whole runs over the fake connector: what was sent to which
node, in order.
"""

import re
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import astuple, dataclass, field
from functools import cache
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

import pyinfra
import pyinfra_cli.cli
from pyinfra.api.config import Config
from pyinfra.api.connect import connect_all
from pyinfra.api.operations import run_ops
from pyinfra.api.state import BaseStateCallback, State, StateStage
from pyinfra.connectors.fake import FakeConnector
from pyinfra.connectors.util import CommandOutput, OutputLine
from pyinfra.context import ctx_config, ctx_inventory, ctx_state
from pyinfra_cli.util import load_deploy_file

import webha.cluster.cib
import webha.firewall.operations
import webha.firewall.state
import webha.run.summary
import webha.run.survey
import webha.secrets.keys
import webha.secrets.rotation
import webha.site.installation
from webha.hosts.decisions import END_MARKER
from webha.lock.commands import REPLY_ACQUIRED, REPLY_RELEASED
from webha.machine.operations import File, build_write_if_absent_command
from webha_node.acme.dns_check import LOCAL_SITE_ADDRESS
from webha_node.system.sql import hash_native_password

from .captured_facts import BARE, FACTS, text
from .fast_pyinfra import quick
from .prepared import NO_WEB_TIER, PLAIN_SITE, RESOURCES, RUNS, SECRETS, SYSTEM, _inventory, frame_answers
from .stubs import NAMES, ROOT, echo_marker, given

SUITE = "trixie"
INSTALL = "apt-get -q -y"
ADDRESSES = dict(zip(NAMES, ("10.0.0.133", "10.0.0.134", "10.0.0.135"), strict=True))
_FRAME = re.compile(r"@@webha-begin ([^']+)'")


def _framed(**answers: str | tuple[str, int]) -> str:
    return frame_answers(answers)


_FIXED = {
    ("distribution",): SYSTEM.format(release=13),
    ("unit", "configured", "running"): _framed(
        unit="ActiveState=active\nUnitFileState=enabled", configured="a1", running="a1"
    ),
    tuple(RESOURCES): frame_answers(RESOURCES),
    tuple(NO_WEB_TIER): frame_answers(NO_WEB_TIER | {"deployed": ""}),  # the captured nodes run mod_php
    **{tuple(answers): frame_answers(answers) for answers in PLAIN_SITE},
    ("grants",): _framed(grants="GRANT ALL PRIVILEGES ON *.* TO `x`@`localhost`"),
    ("paths",): _framed(paths=""),
    ("vip network",): _framed(**{"vip network": "route 10.0.0.250 dev eth0\n2: eth0: <BROADCAST,UP>"}),
    ("page",): _framed(page="200 hacloud"),
}


def _directories(paths: tuple[str, ...]) -> str:
    mode = "2775" if paths[0].startswith("/var/www") else "750"
    return _framed(**dict.fromkeys(paths, f"{mode} www-data:www-data"), paths="\n".join(paths))


@cache
def _captured() -> dict[tuple[str, ...], str]:
    """The names of the questions of each fact to what a node said."""
    return {
        tuple(_FRAME.findall(fact().command(**arguments))): text(SUITE, name)
        for name, (fact, arguments) in FACTS.items()
        if name not in ("status", "belongings", "project")
    }


@cache
def _of_no_program() -> dict[tuple[str, ...], str]:
    """The same of facts that a node cannot tell before a deploy has installed the program that does."""
    facts = {name: FACTS[name] for name in ("account", "cib", "http", "pool")}
    return {
        tuple(_FRAME.findall(fact().command(**arguments))): text(BARE[0], name)
        for name, (fact, arguments) in facts.items()
    }


def _of_the_lock(command: str) -> str:
    """Return what a node answers where ``command`` takes the lock or gives it back; else nothing."""
    return next((said for said in (REPLY_ACQUIRED, REPLY_RELEASED) if f"\necho {said}\n" in command), "")


@dataclass
class Cluster:
    """What the nodes say. ``files``: (node, path) to what lies there; ``before``: called with the node and the text
    before each command.
    """

    files: dict[tuple[str, str], File] = field(default_factory=dict)
    sent: list[tuple[str, str]] = field(default_factory=list)
    before: Callable[[str, str], None] = lambda _name, _text: None
    missing: set[tuple[str, str]] = field(default_factory=set)  # node and package
    absent: set[tuple[str, str]] = field(default_factory=set)  # node and path of a file
    locks: dict[str, str] = field(default_factory=dict)
    bare: bool = False  # whether programs that a deploy installs are not there yet
    configuration: str = ""  # Pacemaker's
    secrets: TemporaryDirectory[str] = field(default_factory=TemporaryDirectory)  # the control machine's

    def forget(self) -> None:
        """Be as it was when nothing had been asked."""
        self.before, self.missing, self.absent, self.bare = lambda _name, _text: None, set(), set(), False
        self.sent.clear()
        self.locks.clear()

    def changes(self) -> list[str]:
        """Return what was sent that is no question, and neither takes nor gives back the lock."""
        return [text for _, text in self.sent if "webha-begin" not in text and not _of_the_lock(text)]

    def say(self, name: str, command: str) -> str:
        """Return what the node ``name`` prints."""
        if " xargs -P " in command:  # many at once: webha.ground.probe.build_batch_script
            words = shlex.split(command.partition("|| exit 1\n")[2].partition("\nls | ")[0])
            said = {number: self.say(name, one) for one, number in zip(words[2::5], words[4::5], strict=True)}
            return "".join(f"{number}.said:{line}\n" for number, text in said.items() for line in text.splitlines())
        questions = tuple(_FRAME.findall(command))
        played = {
            ("lock", "journal"): self._runs,
            ("files", "paths"): self._files,
            ("packages", "audit", "block"): self._packages,
            ("units", "drop-ins"): self._units,
        }.get(questions)
        if said := _of_the_lock(command):
            self.locks[name] = command.splitlines()[-1] if said == REPLY_ACQUIRED else ""
            return said
        if INSTALL in command:
            self.missing = {(node, one) for node, one in self.missing if node != name}
        if self.bare and questions in _of_no_program():
            return _of_no_program()[questions]
        if played:
            return played(name, command)
        if questions and questions[0].startswith("/"):
            return _directories(questions[:-1])
        return _FIXED.get(questions) or self._as_captured(name, questions)

    def _runs(self, name: str, _command: str) -> str:
        return _framed(lock=self.locks[name], journal="") if self.locks.get(name) else RUNS

    def _as_captured(self, name: str, questions: tuple[str, ...]) -> str:
        said = _captured().get(questions, "")
        if questions[:1] == ("os",):
            now = re.sub(r"(?<=begin clock\n)[0-9.]+", str(time.time()), said)
            return now.replace(ADDRESSES[NAMES[0]], ADDRESSES[name])
        if questions == ("hosts", "template"):
            return said.replace(END_MARKER, f"{LOCAL_SITE_ADDRESS} www.gonzalonazareno.com\n{END_MARKER}")
        if "pool" in questions:  # a node does not name itself among its peers
            said = re.sub(rf"\b{name}\b(?=</hostname>)", NAMES[0], said)
        if "privileges" in questions:
            said = re.sub(r"\*[0-9A-F]{40}", hash_native_password(SECRETS["WEBHA_DRUPAL_DB_PASSWORD"]), said)
        if "modules" in questions:
            return said.replace("begin modules\n", "begin modules\nssl.load\n").replace(
                "begin confs\n", "begin confs\nwebha-server.conf\n"
            )
        if "in force" in questions and (rules := self.files.get((name, webha.firewall.state.RULES_FILE))):
            return re.sub(
                r"(begin text\n).*?(\n*@@webha-end text)",
                lambda one: f"{one[1]}{rules.content}\n{one[2]}",
                said,
                flags=re.DOTALL,
            )
        if questions == ("cib",) and self.configuration:
            return re.sub("<configuration>.*</configuration>", lambda _: self.configuration, said, flags=re.DOTALL)
        if "certificates" in questions:  # of another authority than this run's
            said = re.sub(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n", "", said, flags=re.DOTALL)
        return said

    def _files(self, name: str, command: str) -> str:
        paths = shlex.split(re.search(r"for f in (.*?); do", command)[1])
        said = []
        for path in paths:
            file = None if (name, path) in self.absent else self.files.get((name, path))
            said.append(
                "absent" if file is None else f"{file.mode} {file.owner}\n{sha256(file.raw).hexdigest()}  -\nours"
            )
        return _framed(files="\n".join(said), paths="\n".join(paths))

    def _packages(self, name: str, command: str) -> str:
        names = shlex.split(re.search(r"Package}\\n' (.*?)\n", command)[1])
        return _framed(
            packages="\n".join(f"ii  {one}" for one in names if (name, one) not in self.missing),
            audit="",
            block=("", 1),
        )

    def _units(self, _name: str, command: str) -> str:
        names = shlex.split(re.search(r"DropInPaths -- (.*?)\n", command)[1])
        block = "Id={}\nLoadState=loaded\nActiveState=active\nUnitFileState=enabled\nNeedDaemonReload=no\nDropInPaths="
        return _framed(units="\n\n".join(map(block.format, names)), **{"drop-ins": ""})


class Node(FakeConnector):
    """Asks its class's cluster."""

    cluster: Cluster

    def run_shell_command(self, command: Any, **_arguments: Any) -> tuple[bool, CommandOutput]:
        raw = command if isinstance(command, str) else f"{command.get_raw_value()}\n{given(command)}"
        self.cluster.before(self.host.name, raw)
        self.cluster.sent.append((self.host.name, raw))
        said = self.cluster.say(self.host.name, raw)
        return True, CommandOutput([OutputLine("stdout", line) for line in (*echo_marker(raw), *said.splitlines())])


def learned() -> Cluster:
    """Return a cluster that has all that a deploy brings."""
    cluster = Cluster()
    with _learning(cluster):
        run(cluster)
    cluster.forget()
    return cluster


@contextmanager
def _learning(cluster: Cluster) -> Iterator[None]:
    """Have the nodes hold whatever a run would place."""

    def same(self: File, _state: Any) -> bool:
        cluster.files[pyinfra.host.name, self.path] = self
        return False

    def noted(*arguments: Any) -> File:
        file = File(*arguments)
        cluster.files[pyinfra.host.name, file.path] = file
        return file

    merged = webha.cluster.cib.merge_desired_objects

    def kept(live: Any, wanted: Any) -> tuple[str, list[str]]:
        cluster.configuration, _ = merged(live, wanted)
        return cluster.configuration, []

    with (
        patch.object(File, "needs_update", same),
        patch.object(webha.firewall.operations, "File", noted),
        patch.object(
            webha.site.installation,
            "build_write_if_absent_command",
            lambda file: build_write_if_absent_command(noted(*astuple(file))),
        ),
        patch.object(webha.cluster.cib, "merge_desired_objects", kept),
    ):
        yield


class Beginnings(BaseStateCallback):
    """Calls ``tell`` with the name of each operation as it begins on the nodes, when all that is asked before was
    asked.
    """

    def __init__(self, tell: Callable[[str], None]) -> None:
        self.tell = tell

    def operation_host_start(self, state: State, _host: Any, op_hash: str) -> None:
        self.tell(next(iter(state.get_op_meta(op_hash).names)).rpartition("| ")[2])


def run(
    cluster: Cluster,
    file: str = "deploy.py",
    *,
    yes: bool = True,
    begins: Callable[[str], None] = lambda _name: None,
    **overrides: Any,
) -> State:
    """Run a deploy file as ``pyinfra -y`` does; without ``yes`` its changes are looked for first."""
    inventory = _inventory(ROOT, overrides, "", RUNS, control=True)
    for host in inventory:
        host.connector_cls = type("Node", (Node,), {"cluster": cluster})
    state = State(inventory, Config(), check_for_changes=not yes)
    state.cwd = str(ROOT)
    state.callback_handlers.append(Beginnings(begins))
    contexts = [(ctx_state, state), (ctx_inventory, inventory), (ctx_config, state.config)]
    before = [context.get() for context, _ in contexts]
    for context, value in contexts:
        context.set(value)
    try:
        with (
            quick(),
            patch.object(webha.secrets.keys, "SECRETS_DIR", Path(cluster.secrets.name)),
            patch.object(pyinfra, "is_cli", new=True),
            patch.dict(webha.run.survey._collected_answers, clear=True),
            patch.object(webha.run.summary, "_register_exit_handler"),
            patch.dict("os.environ", {"PYINFRA_PROGRESS": "off", **SECRETS}),
        ):
            state.set_stage(StateStage.Connect)
            connect_all(state)
            state.set_stage(StateStage.Prepare)
            load_deploy_file(state, str(ROOT / file))
            if not yes:  # and a person presses Enter
                pyinfra_cli.cli.print_meta(state)
            state.set_stage(StateStage.Execute)
            run_ops(state)
            state.set_stage(StateStage.Disconnect)
            pyinfra_cli.cli.disconnect_all(state)
    finally:
        for (context, _), value in zip(contexts, before, strict=True):
            context.set(value)
    return state
