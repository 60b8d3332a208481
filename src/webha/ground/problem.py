"""A problem of the cluster as a value. Decisions read its fields, and its sentence is written last."""

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from webha.ground.conversions import JsonSerializable
from webha_node.monitor.codes import KINDS, Severity
from webha_node.system.hints import TaskHint

STATUS_HINT, DEPLOY_HINT = TaskHint("status"), TaskHint("deploy")
SHOW_RESOURCES = "crm_mon -1rf"


@dataclass(frozen=True)
class Problem(JsonSerializable):
    """Something that the status reports. Create it with :func:`build_problem` or :func:`build_unknown`."""

    code: str  # a key of KINDS; it is stable across versions
    severity: Severity
    text: str  # what is wrong; it may quote other programs
    command: str  # the next step
    advice: str = ""  # the next step as a phrase, if the sentence gives one
    nodes: tuple[str, ...] = ()  # the nodes concerned; empty for the whole cluster
    site: str = ""  # the site concerned, if there are several
    unknown: bool = False  # the state could not be read, so nothing is known to be broken
    reporters: tuple[str, ...] = field(default=(), repr=False)  # the nodes that have found it
    is_advice_only_the_command: bool = field(default=False, repr=False)

    @property
    def is_note(self) -> bool:
        """True if the cluster is healthy despite this."""
        return self.severity in (Severity.NOTE, Severity.INFO)

    @property
    def cause(self) -> str:
        """The sentence without its advice."""
        parts = [", ".join(self.reporters)] if self.reporters else []
        if self.site:
            parts.append(f"site {self.site}")
        parts.append(f"unknown, {self.text}" if self.unknown else self.text)
        return ": ".join(parts)

    def __str__(self) -> str:
        return f"{self.cause}: {self.advice}" if self.advice else self.cause

    def found_on(self, node: str) -> Problem:
        """Return the problem as found by ``node``. It concerns that node, unless it names others."""
        return replace(self, reporters=(node,), nodes=self.nodes or (node,))


def build_problem(
    code: str, text: str, command: TaskHint | str, advice: str | None = None, nodes: Iterable[str] = ()
) -> Problem:
    """Return a problem. By default its sentence advises to run ``command``; with ``advice=""`` it gives no advice."""
    if isinstance(command, TaskHint):
        default_advice, line = f"run {command}", command.line
    else:
        default_advice = line = command
    phrase = default_advice if advice is None else advice
    return Problem(
        code, KINDS[code].severity, text, line, phrase, tuple(nodes), is_advice_only_the_command=advice is None
    )


def build_unknown(text: str, command: TaskHint | str = "", code: str = "unknown") -> Problem:
    """Return the problem that a state could not be read. Without a ``command``, the next step is to try again."""
    problem = build_problem(code, text, command) if command else build_problem(code, text, STATUS_HINT, "")
    return replace(problem, unknown=True)


def assign_node(node: str, problems: Iterable[Problem]) -> list[Problem]:
    return [problem.found_on(node) for problem in problems]


def list_messages(problems: Iterable[Problem]) -> list[str]:
    return [str(problem) for problem in problems]
