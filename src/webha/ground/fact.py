"""One fact per subsystem: one round trip, a typed result, None where the node's state is unknown."""

from collections.abc import Container, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from textwrap import shorten
from typing import Any, ClassVar, Generic, TypeVar

from pyinfra.api.exceptions import FactProcessError
from pyinfra.api.facts import FactBase

from webha.ground import probe

T = TypeVar("T")
ANY = range(256)
ABSENT = (1, 127)  # what shells end ``command -v`` with, where there is no such program
# What a parser ends with on output of another form than it knows.
MALFORMED = (ValueError, KeyError, IndexError, SyntaxError, AttributeError, TypeError, StopIteration, OverflowError)

_source: ContextVar[tuple[str, str]] = ContextVar("source", default=("the node", ""))


class UnreadableFactError(FactProcessError):
    """A fact cannot be read. The message is one sentence with the node, the command and the line."""


@contextmanager
def name_source(node: str, script: str) -> Iterator[None]:
    """Tell the facts that are parsed in this block where their output comes from, for their error messages."""
    token = _source.set((node, script))
    try:
        yield
    finally:
        _source.reset(token)


class Probe(FactBase[Any], Generic[T]):
    """A fact whose command is a :func:`webha.ground.probe.script`; :meth:`answer` makes one typed value of what it says.

    None means unknown: the node did not answer, or not in the expected form. It never means "nothing there".
    A question that ends with another status than 0 was not answered, and so nothing is known, unless ``statuses`` names that status as
    an answer of the question, for :meth:`answer` to read.

    ``lasting``: the answer is good for other operations too, until something changes (:mod:`webha.run.looks`).
    """

    abstract = True
    lasting: ClassVar[bool] = True
    statuses: ClassVar[Mapping[str, Container[int]]] = {}

    @staticmethod
    def default() -> None:
        """Return None, the unknown."""

    def again(self, output: list[str], asked: Mapping[str, Any]) -> Mapping[str, Any] | None:  # noqa: ARG002 (each fact has its own)
        """Return the arguments with which a slow node is asked again for what its ``output`` lacks, ``asked`` the last time; None: it is not."""
        return None

    def plan_final_retries(self, outputs: Mapping[str, list[str]]) -> dict[str, Mapping[str, Any]]:  # noqa: ARG002 (each fact has its own)
        """Given every node's output, return the arguments for one last query, by node."""
        return {}

    def answer(self, answers: probe.Answers) -> T:  # noqa: ARG002 (each fact has its own)
        """Make the fact's value of the node's answers."""
        raise FactProcessError(f"{type(self).__name__} understands nothing")

    def read(self, output: list[str]) -> T:
        """Make the value of what the node said; raise ProbeError where a question was not answered."""
        return self._parse(self._split(output))

    def _split(self, output: list[str]) -> probe.Answers:
        return probe.read(output)

    def _parse(self, answers: probe.Answers) -> T:
        for question in answers:
            answer = answers[question]
            if not answer.ok and answer.status not in self.statuses.get(question, ()):
                raise probe.ProbeError(f"exit status {answer.status}: {' '.join(answer.lines[-3:]) or 'no output'}")
        return self.answer(answers)

    def process(self, output: list[str]) -> T:
        """Read the framed answers; what cannot be read fails this host and leaves the others."""
        answers = probe.Answers()
        try:
            answers = self._split(output)
            return self._parse(answers)
        except MALFORMED as error:
            # "from None": pyinfra would print the cause instead of this sentence.
            raise UnreadableFactError(_describe_error(type(self).__name__, answers, error)) from None


class Together(Probe[T]):
    """A fact whose command is a :func:`webha.ground.probe.together`: a part that was not answered harms no other."""

    def _split(self, output: list[str]) -> probe.Answers:
        return probe.apart(output)

    def _parse(self, answers: probe.Answers) -> T:
        return self.answer(answers)


def _describe_error(fact: str, answers: probe.Answers, error: Exception) -> str:
    node, script = _source.get()
    question = answers.last_read or ""
    command = probe.find_command(script, question)
    what = f"`{shorten(command, 160, placeholder=' …')}`" if command else f"{fact}'s question {question!r}"
    if isinstance(error, probe.ProbeError):
        return f"cannot read {what} on {node}: {error}"
    # Python's own errors do not quote the line, but most of these answers have only one.
    lines = answers[question].lines if question in answers else []
    return f"cannot read {what} on {node}: unexpected output {shorten(' / '.join(lines), 300, placeholder=' …')!r} ({error})"


def read_part(fact: Probe[T], answer: probe.Answer) -> T | None:
    """Read an answer that is a probe's own output; None: that one did not come to its end, or said something else."""
    try:
        return fact.read(answer.text.splitlines())
    except MALFORMED:
        return None
