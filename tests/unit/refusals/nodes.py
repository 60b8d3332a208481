"""Runs of pyinfra that end with a refusal. The nodes replay captured output, except where a test overrides it."""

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

from .. import prepared
from ..captured_facts import FACTS, read_capture
from ..stubs import NAMES, ROOT

BARE, CONVERGED = "trixie-bare", "trixie"
CONFIRMATION = {"confirm": "hacloud"}
CONTROL = "@local"
# The names of the queries in a probe's script. Those of a nested probe are quoted once more, and do not match.
_QUERY_NAME = re.compile(r"(?<!\")'@@webha-begin ([^']+)'")
_ANSWER_NAME = re.compile(r"^@@webha-begin (.+)$", re.MULTILINE)
_NOT_CAPTURED = (
    "web tier",
    "site files",
    "table copies",
    "slow node",
    "evicted",
    "lacking",
    "capacity",
    "updates",
    "checks",
    "front page",
)  # optional

Questions = tuple[str, ...]
AnswersByNode = Mapping[str, Sequence[str]]  # node name to the answers that replace the captured ones


@cache
def _load_captured(suite: str) -> dict[Questions, str]:
    answers = [read_capture(suite, name) for name in FACTS]
    answers += map(prepared.frame_answers, (*prepared.PLAIN_SITE, *prepared.NO_RECORD))
    answers += map(prepared.frame_answers, (prepared.RESOURCES, prepared.NO_WEB_TIER, {"paths": ""}))
    answers.append(prepared.frame_answers({"snapshots": "", "until": ("", 1)}))
    return {tuple(_ANSWER_NAME.findall(output)): output for output in answers}


def answer(
    fact: str, suite: str = BARE, within: str = "", instead: str | None = None, **changed: str | tuple[str, int]
) -> str:
    """Return a captured output with some answers replaced, each by a text or by a text and an exit status.

    Write ``_`` for a space in a query's name. ``within`` names the nested probe that has the queries. ``instead`` is an
    already modified output to start from.
    """
    result, margin = instead or read_capture(suite, fact), "|" if within else ""
    inner = "|" if fact in ("status", "belongings") else ""  # these facts prefix each line, as for nested probes
    begin = result.index(f"@@webha-begin {within}\n") if within else 0
    for question, value in changed.items():
        name = question.replace("_", " ")
        body, status = value if isinstance(value, tuple) else (value, 0)
        frame = re.compile(
            rf"^{re.escape(margin)}@@webha-begin {name}\n.*?^{re.escape(margin)}@@webha-end {name} \d+$",
            re.DOTALL | re.MULTILINE,
        )
        match = frame.search(result, begin)
        assert match is not None, f"{fact} has no question {name!r}"
        lines = [
            f"{margin}@@webha-begin {name}",
            *(f"{inner}{line}" for line in body.splitlines()),
            margin,
            f"{margin}@@webha-end {name} {status}",
        ]
        result = result[: match.start()] + "\n".join(lines) + result[match.end() :]
    return result


def on_all_nodes(*answers: str) -> AnswersByNode:
    """Return the same answers for all nodes."""
    return dict.fromkeys(NAMES, answers)


class _Frame(NamedTuple):
    """The attributes of a stack frame that pyinfra uses."""

    filename: str
    lineno: int


