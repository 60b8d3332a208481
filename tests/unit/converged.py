"""A fake converged cluster for full runs. It replays output captured on real nodes and records each command."""

import re
import shlex
import time
from base64 import b64decode, b64encode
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
from webha.apache.state import list_required_modules
from webha.backup.manifest import ENVIRONMENT_PATH
from webha.hosts.decisions import END_MARKER
from webha.lock.commands import REPLY_ACQUIRED, REPLY_RELEASED
from webha.machine.operations import File, build_write_if_absent_command
from webha.settings.schema import Settings
from webha_node.acme.dns_check import LOCAL_SITE_ADDRESS
from webha_node.backup.record import DEPLOYMENT_DIR
from webha_node.bricks import durability
from webha_node.site.apps import DRUPAL
from webha_node.site.layout import RELEASES_DIR
from webha_node.site.ownership import list_inner_fences
from webha_node.system.sql import hash_native_password

from .captured_facts import BARE, FACTS, read_capture
from .fast_pyinfra import speed_up_pyinfra
from .prepared import (
    DEPLOYED_WEB_TIER,
    NO_RECORD,
    NO_SITE_SERVICES,
    PLAIN_SITE,
    RESOURCES,
    RUNS,
    SECRETS,
    SEPARATE_DISKS,
    SYSTEM,
    _inventory,
    frame_answers,
)
from .stubs import NAMES, ROOT, echo_marker, get_stdin

SUITE = "trixie"
INSTALL = "apt-get -q -y"
WRITES_RECORD = ".deployment*.new"
ADDRESSES = dict(zip(NAMES, ("10.0.0.133", "10.0.0.134", "10.0.0.135"), strict=True))
_UID = Settings({}).site.uid
_FRAME = re.compile(r"@@webha-begin ([^']+)'")


def _frame(**answers: str | tuple[str, int]) -> str:
    return frame_answers(answers)


_FIXED = {
    ("distribution",): SYSTEM.format(release=13),
    ("unit", "configured", "running"): _frame(
        unit="ActiveState=active\nUnitFileState=enabled", configured="a1", running="a1"
    ),
    tuple(RESOURCES): frame_answers(RESOURCES),
    tuple(DEPLOYED_WEB_TIER): frame_answers(DEPLOYED_WEB_TIER | {"sites": "main", "php": "main::8.4"}),
    tuple(NO_SITE_SERVICES): frame_answers(
        NO_SITE_SERVICES
        | {"users": f"webha-main:{_UID}:pyinfra-webha site", "groups": f"www-data:33:\nwebha-main:{_UID}:www-data"}
    ),
    ("account limits",): frame_answers({"account limits": "0\ndrupal"}),
    tuple(SEPARATE_DISKS): frame_answers(SEPARATE_DISKS),
    ("proxy",): _frame(proxy="current"),
    **{tuple(answers): frame_answers(answers) for answers in PLAIN_SITE},
    ("grants",): _frame(grants="GRANT ALL PRIVILEGES ON *.* TO `x`@`localhost`"),
    ("paths",): _frame(paths=""),
    ("vip network",): _frame(**{"vip network": "route 10.0.0.250 dev eth0\n2: eth0: <BROADCAST,UP>"}),
    ("page",): _frame(page="200 hacloud"),
}


def _describe_directories(paths: tuple[str, ...]) -> str:
    is_fence = paths[0].endswith(RELEASES_DIR) and len(paths) == len(list_inner_fences(DRUPAL))
    state = "550 www-data:webha-main" if is_fence else "2775 webha-main:webha-main"
    return _frame(**dict.fromkeys(paths, state), paths="\n".join(paths))


@cache
def _load_captures() -> dict[tuple[str, ...], str]:
    """Map each fact's section names to its captured output, whose brick is made synchronous."""
    return {
        tuple(_FRAME.findall(fact().command(**arguments))): read_capture(SUITE, name).replace(
            "begin known\n", f"begin known\n{durability.MARKER_NAME}\n"
        )
        for name, (fact, arguments) in FACTS.items()
        if name not in ("status", "belongings", "project")
    }


