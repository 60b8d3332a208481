"""Runs of pyinfra that end with a refusal, on nodes that answer what real ones did but for what a test changes."""

import re
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stderr, redirect_stdout
from functools import cache, partial
from io import StringIO
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

import gevent
import pytest
from pyinfra.api import util
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.operations import run_host_op
from pyinfra.api.state import State, StateStage
from pyinfra.connectors.fake import FakeConnector
from pyinfra.connectors.util import CommandOutput, OutputLine
from pyinfra.context import ctx_host

from webha.cloud import operations as cloud

from .. import prepared
from ..captured_facts import FACTS, text
from ..stubs import NAMES, ROOT

BARE, CONVERGED = "trixie-bare", "trixie"
CLUSTER = {"confirm": "hacloud"}
CONTROL = "@local"
# A probe's questions as its script names them; those of a probe within a probe are quoted once more.
_ASKED = re.compile(r"(?<!\")'@@webha-begin ([^']+)'")
_ANSWERED = re.compile(r"^@@webha-begin (.+)$", re.MULTILINE)
_NOT_CAPTURED = ("web tier", "site files", "table copies", "slow node", "evicted")  # optional queries of the status

Questions = tuple[str, ...]
Told = Mapping[str, Sequence[str]]  # node to what it answers otherwise


@cache
def _captured(suite: str) -> dict[Questions, str]:
    answers = [text(suite, name) for name in FACTS]
    answers += map(prepared.frame_answers, prepared.PLAIN_SITE)
    answers += map(prepared.frame_answers, (prepared.RESOURCES, prepared.NO_WEB_TIER, {"paths": ""}))
    return {tuple(_ANSWERED.findall(one)): one for one in answers}


def answer(
    fact: str, suite: str = BARE, within: str = "", instead: str | None = None, **changed: str | tuple[str, int]
) -> str:
    """Return a captured output with other answers to some questions, each a text, or a text and its exit status.

    Spaces in a question's name are written ``_``. ``within``: the probe inside this one whose questions they are.
    ``instead``: what was captured but for changes before these.
    """
    found, margin = instead or text(suite, fact), "|" if within else ""
    inner = "|" if fact in ("status", "belongings") else ""  # where each answer is a probe's, or is written like one
    begin = found.index(f"@@webha-begin {within}\n") if within else 0
    for question, value in changed.items():
        name = question.replace("_", " ")
        words, status = value if isinstance(value, tuple) else (value, 0)
        frame = re.compile(
            rf"^{re.escape(margin)}@@webha-begin {name}\n.*?^{re.escape(margin)}@@webha-end {name} \d+$",
            re.DOTALL | re.MULTILINE,
        )
        place = frame.search(found, begin)
        assert place is not None, f"{fact} has no question {name!r}"
        lines = [
            f"{margin}@@webha-begin {name}",
            *(f"{inner}{line}" for line in words.splitlines()),
            margin,
            f"{margin}@@webha-end {name} {status}",
        ]
        found = found[: place.start()] + "\n".join(lines) + found[place.end() :]
    return found


def everywhere(*answers: str) -> Told:
    """Return what all nodes answer alike."""
    return dict.fromkeys(NAMES, answers)


class _Frame(NamedTuple):
    """What pyinfra wants to know of a frame."""

    filename: str
    lineno: int


