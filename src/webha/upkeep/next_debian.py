"""Rolling upgrade of all nodes to the next Debian release while the site stays online."""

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

# No services start during this repair, because the interrupted upgrade also left its policy-rc.d in place.
_MEND = f"""
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
dpkg --configure -a --force-confdef --force-confold || :
apt-get -q -y -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold --fix-broken install
{PYTHON}
"""


@operation()
def python_runs() -> Commands:
    """Finish an interrupted package upgrade if it left Python broken on this node.

    The node programs need Python. Does nothing if Python runs.

    Example::

        repair_python()
    """
    if host.get_fact(Python):
        host.noop("Python runs")
    else:
        yield shell.script(_MEND)


@operation()
def may_begin(nodes: Iterable[str], to: str, where: Where, *, safe: bool, cluster: str, dry: bool = False) -> Commands:
    """Fail unless all nodes can be upgraded to the given Debian release.

    Run this on one node only. It never changes anything.

    + nodes: names of all nodes in the cluster
    + to: codename of the target release
    + where: the site's location, used to read its Drupal version
    + safe: whether a restore point will be made, or the user has confirmed going without one
    + cluster: name of the cluster, shown in the message that asks for that confirmation
    + dry: whether to list the nodes that need the upgrade at the end of the run

    Example::

        assert_ready_for_upgrade(
            nodes=["web1", "web2", "web3"],
            to="trixie",
            where=SiteLocation("/var/www/html/drupal", "10.0.0.250", "drupal", "drupal"),
            safe=True,
            cluster="hacloud",
        )
    """
    names = all_of(nodes)
    sites = facts_of_all(Drupal, names, root=where.root, database=where.database, user=where.user)
    verdict = release.to_move(
        facts_of_all(Ready, names, to=to),
        to,
        drupal=[site.version for site in sites.values() if site is not None],
        safe=safe,
        cluster=cluster,
    )
    if verdict.action == "refuse":
        yield shell.refusal(verdict.reason)
        return
    if dry or "--dry" in sys.argv:
        prefix = "nothing to do: " if verdict.action == "nothing" else f"go to Debian {release.NUMBERS[to]}: "
        ending.say_at_end(f"{prefix}{verdict.reason}")
    host.noop(verdict.reason)


@operation()
def moved(nodes: Iterable[str], to: str, *, volume: str, brick: str, root: str, vip: str, quorum: str) -> Commands:
    """Upgrade all nodes to the given Debian release, one node at a time.

    Run this on one node only. Each node leaves service, installs the new release's packages, reboots, and must be
    healthy again before the next one starts. The active node comes last. MariaDB's system tables and Gluster's
    op-version must be the same on all nodes, so they are upgraded after the last node. The run stops at the first node
    that does not come back, and the next run starts with that node.

    + nodes: names of all nodes in the cluster
    + to: codename of the target release
    + volume: name of the Gluster volume
    + brick: path of the brick on each node
    + root: mount point of the volume
    + vip: the virtual IP address
    + quorum: configured value of the volume's ``cluster.server-quorum-type``

    Example::

        upgrade_debian_release(
            nodes=["web1", "web2", "web3"],
            to="trixie",
            volume="fs_ha",
            brick="/gluster",
            root="/var/www/html/drupal",
            vip="10.0.0.250",
            quorum="server",
        )
    """
    names = all_of(nodes)
    if not is_due(release.to_move(facts_of_all(Ready, names, to=to), to)):
        return
    peers = facts_of_all(Cluster, names)
    standby_nodes, offline_nodes = decisions.out_of_service(peers), decisions.apart(peers)
    order = decisions.order(names, standby_nodes, decisions.holders(peers), offline_nodes)
    all_nodes = Nodes()

    def upgrade_all_nodes() -> None:
        all_nodes.call_all(names, "upkeep", {"do": "begin", "to": to})
        next_release.forget(Rolling(names, volume, brick, root, mount_unit(root), vip, all_nodes), quorum)
        in_turn(all_nodes, order, (*standby_nodes, *offline_nodes), {"do": "move", "to": to}, offline_nodes)
        for name in order:
            print(f"    {name}: what had to wait until all nodes have Debian {release.NUMBERS[to]}", file=sys.stderr)
            work.do(all_nodes, name, {"do": "settle"})
        wait_until_whole(all_nodes, names, seconds=HEAL)
        ending.say_at_end(f"all nodes run Debian {release.NUMBERS[to]}. Next: pyinfra inventory.py deploy.py")

    yield from run_or_refuse(upgrade_all_nodes)
