"""Base classes for facts that read a whole subsystem in one round trip.

Such a fact returns a typed value, or None if the node's state is unknown.
"""

from collections.abc import Container, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from textwrap import shorten
from typing import Any, ClassVar

from pyinfra.api.exceptions import FactProcessError
from pyinfra.api.facts import FactBase

from webha.ground import probe
from webha.ground.text import split_lines

ANY_EXIT_STATUS = range(256)
NOT_FOUND_STATUSES = (1, 127)  # exit statuses of ``command -v`` for a missing program, depending on the shell
# The exceptions that a parser raises on output in an unexpected format.
PARSE_ERRORS = (ValueError, KeyError, IndexError, SyntaxError, AttributeError, TypeError, StopIteration, OverflowError)

_source: ContextVar[tuple[str, str]] = ContextVar("source", default=("the node", ""))


class UnreadableFactError(FactProcessError):
    """The error for a fact that cannot be read; its message names the node, the command and the output."""


@contextmanager
def set_fact_source(node: str, script: str) -> Iterator[None]:
    """Set the node and script that error messages name for facts parsed inside the block."""
    with _source.set((node, script)):
        yield


class Probe[T](FactBase[Any]):
    """The base class for facts whose command is a :func:`webha.ground.probe.build_script`.

    :meth:`answer` turns the script's output into one typed value. A value of None means unknown: the node did not
    answer, or its output had an unexpected format. It never means "nothing is there".

    A query that exits with a non-zero status makes the whole fact unknown, unless ``statuses`` lists that status as
    valid for the query. :meth:`answer` then interprets it.

    If ``lasting`` is true, the value is cached for other operations until something changes
    (:mod:`webha.run.fact_cache`).
    """

    abstract = True
    unreadable: ClassVar[str] = ""  # the refusal if the value is unknown; it may name arguments, as in {paths}
    lasting: ClassVar[bool] = True
    statuses: ClassVar[Mapping[str, Container[int]]] = {}

    @staticmethod
    def default() -> None:
        """Return None, which means that the state is unknown."""

    def plan_retry(self, output: list[str], last_retry: Mapping[str, Any]) -> Mapping[str, Any] | None:  # noqa: ARG002  # used by subclasses
        """Return the arguments for querying a slow node again for what ``output`` lacks, or None to stop.

        ``last_retry`` holds the arguments of the previous retry, and is empty the first time.
        """
        return None

    def find_nodes_to_skip(self, output: list[str]) -> set[str]:  # noqa: ARG002  # used by subclasses
        """Return the other nodes that are not worth waiting for, according to one node's output."""
        return set()

    def plan_final_retries(self, outputs: Mapping[str, list[str]]) -> dict[str, Mapping[str, Any]]:  # noqa: ARG002  # used by subclasses
        """Return the arguments for one last query by node, given the output of every node."""
        return {}

    def answer(self, answers: probe.Answers) -> T:  # noqa: ARG002  # used by subclasses
        """Build the fact's value from the node's answers."""
        raise FactProcessError(f"{type(self).__name__} understands nothing")

    def parse_output(self, output: list[str]) -> T:
        """Parse the node's output into the fact's value; raise ProbeError if a query failed."""
        return self._parse_answers(self._split_output(output))

    def _split_output(self, output: list[str]) -> probe.Answers:
        return probe.parse_answers(output)

    def _parse_answers(self, answers: probe.Answers) -> T:
        for query in answers:
            answer = answers[query]
            if not answer.ok and answer.status not in self.statuses.get(query, ()):
                raise probe.ProbeError(f"exit status {answer.status}: {' '.join(answer.lines[-3:]) or 'no output'}")
        return self.answer(answers)

    def process(self, output: list[str]) -> T:
        """Parse the output for pyinfra; unreadable output fails this host only."""
        answers = probe.Answers()
        try:
            answers = self._split_output(output)
            return self._parse_answers(answers)
        except PARSE_ERRORS as error:
            # Without "from None", pyinfra would print the cause instead of this message.
            raise UnreadableFactError(_describe_error(type(self).__name__, answers, error)) from None


class ParallelProbe[T](Probe[T]):
    """The base class for facts whose queries run in parallel, so that a failed one affects no other.

    The fact's command is a :func:`webha.ground.probe.build_parallel_script`.
    """

    def _split_output(self, output: list[str]) -> probe.Answers:
        return probe.split_output(output)

    def _parse_answers(self, answers: probe.Answers) -> T:
        return self.answer(answers)


def _describe_error(fact: str, answers: probe.Answers, error: Exception) -> str:
    node, script = _source.get()
    query = answers.last_read or ""
    command = probe.find_command(script, query)
    source = f"`{shorten(command, 160, placeholder=' …')}`" if command else f"{fact}'s question {query!r}"
    if isinstance(error, probe.ProbeError):
        return f"cannot read {source} on {node}: {error}; run again with -vvv to see the node's output"
    # Python's own errors do not quote the line, but most of these answers have only one.
    lines = answers[query].lines if query in answers else []
    return (
        f"cannot read {source} on {node}: unexpected output {shorten(' / '.join(lines), 300, placeholder=' …')!r} "
        f"({error}); run again with -vvv to see all of it"
    )


def parse_nested_fact[T](fact: Probe[T], answer: probe.Answer) -> T | None:
    """Parse an answer that holds the output of another fact; return None if it is cut off or malformed."""
    try:
        return fact.parse_output(split_lines(answer.text))
    except PARSE_ERRORS:
        return None