class Nodes:
    """Fake nodes that answer queries, and record every other command as a change."""

    def __init__(self, suite: str, overrides: AnswersByNode, programs: Mapping[str, str]) -> None:
        """``programs`` maps a fragment of a command or of its stdin to the command's output.

        An output that starts with ``!`` makes the command fail with the rest as its error.
        """
        self.answers = {
            name: _load_captured(suite)
            | {tuple(_ANSWER_NAME.findall(output)): output for output in overrides.get(name, ())}
            for name in (*NAMES, CONTROL)
        }
        self.programs = programs
        self.changes: list[str] = []

    def as_method(self) -> Callable[..., tuple[bool, CommandOutput]]:
        """Return :meth:`run` as a method of connectors."""
        return lambda connector, *command_text, **kwargs: self.run(connector, *command_text, **kwargs)  # noqa: PLW0108 (a class binds it)

    def run(self, connector: FakeConnector, command: Any, *_: Any, **arguments: Any) -> tuple[bool, CommandOutput]:
        """Replace :meth:`FakeConnector.run_shell_command`. Yield first, so that the other nodes are queried too."""
        gevent.sleep(0)
        script = command if isinstance(command, str) else command.get_raw_value()
        questions = tuple(name for name in _QUERY_NAME.findall(script) if name not in _NOT_CAPTURED)
        if script == "sh -s":  # a prefetch batch; without an answer, each fact is queried separately
            return True, CommandOutput([])
        if questions:
            result = self.answers[connector.host.name].get(questions) or _answer_distribution(questions)
            return True, _build_output(
                result.replace("\n10.0.0.133\n", f"\n{connector.host.data.get('ssh_hostname')}\n")
            )
        command_text = f"{script} {arguments.get('_stdin') or ''}"
        for part, printed in self.programs.items():
            if part in command_text:
                return (
                    (False, _build_output(printed[1:], "stderr"))
                    if printed[:1] == "!"
                    else (True, _build_output(printed))
                )
        if script != "true":
            self.changes.append(command_text)
        return True, CommandOutput([])


def _build_output(output: str, stream: str = "stdout") -> CommandOutput:
    return CommandOutput([OutputLine(stream, line) for line in output.splitlines()])


def _get_stack() -> list[tuple[_Frame]]:
    """Return the parts of :func:`inspect.stack` that pyinfra uses, without reading any source file."""
    result, frame = [], sys._getframe(1)
    while frame is not None:
        result.append((_Frame(frame.f_code.co_filename, frame.f_lineno),))
        frame = frame.f_back  # type: ignore[assignment]
    return result


def _answer_distribution(questions: Questions) -> str:
    return prepared.SYSTEM.format(release=13) if questions == ("distribution",) else ""


@contextmanager
def _use_nodes(nodes: Nodes, at: str | None, limit: Sequence[str]) -> Iterator[None]:
    """Connect pyinfra to ``nodes``. After the preparation, execute the operations whose names contain ``at``."""
    load = prepared.load_deploy_file

    def load_and_execute(state: State, file: str) -> None:
        if limit:
            state.limit_hosts = [state.inventory.get_host(name) for name in limit]
        load(state, file)
        if at is not None:
            _execute(state, at)

    with (
        patch.object(FakeConnector, "run_shell_command", nodes.as_method()),
        patch.object(prepared, "load_deploy_file", load_and_execute),
        patch.object(util, "stack", _get_stack),
        patch.object(util, "getframeinfo", lambda frame: frame),
        patch.object(prepared, "State", partial(State, check_for_changes=False)),  # as with -y
    ):
        yield


def _execute(state: State, at: str) -> None:
    state.set_stage(StateStage.Execute)
    state.is_executing = True
    for op_hash in state.get_op_order():
        (name,) = state.get_op_meta(op_hash).names
        if at not in name:
            continue
        failed = []
        for host in state.inventory:
            with ctx_host.use(host):
                if op_hash in state.ops[host] and not run_host_op(state, host, op_hash):
                    error = state.ops[host][op_hash].operation_meta.stderr
                    failed.append(f"{host.name}: {re.sub('^(refused|failed): ', '', error)}")
        if failed:
            raise PyinfraError("\n".join(failed))


def refused(
    file: str,
    overrides: AnswersByNode | None = None,
    *,
    suite: str = BARE,
    at: str | None = None,
    limit: Sequence[str] = (),
    programs: Mapping[str, str] | None = None,
    root: Path = ROOT,
    **data: Any,
) -> str:
    """Run a deploy file, which must be refused before any node is changed; return its output and error.

    ``at`` is part of the name of the operation that refuses, "" for the first one that does, or None if the refusal
    comes before any operation.
    """
    nodes, screen = Nodes(suite, overrides or {}, programs or {}), StringIO()
    with (
        _use_nodes(nodes, at, limit),
        redirect_stdout(screen),
        redirect_stderr(StringIO()),
        pytest.raises(PyinfraError) as refusal,
    ):
        prepared.prepare(file, root=root, **data)
    assert nodes.changes == []
    return f"{screen.getvalue()}{refusal.value}"
