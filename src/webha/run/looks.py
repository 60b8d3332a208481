"""One look at a node serves every operation, until something changes on any node (docs/decisions/0025-one-look.md).

What a node answered is remembered from the preparation of a run to its end, and all of it is forgotten as soon as a command that is no
question goes to any node. An operation is judged by remembered answers first. Only "nothing to do" may rest on them: where it wants to
change or refuse something, it is judged again, and asks all its questions anew, before its first command is sent.
"""

import time
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial, wraps
from typing import Any, ParamSpec, TypeVar, cast

from pyinfra.api.arguments import CONNECTOR_ARGUMENT_KEYS, pop_global_arguments
from pyinfra.api.arguments_typed import PyinfraOperation
from pyinfra.api.command import PyinfraCommand
from pyinfra.api.host import Host
from pyinfra.api.operation import operation as pyinfra_operation
from pyinfra.api.state import StateStage
from pyinfra.context import host, state

from webha.ground import shell
from webha.ground.fact import Probe, name_source

P = ParamSpec("P")
T = TypeVar("T")
Commands = Generator[PyinfraCommand, None, None]

LASTS = 60.0  # seconds: a person may think for long before a run begins, and things change by themselves


class Unanswered(BaseException):
    """A judgement that may not ask needs an answer that is not remembered. No Exception: operations catch those."""


@dataclass(frozen=True)
class Question:
    """A fact's ``command`` for one node, run with these ``privileges`` (pyinfra's connector arguments)."""

    host: Host = field(compare=False, hash=False)
    name: str
    fact: type[Probe[Any]]
    command: str
    privileges: tuple[tuple[str, str], ...]
    arguments: Mapping[str, Any] = field(compare=False, hash=False)


def question(host: Host, fact: type[Probe[Any]], command: str, arguments: Mapping[str, Any]) -> Question:
    """Return the question that ``command`` is; ``arguments``: pyinfra's own, of which the privileges are some."""
    chosen = {key: arguments[key] for key in CONNECTOR_ARGUMENT_KEYS if key in arguments}
    return Question(host, host.name, fact, command, tuple((key, repr(chosen[key])) for key in sorted(chosen)), chosen)


@dataclass
class Judgement:
    """An operation on its way to its first command. ``fresh``: by no remembered answer; ``ahead``: by them alone, nothing is asked."""

    fresh: bool = False
    ahead: bool = False
    remembered: bool = False  # whether it rests on a remembered answer
    missing: list[Question] = field(default_factory=list)
    said: list[Callable[[], None]] = field(default_factory=list)


_judgement: ContextVar[Judgement | None] = ContextVar("judgement", default=None)
_harmless: ContextVar[bool] = ContextVar("harmless", default=False)


@contextmanager
def harmless() -> Iterator[None]:
    """Say of all commands sent in here that they change nothing that a remembered answer tells."""
    token = _harmless.set(True)
    try:
        yield
    finally:
        _harmless.reset(token)


@contextmanager
def judging(one: Judgement) -> Iterator[Judgement]:
    """Have the facts that are read in here answered as ``one`` may be."""
    token = _judgement.set(one)
    try:
        yield one
    finally:
        _judgement.reset(token)


def postponed(say: Callable[[], None]) -> bool:
    """Have ``say`` called when the judgement around it stands; False where there is none, and it may be said at once."""
    judgement = _judgement.get()
    if judgement is None:
        return False
    judgement.said.append(say)
    return True


class Looks:
    """What the nodes of a run answered."""

    def __init__(self) -> None:
        self._answers: dict[Question, tuple[float, Any]] = {}
        self.unreadable: set[Question] = set()  # what a node cannot tell yet: the program that would is not installed
        self._own: dict[str, Mapping[str, Any]] = {}
        self._changes = 0  # begun, and ended
        self._changing = 0  # under way, or given up: those may be under way, too

    def recall(self, question: Question) -> Any:
        """Return the remembered answer, None where there is none."""
        when, answer = self._answers.get(question, (0.0, None))
        return answer if answer is not None and time.monotonic() - when < LASTS else None

    def ask(self, question: Question, ask: Callable[[], T]) -> T:
        """Return what is remembered, where the judgement around this may rest on it, else what ``ask`` returns."""
        judgement = _judgement.get()
        # What deploy files read changes nothing; in an operation that has begun to change something only the present counts.
        may = not judgement.fresh if judgement else state.current_stage < StateStage.Execute
        if may and (known := self.recall(question)) is not None:
            if judgement:
                judgement.remembered = True
            return cast("T", known)
        if judgement and judgement.ahead:
            judgement.missing.append(question)
            raise Unanswered
        with self.remembering() as remember, harmless():
            answer = ask()
            remember(question, answer)
        return answer

    @contextmanager
    def remembering(self) -> Iterator[Callable[[Question, Any], None]]:
        """Remember answers that are asked for in here, but None, and none beside which something changed."""
        before, quiet = self._changes, not self._changing

        def remember(question: Question, answer: Any) -> None:
            if answer is not None and quiet and before == self._changes:
                self._answers[question] = (time.monotonic(), answer)

        yield remember

    def get_fact(self, host: Host, original: Callable[..., Any], fact: Any, *arguments: Any, **named: Any) -> Any:
        """Read a fact as ``original``, pyinfra's own way, does, or remember it."""
        read = partial(original, fact, *arguments, **named)
        if not issubclass(fact, Probe):
            return _read_uncached(read)
        general = self._general(host)
        own = {key: value for key, value in named.items() if key not in general}
        command = str(fact().command(*arguments, **own))
        with name_source(host.name, command):
            if not fact.lasting:
                return _read_uncached(read)
            return self.ask(question(host, fact, command, {**general, **named}), read)

    def _general(self, host: Host) -> Mapping[str, Any]:
        """Return pyinfra's own arguments of what is run on ``host`` now: those of its operation, else what it has by itself."""
        if host.current_op_global_arguments is not None:
            return cast("Mapping[str, Any]", host.current_op_global_arguments)
        if host.name in self._own and not host.current_deploy_kwargs:
            return self._own[host.name]
        own = cast("Mapping[str, Any]", pop_global_arguments(host.state, host, {})[0])
        if host.state.current_stage >= StateStage.Execute and not host.current_deploy_kwargs:
            self._own[host.name] = own  # deploy files may change it before
        return own

    def send(self, original: Callable[..., T], *arguments: Any, **named: Any) -> T:
        """Send something to a node; what is no question makes all answers of all nodes old, when it begins and when it has ended."""
        _may_ask()
        if _harmless.get():
            return _sent(original, *arguments, **named)
        self._changing += 1
        self._forget()
        result = _sent(original, *arguments, **named)
        # Not after an exception: what was given up may still be at work there.
        self._changing -= 1
        self._forget()
        return result

    def _forget(self) -> None:
        self._changes += 1
        self._answers.clear()
        self.unreadable.clear()


