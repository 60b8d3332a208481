"""Run pyinfra's Prepare stage for the default inventory over the @fake connector, without contacting any host."""

import json
import runpy
from dataclasses import dataclass, field
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from types import FunctionType, SimpleNamespace
from typing import Any
from unittest.mock import patch

import pyinfra
from pyinfra.api.config import Config
from pyinfra.api.connect import connect_all
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State, StateStage
from pyinfra.connectors.fake import FakeConnector
from pyinfra.connectors.util import CommandOutput, OutputLine
from pyinfra.context import ctx_config, ctx_host, ctx_inventory, ctx_state
from pyinfra_cli.util import load_deploy_file

import webha.ground.render
import webha.machine.facts
import webha.programs.values
import webha.run.prefetch
import webha.run.summary
import webha.run.survey
import webha.secrets.keys
import webha.secrets.rotation
from webha.ground.manifest import NODE_VALUES_FILE
from webha.machine.operations import File

from .captured_facts import BARE, read_capture
from .fast_pyinfra import speed_up_pyinfra
from .stubs import ROOT, echo_marker

SECRETS = {
    "WEBHA_DRUPAL_DB_PASSWORD": "db secret it's",
    "WEBHA_DRUPAL_HASH_SALT": "salt secret",
    "WEBHA_DRUPAL_ADMIN_PASSWORD": "admin secret",
    "WEBHA_BACKUP_PASSWORD": "points' secret",
    "WEBHA_STATUS_PAGE_PASSWORD": "page's secret",
    "WEBHA_FENCE_PASSWORD": "device's secret",
}
SYSTEM = "@@webha-begin distribution\ndebian {release} trixie\n\n@@webha-end distribution 0\n"


def frame_answers(answers: dict[str, str | tuple[str, int]]) -> str:
    """Return a probe's output for these answers, each a text or a text and an exit status."""
    pairs = {name: answer if isinstance(answer, tuple) else (answer, 0) for name, answer in answers.items()}
    return "".join(
        f"@@webha-begin {name}\n{output}\n\n@@webha-end {name} {status}\n" for name, (output, status) in pairs.items()
    )


RESOURCES = {"total memory": "2014208", "cores": "2"}
SEPARATE_DISKS = {"brick and database disks": "9000000 4096 900 800\n5000000 4096 500 400"}
NO_WEB_TIER = {
    "deployed": ("", 1),
    "apache runs": ("", 1),
    "stale fpm": "",
    "sites": "",
    "caches": "",
    "proxy": "",
    "php": "",
}
DEPLOYED_WEB_TIER = NO_WEB_TIER | {
    "deployed": "",
    "apache runs": "",
    "proxy": "installed",
}
NO_SITE_SERVICES = {"users": "root:0:root", "groups": "www-data:33:", "due": "", "apache": "2.4.72-1"}
FURTHER_SITES = {
    "blog": {"app": "wordpress", "server_name": "blog.example.org", "server_aliases": ["b.example.org"]},
    "test": {"staging_of": "main", "server_name": "test.example.org", "staging_allow": ["api.example.org", "::1"]},
}
# The answers of SiteFiles and similar facts for a site that has nothing of the kind.
PLAIN_SITE = (
    {"scripts": "", "code": "", "writable": ""},
    {"links": ""},
    {"first": ""},
    {"foreign links": ""},
    {"mode": '{"instance": "3f9c0a1b77de", "live_since": 1}'},
    {"mount": "/gluster\nexists"},
    {"tables": ""},
    {"repositories": "/var/www/html/drupal/.webha-backup/repository/config"},
)
# The answers of a node that has no record of its deployment, and no secrets.
NO_RECORD = (
    {"program version": "", "removed modes": "", "backup target": "", "private files": ""},
    {"private files": ""},
)
RUNS = "@@webha-begin lock\n\n@@webha-end lock 3\n@@webha-begin journal\n\n@@webha-end journal 0\n"


@dataclass
class Plan:
    """The operations in order, the rendered templates (host, template, values, text), and each host's node.json."""

    operations: list[str] = field(default_factory=list)
    hosts: dict[str, set[str]] = field(default_factory=dict)
    rendered: list[tuple[str, str, dict[str, Any], str]] = field(default_factory=list)
    values: dict[str, dict[str, Any]] = field(default_factory=dict)
    calls: list[tuple[str, str, dict[str, Any]]] = field(default_factory=list)  # host, operation's full name, arguments


class MarkerEchoingConnector(FakeConnector):
    """The @fake connector, which also prints a command's output marker, as a real shell does."""

    def run_shell_command(self, command: Any, *args: Any, **kwargs: Any) -> tuple[bool, CommandOutput]:
        succeeded, output = super().run_shell_command(command, *args, **kwargs)
        marker = [OutputLine("stdout", line) for line in echo_marker(command)]
        return succeeded, CommandOutput([*marker, *output.combined_lines])


