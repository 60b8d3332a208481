"""A host context for operations without a host: facts return chosen values, commands are collected."""

import subprocess
import sys
from collections.abc import Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import patch

from pyinfra.api.command import StringCommand
from pyinfra.context import ctx_host

from webha.ground.shell import Refusal
from webha.run.remote import _OUTPUT_MARKER
from webha.site import facts as site_facts

NAMES = ("nodoha", "nodoha2", "nodoha3")
ROOT = Path(__file__).parents[2]


def get_stdin(command: StringCommand) -> str:
    """Return the command's standard input, as pyinfra writes it."""
    stdin = command.connector_arguments.get("_stdin")
    lines = [] if stdin is None else [stdin] if isinstance(stdin, str) else stdin
    return "".join(line if line.endswith("\n") else f"{line}\n" for line in lines)


def echo_marker(command: StringCommand | str) -> list[str]:
    """Return the marker line that a real shell prints first for ``command``, or no lines if it prints none."""
    return [_OUTPUT_MARKER] if str(command).startswith(f"echo {_OUTPUT_MARKER};") else []


@dataclass
class Outcome:
    """What an operation yielded, and the reason it gave for doing nothing."""

    commands: list[StringCommand]
    noops: list[str]

    @property
    def texts(self) -> list[str]:
        return [command.get_raw_value() for command in self.commands]

    @property
    def text(self) -> str:
        return "\n".join(self.texts)

    @property
    def stdin(self) -> str:
        return "\n".join(get_stdin(command).removesuffix("\n") for command in self.commands)

    @property
    def refused(self) -> str | None:
        """The reason of a refusal; a refusing operation yields nothing else."""
        if len(self.commands) != 1 or not isinstance(self.commands[0], Refusal):
            return None
        return self.text.split("refused: ", 1)[1]

    @property
    def idle(self) -> bool:
        """Whether the operation did nothing and gave a reason."""
        return not self.commands and len(self.noops) == 1 and bool(self.noops[0])


@dataclass
class Host:
    """The part of pyinfra's host that operations use."""

    name: str
    facts: Mapping[type, Any]
    noops: list[str] = field(default_factory=list)
    asked: list[tuple[type, dict[str, Any]]] = field(default_factory=list)
    data: SimpleNamespace = field(default_factory=SimpleNamespace)

    def get_fact(self, fact: type, **arguments: Any) -> Any:
        fact().command(**arguments)  # fails if the fact does not take these arguments
        self.asked.append((fact, arguments))
        return self.facts[fact]

    def noop(self, reason: str) -> None:
        self.noops.append(reason)


def execute_operation(
    operation: Any,
    *arguments: Any,
    on: str = NAMES[0],
    facts: Mapping[type, Any] | None = None,
    peers: Mapping[str, Any] | None = None,
    **keywords: Any,
) -> Outcome:
    """Run an operation's generator on a host whose facts are ``facts``. ``peers`` holds each node's fact value."""
    host = Host(on, facts or {})
    previous_host = ctx_host.get()
    ctx_host.set(host)
    modules = () if peers is None else (sys.modules[operation._inner.__module__], site_facts)

    def get_peer_facts(_fact: type, names: Any, **_arguments: Any) -> dict[str, Any]:
        return {name: (peers or {})[name] for name in names}

    try:
        with ExitStack() as stack:
            for module in modules:
                stack.enter_context(patch.object(module, "get_fact_from_hosts", get_peer_facts, create=True))
            return Outcome(list(operation._inner(*arguments, **keywords)), host.noops)
    finally:
        ctx_host.set(previous_host)


def execute(command: StringCommand, **arguments: Any) -> subprocess.CompletedProcess[str]:
    """Run a command as a node's shell would, with its standard input."""
    return subprocess.run(
        ["sh", "-c", command.get_raw_value()],
        input=get_stdin(command),
        capture_output=True,
        text=True,
        check=False,
        timeout=20,
        **arguments,
    )


def fake_program(directory: Path, name: str, body: str) -> None:
    """Write a shell script that stands in for a node's program."""
    directory.mkdir(exist_ok=True)
    path = directory / name
    path.write_text(f"#!/bin/sh\n{body}\n")
    path.chmod(0o755)


def run_probe(fact: Any, **arguments: Any) -> Any:
    """Run a fact's script on this machine, and return its value."""
    output = subprocess.run(["sh", "-c", fact.command(**arguments)], capture_output=True, text=True, check=False).stdout
    return fact.parse_output(output.splitlines())