@cache
def _load_bare_captures() -> dict[tuple[str, ...], str]:
    """Map section names to a bare node's output, for facts whose program a deploy has yet to install."""
    facts = {name: FACTS[name] for name in ("account", "cib", "http", "pool")}
    return {
        tuple(_FRAME.findall(fact().command(**arguments))): read_capture(BARE[0], name)
        for name, (fact, arguments) in facts.items()
    }


def _update_apache_capture(output: str) -> str:
    """Give the captured Apache, which ran mod_php without TLS, the modules and configuration of a new cluster."""
    modules = list_required_modules((), encrypted=True, cached=True)
    enabled = "".join(f"{name}.load\n" for name in modules)
    output = re.sub(r"(?m)^(mpm_prefork|php[\d.]+)\.(conf|load)\n", "", output)
    output = output.replace("ServerMPM: prefork", "ServerMPM: event")
    output = output.replace("begin modules\n", f"begin modules\n{enabled}")
    return output.replace("begin confs\n", "begin confs\nwebha-server.conf\n")


def _update_gluster_capture(output: str) -> str:
    """Give the captured volume the timeouts of a new cluster."""
    profile = Settings.failovers[Settings.failover]
    for option, value in (profile["gluster_options"] | Settings.gluster_options).items():
        output = re.sub(rf"(<name>{option}</name>\s*<value>)[^<]*", rf"\g<1>{value}", output)
    return output


def _get_lock_reply(command: str) -> str:
    """Return a node's reply if ``command`` acquires or releases the lock, and an empty string otherwise."""
    return next((reply for reply in (REPLY_ACQUIRED, REPLY_RELEASED) if f"\necho {reply}\n" in command), "")