def _inventory(root: Path, overrides: dict[str, Any], machine: str, runs: str, control: bool) -> Inventory:
    nodes = runpy.run_path(str(root / "inventory.py"))["nodes"]
    defaults = {k: v for k, v in runpy.run_path(str(root / "group_data/all.py")).items() if k[0] != "_"}
    defaults["drupal_feed"] = None  # no test asks drupal.org
    defaults["drupal_archive"] = None  # or uses this machine's WEBHA_DRUPAL_ARCHIVE
    defaults["drupal_releases"] = dict.fromkeys(
        ("12", "13"), ("https://d.org/drupal-11.4.14.tar.gz", f"md5:{'1' * 32}")
    )
    hosts = [
        (
            name,
            data
            | {
                "fake_delay": 0,
                "fake_delay_jitter": 0,
                "fake_responses": {
                    "timeout -k 1 45 ": read_capture(BARE[0], "belongings"),
                    # A bare node's output for the facts that look for existing data.
                    **{
                        f"@@webha-begin {section}'": read_capture(BARE[0], fact)
                        for fact, section in (
                            ("galera", "grastate"),
                            ("cluster", "running key"),
                            ("gluster", "brick"),
                            ("drupal", "privileges"),
                            ("firewall", "in force"),
                            ("candidate", "update"),
                        )
                    },
                    "@@webha-begin private files": frame_answers(NO_RECORD[0]),
                    "@@webha-begin total memory": frame_answers(RESOURCES),
                    "@@webha-begin stale fpm": frame_answers(NO_WEB_TIER),
                    "@@webha-begin foreign links": frame_answers({"foreign links": ""}),
                    "@@webha-begin brick and database disks": frame_answers(SEPARATE_DISKS),
                    "@@webha-begin due": frame_answers(NO_SITE_SERVICES),
                    "@@webha-begin told": read_capture(BARE[0], "releases"),
                    "@@webha-begin flags": frame_answers(
                        {"configuration": "", "flags": "has_watchdog", "module": "softdog"}
                    ),
                    "@@webha-begin lock'": runs,
                    "@@webha-begin os": machine.replace("10.0.0.133", data["ssh_hostname"]),
                    "@@webha-begin distribution": SYSTEM.format(release=13),
                },
            },
        )
        for name, data in nodes
    ]
    groups = {"nodes": ([name for name, _ in hosts], {})}
    if control:
        hosts.append(("@local", {"fake_delay": 0, "fake_delay_jitter": 0}))
        groups["control"] = (["@local"], {})
    inventory = Inventory((hosts, defaults), override_data=overrides, **groups)
    for host in inventory:
        host.connector_cls = MarkerEchoingConnector
    return inventory


def _read_arguments(generator: FunctionType) -> dict[str, Any]:
    """Return an operation's arguments from its closure. ``inspect.getclosurevars`` would double the time of a plan."""
    return generator.__closure__[generator.__code__.co_freevars.index("kwargs")].cell_contents


def prepare(
    file: str,
    machine: str | None = None,
    runs: str = RUNS,
    control: bool = True,
    root: Path = ROOT,
    *,
    secrets: Path | None = None,
    detects_changes: bool = True,
    **overrides: Any,
) -> Plan:
    """Load a deploy file of the folder ``root`` for every host, as pyinfra does before anything is changed."""
    plan = Plan()
    environment = webha.ground.render._environment

    def record_render(template: str, values: dict[str, Any]) -> str:
        content = environment.get_template(template).render(values)
        plan.rendered.append((ctx_host.get().name, template, values, content))
        return content

    # The environment is replaced, because a patch of render() would miss the modules that import it by name.
    recorder = SimpleNamespace(get_template=lambda name: SimpleNamespace(render=partial(record_render, name)))

    def record_file(path: str, content: str | bytes) -> File:
        if path == NODE_VALUES_FILE:
            plan.values[ctx_host.get().name] = json.loads(content)
        return File(path, content)

    with speed_up_pyinfra():
        inventory = _inventory(root, overrides, machine or read_capture(BARE[0], "machine"), runs, control)
    state = State(inventory, Config())
    state.check_for_changes &= detects_changes
    state.cwd = str(root)
    contexts = [(ctx_state, state), (ctx_inventory, inventory), (ctx_config, state.config)]
    previous_values = [context.get() for context, _ in contexts]
    for context, value in contexts:
        context.set(value)
    try:
        with (
            speed_up_pyinfra(),
            TemporaryDirectory() as scratch,
            patch.object(webha.secrets.keys, "SECRETS_DIR", secrets or Path(scratch)),
            patch.object(pyinfra, "is_cli", new=True),
            patch.object(webha.ground.render, "_environment", recorder),
            patch.object(webha.programs.values, "File", record_file),
            patch.object(
                webha.run.prefetch, "defer_change_detection", return_value=False
            ),  # evaluate each operation when it is called
            patch.object(webha.run.summary, "add_final_note"),
            patch.object(webha.run.summary, "set_summary_rows"),
            patch.object(webha.machine.facts, "time", SimpleNamespace(time=lambda: 0.0)),  # one clock for all hosts
            patch.dict("os.environ", {"PYINFRA_PROGRESS": "off", **SECRETS}),
        ):
            state.set_stage(StateStage.Connect)
            connect_all(state)
            state.set_stage(StateStage.Prepare)
            load_deploy_file(state, str(root / file))
            for identity in state.get_op_order():
                (name,) = state.get_op_meta(identity).names
                plan.operations.append(name.rsplit("| ", 1)[-1])
                plan.hosts[plan.operations[-1]] = {host.name for host in inventory if identity in state.ops[host]}
                for host in (host for host in inventory if identity in state.ops[host]):
                    plan.calls.append((host.name, name, _read_arguments(state.ops[host][identity].command_generator)))
    finally:
        for (context, _), value in zip(contexts, previous_values, strict=True):
            context.set(value)
    return plan


@cache
def get_cached_plan(file: str, **overrides: Any) -> Plan:
    """Return the cached result of :func:`prepare`. Tests share it and must not modify it."""
    return prepare(file, **overrides)
