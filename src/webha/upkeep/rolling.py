"""All nodes restarted or upgraded, one after the other, while the site is served."""

import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Any

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.ground import shell
from webha.ground.forms import all_of
from webha.machine.operations import Commands
from webha.run import ending
from webha.run.across import Nodes, facts_of_all, run_or_refuse
from webha.run.looks import operation
from webha.upkeep import decisions, work
from webha.upkeep.facts import Pending, Work
from webha.upkeep.operations import wait_until_whole

ALWAYS = "always"
HEAL = 3600.0  # seconds for the files that a node has missed


@operation()
def renewed(nodes: Iterable[str], *, upgrade: bool, restart: bool, reboot: str, dry: bool = False) -> Commands:
    """Own that every node runs what is installed; for one node only. ``upgrade``: with the newest packages of its Debian first.

    One node after the other leaves service, is changed, and is whole again before the next one begins; the virtual IP's holder comes last. A
    node that has nothing to do stays in service. ``restart``: all services of the stack, whatever they run. ``reboot``: ``needed``,
    ``always`` or ``never``. With ``dry`` it only says what there is to do. Stops at the first node that does not come back; the next run
    begins with that one.
    """
    names = all_of(nodes)
    found: Mapping[str, Pending | None] = facts_of_all(Work, names, upgrade=upgrade)
    if dry or "--dry" in sys.argv:
        for name, one in found.items():
            ending.say_at_end(f"{name}: {_unknown(name) if one is None else one.sentence()}")
        host.noop("only said what there is to do")
        return
    if unknown := [name for name, one in found.items() if one is None]:
        raise shell.RefusedError("; ".join(map(_unknown, unknown)))
    peers = facts_of_all(Cluster, names)
    out = decisions.out_of_service(peers)
    idle = Pending((), (), "")
    if not (restart or reboot == ALWAYS or out or any(one != idle for one in found.values())):
        host.noop("nothing to do on any node")
        return
    order = decisions.order(names, out, decisions.holders(peers))
    all_nodes = Nodes()
    asked = {"do": "renew", "upgrade": upgrade, "restart": restart, "reboot": reboot}

    yield from run_or_refuse(lambda: in_turn(all_nodes, order, out, asked))


def in_turn(
    nodes: Nodes, order: Sequence[str], out: Collection[str], asked: Mapping[str, Any], apart: Collection[str] = ()
) -> None:
    """Have one node after the other do what is ``asked``, each once all the others are whole; ``out``: those that are out of service.

    ``apart``: those that Pacemaker lacks, and that may come to it only by their turn. Raises PyinfraError where a node does not come back.
    """
    for place, name in enumerate(order):
        try:
            wait_until_whole(nodes, order, [name] if name in out else [], HEAL, {*apart} & {*order[place:]} - {name})
            if work.do(nodes, name, asked) == "reboot":
                work.restart_machine(nodes, name)
                work.do(nodes, name, {"do": "rebooted"})
        except PyinfraError as error:
            raise PyinfraError(decisions.stopped(name, order, str(error))) from error
    wait_until_whole(nodes, order, seconds=HEAL)


def _unknown(name: str) -> str:
    return f"{name}: cannot tell what there is to upgrade or to restart: apt-get update there, or deploy first"
