"""Facts about the upgrades and restarts that are pending on a node."""

import json
from dataclasses import dataclass, field
from typing import Any, ClassVar

from webha.ground import probe
from webha.ground.fact import ANY_EXIT_STATUS, Probe
from webha.ground.manifest import build_program_command
from webha.upkeep.release_checks import NodeUpgradeState
from webha_node import protocol


@dataclass(frozen=True)
class PendingWork:
    """The upgrades and restarts that are pending on one node.

    ``packages`` have a newer version available. ``units`` still run code that has been replaced on disk. ``machine`` is
    the reason why the machine needs a reboot, or empty if it needs none. apt could not read the ``failed_sources``.
    """

    packages: tuple[str, ...]
    units: tuple[str, ...]
    machine: str
    failed_sources: tuple[str, ...] = field(default=(), compare=False)

    def describe_work(self) -> str:
        parts = [
            f"{len(self.packages)} newer packages ({' '.join(self.packages)})" if self.packages else "",
            f"{', '.join(self.units)} run replaced code" if self.units else "",
            f"the machine needs a restart: {self.machine}" if self.machine else "",
        ]
        return "; ".join(filter(None, parts)) or "nothing to do"


def _build_upkeep_query(request: protocol.UpkeepRequest) -> str:
    """Return a script that sends ``request`` to the node's ``upkeep`` program.

    The response is stored under the request's verb.
    """
    return probe.build_script({request.verb: f"printf %s '{request.encode()}' | {build_program_command('upkeep')}"})


def _parse_upkeep_response(answer: probe.Answer) -> dict[str, Any]:
    response: dict[str, Any] = json.loads(answer.lines[-1].removeprefix("done "))
    return response


class PendingUpdates(Probe[PendingWork]):
    """The package upgrades, service restarts and reboot that are pending on the node.

    With ``upgrade``, apt's package lists are refreshed first if they are more than an hour old.

    + upgrade: whether to look for newer packages
    """

    lasting: ClassVar = False

    def command(self, *, upgrade: bool) -> str:
        return _build_upkeep_query(protocol.PlanUpdates(upgrade))

    def answer(self, answers: probe.Answers) -> PendingWork:
        response = _parse_upkeep_response(answers[protocol.PlanUpdates.verb])
        failed_sources = tuple(response.get("failed_sources", ()))
        return PendingWork(
            tuple(response["packages"]), tuple(response["units"]), str(response["machine"]), failed_sources
        )


PYTHON_CHECK_COMMAND = "python3 -c 'import json, subprocess' 2>/dev/null"


class PythonWorks(Probe[bool]):
    """True if Python runs on the node. An interrupted package upgrade can leave it broken."""

    statuses: ClassVar = {"python": ANY_EXIT_STATUS}

    def command(self) -> str:
        return probe.build_script({"python": PYTHON_CHECK_COMMAND})

    def answer(self, answers: probe.Answers) -> bool:
        return answers["python"].ok


class ReleaseUpgradeReadiness(Probe[NodeUpgradeState]):
    """The node's release, free space and package state, as checked before a Debian release upgrade.

    Apt's package lists are refreshed first if they are more than an hour old.

    + to: codename of the target release
    """

    lasting: ClassVar = False

    def command(self, *, to: str) -> str:
        return _build_upkeep_query(protocol.CheckReleaseUpgrade(to))

    def answer(self, answers: probe.Answers) -> NodeUpgradeState:
        fields = _parse_upkeep_response(answers[protocol.CheckReleaseUpgrade.verb]).items()
        values: dict[str, Any] = {key: tuple(value) if isinstance(value, list) else value for key, value in fields}
        return NodeUpgradeState(**values)
