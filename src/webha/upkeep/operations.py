"""A node leaves service, and comes back."""

import json
import re
import sys
import time
from collections.abc import Collection, Iterable

from pyinfra.api.exceptions import PyinfraError

from webha.cluster.facts import Cluster
from webha.ground.forms import all_of
from webha.machine.operations import Commands
from webha.run.across import Nodes, facts_of_all, is_due, run_or_refuse
from webha.run.looks import operation
from webha.upkeep import decisions, work

PATIENCE = 60.0  # seconds: a file that is being written looks like one to heal


@operation()
def out_of_service(node: str, nodes: Iterable[str], reason: str = "") -> Commands:
    """Own that ``node`` serves nobody: the virtual IP has left it, Apache is stopped, Pacemaker starts nothing there; for one node only.

    Does nothing where that is so. Refuses where another node is out of service, or what is left could not go on serving.
    """
    names = all_of(nodes)
    verdict = decisions.may_leave(node, facts_of_all(Cluster, names))
    if not is_due(verdict):
        return
    all_nodes = Nodes()

    def leave() -> None:
        try:
            wait_until_whole(all_nodes, names, [node])
        except PyinfraError as error:
            raise PyinfraError(f"{node} stays in service, the others could not stand in for it: {error}") from error
        work.do(all_nodes, node, {"do": "leave", "reason": reason})

    yield from run_or_refuse(leave)


@operation()
def in_service(node: str, nodes: Iterable[str]) -> Commands:
    """Own that ``node`` serves with the others: what is stopped there is started, and it has caught up before Pacemaker may use it; for one node only."""
    if is_due(decisions.may_come_back(node, facts_of_all(Cluster, all_of(nodes)))):
        all_nodes = Nodes()
        yield from run_or_refuse(lambda: work.do(all_nodes, node, {"do": "back"}), "{}; run this again".format)


def wait_until_whole(
    all_nodes: Nodes,
    names: Iterable[str],
    without: Collection[str] = (),
    seconds: float = PATIENCE,
    apart: Collection[str] = (),
) -> None:
    """Return once every node sees a whole cluster, but for the nodes ``without``; raise PyinfraError with what is wrong after so many ``seconds``.

    ``apart``: nodes that Pacemaker lacks, and whose database and brick count all the same.
    """
    asked = [name for name in names if name not in {*without, *apart}]
    end, shown = time.monotonic() + seconds, ""
    while True:
        started = time.monotonic()
        said = all_nodes.call_all(asked, "upkeep", {"do": "look", "without": list(without), "apart": list(apart)})
        found = [line for name, text in said.items() for line in json.loads(work.result(name, text.splitlines()))]
        if not found:
            return
        reasons = "; ".join(dict.fromkeys(found))
        if time.monotonic() > end:
            raise PyinfraError(reasons)
        if (words := re.sub(r"\d+ files", "files", reasons)) != shown:
            print(f"    waiting: {reasons}", file=sys.stderr, flush=True)
            shown = words
        work.pause_after_poll(started, 2)
