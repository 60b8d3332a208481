"""What there is to upgrade and to restart on a node."""

import json
from dataclasses import dataclass
from typing import Any, ClassVar

from webha.ground import probe
from webha.ground.fact import ANY, Probe
from webha.ground.manifest import program
from webha.upkeep.release import Standing
from webha_node.upkeep.boot_loader import describe_missing_disks


@dataclass(frozen=True)
class Pending:
    """Newer ``packages``; ``units`` that run replaced code; ``machine``: why it has to be started anew, empty where it has not."""

    packages: tuple[str, ...]
    units: tuple[str, ...]
    machine: str

    def sentence(self) -> str:
        parts = [
            f"{len(self.packages)} newer packages ({' '.join(self.packages)})" if self.packages else "",
            f"{', '.join(self.units)} run replaced code" if self.units else "",
            f"the machine needs a restart: {self.machine}" if self.machine else "",
        ]
        return "; ".join(filter(None, parts)) or "nothing to do"


def _question(do: str, **asked: object) -> str:
    """Return the command by which the node's program ``upkeep`` answers; the answer has the name ``do``."""
    return probe.script({do: f"printf %s '{json.dumps({'do': do, **asked})}' | {program('upkeep')}"})


def _read(answer: probe.Answer) -> dict[str, Any]:
    found: dict[str, Any] = json.loads(answer.lines[-1].removeprefix("done "))
    return found


class Work(Probe[Pending]):
    """One :class:`Pending`. Fetches apt's lists first where they are older than an hour."""

    lasting: ClassVar = False

    def command(self, *, upgrade: bool) -> str:
        return _question("plan", upgrade=upgrade)

    def answer(self, answers: probe.Answers) -> Pending:
        found = _read(answers["plan"])
        return Pending(tuple(found["packages"]), tuple(found["units"]), str(found["machine"]))


PYTHON = "python3 -c 'import json, subprocess' 2>/dev/null"


class Python(Probe[bool]):
    """Whether Python runs: not where an upgrade was cut off half-way through its packages."""

    statuses: ClassVar = {"python": ANY}

    def command(self) -> str:
        return probe.script({"python": PYTHON})

    def answer(self, answers: probe.Answers) -> bool:
        return answers["python"].ok


class Ready(Probe[Standing]):
    """One :class:`webha.upkeep.release.Standing`. Fetches apt's lists first where they are older than an hour."""

    lasting: ClassVar = False

    def command(self, *, to: str) -> str:
        return _question("examine", to=to)

    def answer(self, answers: probe.Answers) -> Standing:
        found = _read(answers["examine"]).items()
        values: dict[str, Any] = {key: tuple(one) if isinstance(one, list) else one for key, one in found}
        if disks := values.pop("no_disks", ()):  # from the program of 0.3.0, which a dry run does not replace
            values["boot_loader"] = describe_missing_disks(disks)
        return Standing(**values)