class Nodes:
    """What the nodes answer, and which commands reached them that are no questions."""

    def __init__(self, suite: str, told: Told, programs: Mapping[str, str]) -> None:
        """``programs``: what a command prints that has these words in it or in its standard input; with ``!``
        before, it fails with the rest.
        """
        self.answers = {
            name: _captured(suite) | {tuple(_ANSWERED.findall(one)): one for one in told.get(name, ())}
            for name in (*NAMES, CONTROL)
        }
        self.programs = programs
        self.changes: list[str] = []

    def as_method(self) -> Callable[..., tuple[bool, CommandOutput]]:
        """Return :meth:`run` as a method of connectors."""
        return lambda connector, *words, **more: self.run(connector, *words, **more)  # noqa: PLW0108 (a class binds it)

    def run(self, connector: FakeConnector, command: Any, *_: Any, **arguments: Any) -> tuple[bool, CommandOutput]:
        """Answer in the place of :meth:`FakeConnector.run_shell_command`, after the other nodes were asked, too."""
        gevent.sleep(0)
        asked = command if isinstance(command, str) else command.get_raw_value()
        questions = tuple(name for name in _ASKED.findall(asked) if name not in _NOT_CAPTURED)
        if asked == "sh -s":  # many questions at once; who gets no answer asks again by itself
            return True, CommandOutput([])
        if questions:
            found = self.answers[connector.host.name].get(questions) or _system(questions)
            return True, _printed(found.replace("\n10.0.0.133\n", f"\n{connector.host.data.get('ssh_hostname')}\n"))
        words = f"{asked} {arguments.get('_stdin') or ''}"
        for part, said in self.programs.items():
            if part in words:
                return (False, _printed(said[1:], "stderr")) if said[:1] == "!" else (True, _printed(said))
        if asked != "true":
            self.changes.append(words)
        return True, CommandOutput([])


def _printed(words: str, stream: str = "stdout") -> CommandOutput:
    return CommandOutput([OutputLine(stream, line) for line in words.splitlines()])


def _frames() -> list[tuple[_Frame]]:
    """Return the stack as :func:`inspect.stack` does, as far as pyinfra looks at it: that one reads all sources each
    time.
    """
    found, frame = [], sys._getframe(1)
    while frame is not None:
        found.append((_Frame(frame.f_code.co_filename, frame.f_lineno),))
        frame = frame.f_back  # type: ignore[assignment]
    return found


def _system(questions: Questions) -> str:
    return prepared.SYSTEM.format(release=13) if questions == ("distribution",) else ""


@contextmanager
def _reached(nodes: Nodes, at: str | None, limit: Sequence[str]) -> Iterator[None]:
    """Have pyinfra's run reach these ``nodes``, and go on after its preparation with the operations ``at``."""
    load = prepared.load_deploy_file

    def loaded(state: State, file: str) -> None:
        if limit:
            state.limit_hosts = [state.inventory.get_host(name) for name in limit]
        load(state, file)
        if at is not None:
            _execute(state, at)

    with (
        patch.object(FakeConnector, "run_shell_command", nodes.as_method()),
        patch.object(prepared, "load_deploy_file", loaded),
        patch.object(util, "stack", _frames),
        patch.object(util, "getframeinfo", lambda frame: frame),
        patch.dict(cloud._project_cache, clear=True),
        patch.object(prepared, "State", partial(State, check_for_changes=False)),  # as with -y
    ):
        yield


def _execute(state: State, at: str) -> None:
    state.set_stage(StateStage.Execute)
    state.is_executing = True
    for identity in state.get_op_order():
        (name,) = state.get_op_meta(identity).names
        if at not in name:
            continue
        failed = []
        for host in state.inventory:
            with ctx_host.use(host):
                if identity in state.ops[host] and not run_host_op(state, host, identity):
                    error = state.ops[host][identity].operation_meta.stderr
                    failed.append(f"{host.name}: {re.sub('^(refused|failed): ', '', error)}")
        if failed:
            raise PyinfraError("\n".join(failed))


def refused(
    file: str,
    told: Told | None = None,
    *,
    suite: str = BARE,
    at: str | None = None,
    limit: Sequence[str] = (),
    programs: Mapping[str, str] | None = None,
    root: Path = ROOT,
    **data: Any,
) -> str:
    """Run a deploy file, which must be refused before any node was changed; return what it said.

    ``at``: (part of) the name of the operation that refuses; "" for the first one that does. None: it is refused before
    any.
    """
    nodes, screen = Nodes(suite, told or {}, programs or {}), StringIO()
    with (
        _reached(nodes, at, limit),
        redirect_stdout(screen),
        redirect_stderr(StringIO()),
        pytest.raises(PyinfraError) as stopped,
    ):
        prepared.prepare(file, root=root, **data)
    assert nodes.changes == []
    return f"{screen.getvalue()}{stopped.value}"
