"""Seeded plans that go through the ordered pairs of commands, and their text form."""

from collections.abc import Iterable, Sequence
from itertools import pairwise, product
from random import Random
from typing import NamedTuple

from tests.sequence.model import LIVE, STAGING

# The commands that change data. Each is a method of tests.sequence.steps.Sequence.
COMMANDS = (
    *("backup", "restore", "restore-point", "restore-database", "restore-files", "restore-table", "restore-path"),
    *(
        "restore-until",
        "undo",
        "copy",
        "copy-point",
        "promote",
        "update",
        "update-with-commands",
        "rollback",
        "import-site",
        "import-again",
        "rotate",
    ),
)
# These need real nodes.
LAB_COMMANDS = ("deploy", "maintenance", "toggle-site", "patch", "promote-edit", "undelete", "repair", "clean", "live")
INTERRUPTIBLE = ("restore", "restore-point", "restore-database", "copy", "update-with-commands", "import-again")

Pair = tuple[str, str]


class Step(NamedTuple):
    """One line of a plan. ``number`` selects the step's table, file or point, and ``fault`` interrupts it."""

    kind: str
    site: str
    number: int = 0
    fault: str = ""

    def __str__(self) -> str:
        return " ".join(map(str, self)).strip()


def parse_plan(text: str) -> list[Step]:
    rows = [line.split() for line in text.splitlines() if line.strip() and not line.startswith("#")]
    return [Step(kind, site, int(number), *fault) for kind, site, number, *fault in rows]


def list_commands(steps: Iterable[Step]) -> list[str]:
    kinds = ("backup" if step.kind == "pass-days" else step.kind for step in steps)
    return [kind for kind in kinds if kind in (*COMMANDS, *LAB_COMMANDS)]


def list_pairs(steps: Iterable[Step]) -> set[Pair]:
    return set(pairwise(list_commands(steps)))


def list_local_pairs() -> set[Pair]:
    return set(product(COMMANDS, repeat=2))


def list_lab_pairs() -> set[Pair]:
    """Return the pairs that only the lab can cover."""
    return set(product((*COMMANDS, *LAB_COMMANDS), repeat=2)) - list_local_pairs()


def build_plan(seed: int, missing: set[Pair], faults: Sequence[str], length: int | None = None) -> list[Step]:
    """Return a plan with ``length`` commands that prefers the ``missing`` pairs. By default, it has all of them."""
    random = Random(seed)  # noqa: S311 (a plan must be repeatable)
    kinds = _choose_commands(random, set(missing), length)
    site = LIVE
    steps = [Step("write", name, number) for name in (LIVE, STAGING) for number in (0, 4, 8)]
    steps.append(Step("backup", STAGING))
    for index, kind in enumerate(kinds):
        if index and kind != "restore-until" and random.random() < 0.3:  # most pairs should meet on one site
            site = random.choice((LIVE, STAGING))
        if kinds[index + 1 : index + 2] == ["restore-until"]:  # so that the restore goes back across this command
            steps.append(Step("note-time", site))
        steps.append(Step("write", site, random.randrange(180)))
        if random.random() < 0.12:
            steps.append(Step(random.choice(("drill", "export", "note-time")), site))
        fault = random.choice(faults) if kind in INTERRUPTIBLE and random.random() < 0.2 else ""
        passes_days = kind == "backup" and index and random.random() < 0.5
        steps.append(Step("pass-days" if passes_days else kind, site, random.randrange(180), fault))
    return steps


def add_folder_switches(steps: Iterable[Step]) -> list[Step]:
    """Return the plan with a change to the other admin's folder before about every fifth command."""
    result = []
    for step in steps:
        if step.kind in COMMANDS and step.number % 5 == 0:
            result.append(Step("switch-folder", step.site, step.number))
        result.append(step)
    return result


def add_outages(steps: Iterable[Step], length: int, pause: int) -> list[Step]:
    """Return the plan with a node that is off for ``length`` commands, after every ``pause`` commands with all."""
    result, commands, is_off = [], 0, False
    for step in steps:
        if is_command := bool(list_commands([step])):
            phase, commands = commands % (pause + length), commands + 1
            if phase == pause:
                result.append(Step("switch-off", step.site, step.number))
            is_off = phase >= pause
        result.append(step._replace(fault="kill") if is_off and step.fault else step)  # a cut would end the majority
        if is_command and is_off and phase == pause + length - 1:
            result.append(Step("switch-on", step.site))
            is_off = False
    return [*result, Step("switch-on", LIVE)] if is_off else result


def _choose_commands(random: Random, missing: set[Pair], length: int | None) -> list[str]:
    kinds = ["backup"]
    while len(kinds) < length if length else missing:
        successors = [second for first, second in sorted(missing) if first == kinds[-1]]
        kinds.append(random.choice(successors or [first for first, _ in sorted(missing)] or COMMANDS))
        missing.discard((kinds[-2], kinds[-1]))
    return kinds