@dataclass
class Cluster:
    """The state of the fake nodes.

    ``files`` maps (node, path) to a file. ``before`` is called with the node and the command before each command runs.
    """

    files: dict[tuple[str, str], File] = field(default_factory=dict)
    sent: list[tuple[str, str]] = field(default_factory=list)
    before: Callable[[str, str], None] = lambda _name, _text: None
    missing: set[tuple[str, str]] = field(default_factory=set)  # node and package
    absent: set[tuple[str, str]] = field(default_factory=set)  # node and path of a file
    locks: dict[str, str] = field(default_factory=dict)
    bare: bool = False  # whether programs that a deploy installs are not there yet
    configuration: str = ""  # Pacemaker's
    version: str = ""  # of the nodes' programs
    secrets: TemporaryDirectory[str] = field(default_factory=TemporaryDirectory)  # the control machine's

    def forget(self) -> None:
        """Clear the recorded commands, the locks and the injected differences."""
        self.before, self.missing, self.absent, self.bare = lambda _name, _text: None, set(), set(), False
        self.sent.clear()
        self.locks.clear()

    def changes(self) -> list[str]:
        """Return the commands that were sent, except fact queries and those for the lock and the record."""
        others = [text for _, text in self.sent if "webha-begin" not in text and WRITES_RECORD not in text]
        return [text for text in others if not _get_lock_reply(text)]

    def say(self, name: str, command: str) -> str:
        """Return the output of ``command`` on the node ``name``."""
        if " xargs -P " in command:  # many at once: webha.ground.probe.build_batch_script
            words = shlex.split(command.partition("|| exit 1\n")[2].partition("\nls | ")[0])
            output = {number: self.say(name, script) for script, number in zip(words[2::5], words[4::5], strict=True)}
            return "".join(f"{number}.said:{line}\n" for number, text in output.items() for line in text.splitlines())
        sections = tuple(_FRAME.findall(command))
        handler = {
            ("lock", "journal"): self._runs,
            ("files", "paths"): self._files,
            ("packages", "audit", "block"): self._packages,
            ("units", "drop-ins"): self._units,
            **dict.fromkeys(map(tuple, NO_RECORD), self._private_files),
        }.get(sections)
        if output := _get_lock_reply(command):
            self.locks[name] = command.splitlines()[-1] if output == REPLY_ACQUIRED else ""
            return output
        if WRITES_RECORD in command:
            for file, content in re.findall(r"(?m)^(\S+\.json) (\S+)$", command):
                self.files[name, f"{DEPLOYMENT_DIR}/{file}"] = File(
                    f"{DEPLOYMENT_DIR}/{file}", b64decode(content), "600"
                )
        if INSTALL in command:
            self.missing = {(node, package) for node, package in self.missing if node != name}
        if self.bare and sections in _load_bare_captures():
            return _load_bare_captures()[sections]
        if handler:
            return handler(name, command)
        if sections and sections[0].startswith("/"):
            return _describe_directories(sections[:-1])
        return _FIXED.get(sections) or self._as_captured(name, sections)

    def _runs(self, name: str, _command: str) -> str:
        return _frame(lock=self.locks[name], journal="") if self.locks.get(name) else RUNS

    def _as_captured(self, name: str, sections: tuple[str, ...]) -> str:
        output = _load_captures().get(sections, "")
        if sections[:1] == ("os",):
            now = re.sub(r"(?<=begin clock\n)[0-9.]+", str(time.time()), output)
            return now.replace(ADDRESSES[NAMES[0]], ADDRESSES[name])
        if sections == ("hosts", "template"):
            return output.replace(END_MARKER, f"{LOCAL_SITE_ADDRESS} www.gonzalonazareno.com\n{END_MARKER}")
        if "pool" in sections:  # a node does not name itself among its peers
            output = re.sub(rf"\b{name}\b(?=</hostname>)", NAMES[0], output)
            output = _update_gluster_capture(output)
        if "privileges" in sections:
            output = re.sub(r"\*[0-9A-F]{40}", hash_native_password(SECRETS["WEBHA_DRUPAL_DB_PASSWORD"]), output)
        if "modules" in sections:
            return _update_apache_capture(output)
        if "in force" in sections and (rules := self.files.get((name, webha.firewall.state.RULES_FILE))):
            return re.sub(
                r"(begin text\n).*?(\n*@@webha-end text)",
                lambda match: f"{match[1]}{rules.content}\n{match[2]}",
                output,
                flags=re.DOTALL,
            )
        if sections == ("cib",) and self.configuration:
            return re.sub("<configuration>.*</configuration>", lambda _: self.configuration, output, flags=re.DOTALL)
        if "certificates" in sections:  # they are signed by another run's CA
            output = re.sub(r"-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----\n", "", output, flags=re.DOTALL)
        return output

    def _files(self, name: str, command: str) -> str:
        paths = shlex.split(re.search(r"set -- (.*)", command)[1])
        entries = []
        for path in paths:
            file = None if (name, path) in self.absent else self.files.get((name, path))
            entries.append(
                "absent" if file is None else f"{file.mode} {file.owner}\n{sha256(file.raw).hexdigest()}  -\nours"
            )
        return _frame(files="\n".join(entries), paths="\n".join(paths))

    def _private_files(self, name: str, command: str) -> str:
        lines = []
        for path in shlex.split(re.search(r"set -- (.*)", command)[1]):
            on_volume = (NAMES[0], re.sub(f"^{Settings.gluster_brick}", Settings.site_mount_point, path))
            if file := self.files.get((name, path) if on_volume[1] == path else on_volume):
                lines.append(f"{path} {b64encode(file.raw).decode()}")
        environment = self.files.get((name, ENVIRONMENT_PATH))
        target = re.search("RESTIC_REPOSITORY=(.*)", environment.content)[1] if environment else ""
        return frame_answers(
            {
                "program version": self.version,
                "removed modes": "",
                "backup target": target,
                "private files": "\n".join(lines),
            }
        )

    def _packages(self, name: str, command: str) -> str:
        names = shlex.split(re.search(r"Package}\\n' (.*?)\n", command)[1])
        return _frame(
            packages="\n".join(f"ii  {package}" for package in names if (name, package) not in self.missing),
            audit="",
            block=("", 1),
        )

    def _units(self, _name: str, command: str) -> str:
        names = shlex.split(re.search(r"DropInPaths -- (.*?)\n", command)[1])
        block = "Id={}\nLoadState=loaded\nActiveState=active\nUnitFileState=enabled\nNeedDaemonReload=no\nDropInPaths="
        return _frame(units="\n\n".join(map(block.format, names)), **{"drop-ins": ""})


