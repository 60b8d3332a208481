"""All nodes from one Debian release to the next, one after the other, while the site is served."""

import sys
from collections.abc import Iterable

from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.gluster import next_release
from webha.gluster.rolling import Rolling
from webha.gluster.state import mount_unit
from webha.ground import shell
from webha.ground.forms import all_of
from webha.machine.operations import Commands
from webha.run import ending
from webha.run.across import Nodes, facts_of_all, is_due, run_or_refuse
from webha.run.looks import operation
from webha.site.facts import Drupal
from webha.site.state import Where
from webha.upkeep import decisions, release, work
from webha.upkeep.facts import PYTHON, Python, Ready
from webha.upkeep.operations import wait_until_whole
from webha.upkeep.rolling import HEAL, in_turn

# What keeps services from starting meanwhile was left by the upgrade, too.
_MEND = f"""
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
dpkg --configure -a --force-confdef --force-confold || :
apt-get -q -y -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold --fix-broken install
{PYTHON}
"""


@operation()
def python_runs() -> Commands:
    """Own that Python runs on this node, of which our programs are. Finishes what an upgrade that was cut off has left; does nothing where it runs."""
    if host.get_fact(Python):
        host.noop("Python runs")
    else:
        yield shell.script(_MEND)


@operation()
def may_begin(nodes: Iterable[str], to: str, where: Where, *, safe: bool, cluster: str, dry: bool = False) -> Commands:
    """Assert that the nodes may go to the Debian release ``to``; never changes anything. For one node only.

    ``safe``: there will be a restore point, or a person knows that there is none. With ``dry`` it says what there is to do.
    """
    names = all_of(nodes)
    sites = facts_of_all(Drupal, names, root=where.root, database=where.database, user=where.user)
    verdict = release.to_move(
        facts_of_all(Ready, names, to=to),
        to,
        drupal=[one.version for one in sites.values() if one is not None],
        safe=safe,
        cluster=cluster,
    )
    if verdict.action == "refuse":
        yield shell.refusal(verdict.reason)
        return
    if dry or "--dry" in sys.argv:
        going = "nothing to do: " if verdict.action == "nothing" else f"go to Debian {release.NUMBERS[to]}: "
        ending.say_at_end(f"{going}{verdict.reason}")
    host.noop(verdict.reason)


@operation()
def moved(nodes: Iterable[str], to: str, *, volume: str, brick: str, root: str, vip: str, quorum: str) -> Commands:
    """Own that every node runs the Debian release ``to``; for one node only.

    One node after the other leaves service, gets all packages of that release, restarts, and is whole again before the next one begins. The
    holder of the virtual IP comes last. What has to be the same everywhere waits for the last node: the database's system tables, and
    Gluster's op-version. Stops at the first node that does not come back; the next run begins with that one.
    ``quorum``: the volume's server quorum.
    """
    names = all_of(nodes)
    if not is_due(release.to_move(facts_of_all(Ready, names, to=to), to)):
        return
    peers = facts_of_all(Cluster, names)
    out, apart = decisions.out_of_service(peers), decisions.apart(peers)
    order = decisions.order(names, out, decisions.holders(peers), apart)
    all_nodes = Nodes()

    def roll() -> None:
        all_nodes.call_all(names, "upkeep", {"do": "begin", "to": to})
        next_release.forget(Rolling(names, volume, brick, root, mount_unit(root), vip, all_nodes), quorum)
        in_turn(all_nodes, order, (*out, *apart), {"do": "move", "to": to}, apart)
        for name in order:
            print(f"    {name}: what had to wait until all nodes have Debian {release.NUMBERS[to]}", file=sys.stderr)
            work.do(all_nodes, name, {"do": "settle"})
        wait_until_whole(all_nodes, names, seconds=HEAL)
        ending.say_at_end(f"all nodes run Debian {release.NUMBERS[to]}. Next: pyinfra inventory.py deploy.py")

    yield from run_or_refuse(roll)