def _read_uncached(read: Callable[[], T]) -> T:
    _may_ask()
    with harmless():
        return read()


def _sent(original: Callable[..., T], *arguments: Any, **named: Any) -> T:
    try:
        return original(*arguments, **named)
    except EOFError as error:
        # Paramiko's, of a node that is gone. pyinfra would take it for a fault of its own, and end with a traceback.
        raise ConnectionError("the connection ended: the node is off or out of reach") from error


def _may_ask() -> None:
    judgement = _judgement.get()
    if judgement and judgement.ahead:
        raise Unanswered


def of(host: Host) -> Looks | None:
    """Return what the run remembers; None where it remembers nothing."""
    return cast("Looks | None", getattr(host, "looks", None))


def remember(hosts: list[Host]) -> Looks:
    """Have this run remember what ``hosts`` answer, and notice all that is sent to them; once a run."""
    looks = of(hosts[0])
    if looks is None:
        looks = Looks()
        for one in hosts:
            shadow: Any = one
            shadow.looks = looks
            shadow.get_fact = partial(looks.get_fact, one, one.get_fact)
            for name in ("run_shell_command", "put_file", "rsync"):
                setattr(one, name, partial(looks.send, getattr(one, name)))
    return looks


def each(calls: Mapping[str, Callable[[], T]]) -> dict[str, T]:
    """Return what each call returns; of a judgement that may not ask all questions are noted, not only the first one."""
    found, missing = {}, None
    for name, call in calls.items():
        try:
            found[name] = call()
        except Unanswered as one:
            missing = one
    if missing is not None:
        raise missing
    return found


def operation() -> Callable[[Callable[P, Generator[Any, None, None]]], PyinfraOperation[P]]:
    """Make an operation as pyinfra's decorator of this name does, one that remembered answers can judge.

    What stands before its first command only asks, and may run several times.
    """

    def decorate(work: Callable[P, Generator[Any, None, None]]) -> PyinfraOperation[P]:
        @wraps(work)
        def judged(*arguments: P.args, **named: P.kwargs) -> Commands:
            # What can be gone through once only is not judged twice.
            once = any(isinstance(one, Iterator) for one in (*arguments, *named.values()))
            return _judged(lambda: _or_refusal(work(*arguments, **named)), once=once)

        judged.looks_ahead = True  # type: ignore[attr-defined]  # a mark: see webha.run.ahead
        return pyinfra_operation()(judged)

    return decorate


def read_or_refuse(fact: type[Probe[T]], words: str, **arguments: Any) -> T:
    """Return what this operation's node answers; refuse with ``words`` where it cannot say."""
    answer = host.get_fact(fact, **arguments)
    if answer is None:
        raise shell.RefusedError(words)
    return cast("T", answer)


def _or_refusal(commands: Commands) -> Commands:
    try:
        yield from commands
    except shell.RefusedError as error:
        yield shell.refusal(str(error))


def _judged(work: Callable[[], Commands], *, once: bool) -> Commands:
    """Yield the commands of ``work``, of which the first rests on no remembered answer."""
    if (around := _judgement.get()) is not None:  # an operation within another one, which judges for both
        if once and around.ahead:
            raise Unanswered
        yield from work()
        return
    commands = work()
    with judging(Judgement(fresh=once)) as judgement:
        first = next(commands, None)
    if first is not None and judgement.remembered and state.is_executing:
        commands.close()
        commands = work()
        with judging(Judgement(fresh=True)) as judgement:
            first = next(commands, None)
    for say in judgement.said:
        say()
    if first is not None:
        yield first
        yield from commands