class Node(FakeConnector):
    """A connector that gets its output from ``cluster``."""

    cluster: Cluster

    def run_shell_command(self, command: Any, **_arguments: Any) -> tuple[bool, CommandOutput]:
        raw = command if isinstance(command, str) else f"{command.get_raw_value()}\n{get_stdin(command)}"
        self.cluster.before(self.host.name, raw)
        self.cluster.sent.append((self.host.name, raw))
        output = self.cluster.say(self.host.name, raw)
        return True, CommandOutput([OutputLine("stdout", line) for line in (*echo_marker(raw), *output.splitlines())])


def build_converged_cluster() -> Cluster:
    """Return a cluster that has everything that a deploy installs."""
    cluster = Cluster()
    with record_deployed_state(cluster):
        run(cluster)
    cluster.forget()
    return cluster


@contextmanager
def record_deployed_state(cluster: Cluster) -> Iterator[None]:
    """Store on the fake nodes every file and CIB change that a run would write."""

    def record_existing(self: File, _state: Any) -> bool:
        cluster.files[pyinfra.host.name, self.path] = self
        return False

    def record_file(*arguments: Any) -> File:
        file = File(*arguments)
        cluster.files[pyinfra.host.name, file.path] = file
        return file

    merge = webha.cluster.cib.merge_desired_objects

    def record_cib(live: Any, desired: Any) -> tuple[str, list[str]]:
        cluster.configuration, _ = merge(live, desired)
        return cluster.configuration, []

    with (
        patch.object(File, "needs_update", record_existing),
        patch.object(webha.firewall.operations, "File", record_file),
        patch.object(
            webha.site.installation,
            "build_write_if_absent_command",
            lambda file: build_write_if_absent_command(record_file(*astuple(file))),
        ),
        patch.object(webha.cluster.cib, "merge_desired_objects", record_cib),
    ):
        yield


class OperationStartCallback(BaseStateCallback):
    """Calls ``callback`` with each operation's name when it starts on a node, after its facts have been read."""

    def __init__(self, callback: Callable[[str], None]) -> None:
        self.callback = callback

    def operation_host_start(self, state: State, _host: Any, op_hash: str) -> None:
        self.callback(next(iter(state.get_op_meta(op_hash).names)).rpartition("| ")[2])


def run(
    cluster: Cluster,
    file: str = "deploy.py",
    *,
    yes: bool = True,
    begins: Callable[[str], None] = lambda _name: None,
    **overrides: Any,
) -> State:
    """Run a deploy file as ``pyinfra -y`` does. Without ``yes``, detect the changes first."""
    inventory = _inventory(ROOT, overrides, "", RUNS, control=True)
    for host in inventory:
        host.connector_cls = type("Node", (Node,), {"cluster": cluster})
    state = State(inventory, Config(), check_for_changes=not yes)
    state.cwd = str(ROOT)
    state.callback_handlers.append(OperationStartCallback(begins))
    contexts = [(ctx_state, state), (ctx_inventory, inventory), (ctx_config, state.config)]
    previous_values = [context.get() for context, _ in contexts]
    for context, value in contexts:
        context.set(value)
    try:
        with (
            speed_up_pyinfra(),
            patch.object(webha.secrets.keys, "SECRETS_DIR", Path(cluster.secrets.name)),
            patch.object(pyinfra, "is_cli", new=True),
            patch.dict("os.environ", {"PYINFRA_PROGRESS": "off", **SECRETS}),
        ):
            state.set_stage(StateStage.Connect)
            connect_all(state)
            state.set_stage(StateStage.Prepare)
            load_deploy_file(state, str(ROOT / file))
            if not yes:  # as if the user confirmed
                pyinfra_cli.cli.print_meta(state)
            state.set_stage(StateStage.Execute)
            run_ops(state)
            state.set_stage(StateStage.Disconnect)
            pyinfra_cli.cli.disconnect_all(state)
    finally:
        for (context, _), value in zip(contexts, previous_values, strict=True):
            context.set(value)
    return state
