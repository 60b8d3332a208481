"""Rolling upgrade of all nodes to the next Debian release while the site stays online."""

import sys
from collections.abc import Iterable

from pyinfra.context import host

from webha.cluster.facts import Cluster
from webha.gluster import upgrade_preparation
from webha.gluster.rolling_restart import RollingRestart
from webha.gluster.state import get_mount_unit_name
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.verdict import Action
from webha.machine.operations import Commands
from webha.run import summary
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, needs_action, run_or_refuse
from webha.site.facts import SiteInstallation
from webha.upkeep import decisions, jobs, release_checks
from webha.upkeep.facts import PYTHON_CHECK_COMMAND, PythonWorks, ReleaseUpgradeReadiness
from webha.upkeep.operations import wait_until_healthy
from webha.upkeep.release_checks import VERSION_BY_CODENAME
from webha.upkeep.rolling import HEAL_TIMEOUT_SECONDS, run_on_nodes_in_order
from webha_node import protocol
from webha_node.site.model import Site
from webha_node.system.hints import TaskHint

# No services start during this repair, because the interrupted upgrade also left its policy-rc.d in place.
_REPAIR_PACKAGES_SCRIPT = f"""
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
dpkg --configure -a --force-confdef --force-confold || :
apt-get -q -y -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confdef -o Dpkg::Options::=--force-confold \
--fix-broken install
{PYTHON_CHECK_COMMAND}
"""


@operation()
def repair_python() -> Commands:
    """Finish an interrupted package upgrade if it left Python broken on this node.

    The node programs need Python. Does nothing if Python runs.
    """
    if host.get_fact(PythonWorks):
        host.noop("Python runs")
    else:
        yield shell.build_script(_REPAIR_PACKAGES_SCRIPT)


@operation()
def assert_ready_for_upgrade(
    nodes: Iterable[str],
    to: str,
    where: Site,
    *,
    safe: bool,
    cluster: str,
    dry: bool = False,
    further: Iterable[Site] = (),
) -> Commands:
    """Fail unless all nodes can be upgraded to the given Debian release.

    Run this on one node only. It never changes anything.

    + nodes: names of all nodes in the cluster
    + to: codename of the target release
    + where: the site's location, used to read its Drupal version
    + safe: whether a restore point will be made, or the user has confirmed going without one
    + cluster: name of the cluster, shown in the message that asks for that confirmation
    + dry: whether to list the nodes that need the upgrade at the end of the run
    + further: the further sites, whose Drupal versions count too
    """
    names = to_tuple(nodes)
    sites = [
        state
        for site in (where, *further)
        for state in get_fact_from_hosts(SiteInstallation, names, **site.storage).values()
    ]
    verdict = release_checks.decide_release_upgrade(
        get_fact_from_hosts(ReleaseUpgradeReadiness, names, to=to),
        to,
        drupal=[site.version for site in sites if site is not None],
        safe=safe,
        cluster=cluster,
    )
    if verdict.action == Action.REFUSE:
        yield shell.build_refusal(verdict.reason)
        return
    if dry or "--dry" in sys.argv:
        prefix = "nothing to do: " if verdict.action == Action.NOTHING else f"go to Debian {VERSION_BY_CODENAME[to]}: "
        summary.add_final_note(f"{prefix}{verdict.reason}")
    host.noop(verdict.reason)


@operation()
def upgrade_debian_release(
    nodes: Iterable[str], to: str, *, volume: str, brick: str, root: str, vip: str, quorum: str
) -> Commands:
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
    """
    names = to_tuple(nodes)
    states = get_fact_from_hosts(ReleaseUpgradeReadiness, names, to=to)
    if not needs_action(release_checks.decide_release_upgrade(states, to)):
        return
    peers = get_fact_from_hosts(Cluster, names)
    standby_nodes = decisions.find_out_of_service_nodes(peers) or release_checks.find_nodes_rejected_by_galera(
        states, to
    )
    offline_nodes = decisions.find_nodes_offline_in_pacemaker(peers)
    order = decisions.sort_nodes_for_update(names, standby_nodes, decisions.find_active_nodes(peers), offline_nodes)
    all_nodes = NodeRunner()

    def upgrade_all_nodes() -> None:
        all_nodes.call_program_on_all(names, protocol.BeginReleaseUpgrade(to=to))
        upgrade_preparation.remove_nfs_options(
            RollingRestart(names, volume, brick, root, get_mount_unit_name(root), vip, all_nodes), quorum
        )
        run_on_nodes_in_order(
            all_nodes, order, (*standby_nodes, *offline_nodes), protocol.UpgradeRelease(to=to), offline_nodes
        )
        for name in order:
            print(f"    {name}: finishing the upgrade to Debian {VERSION_BY_CODENAME[to]}", file=sys.stderr)
            jobs.run_job(all_nodes, name, protocol.FinishReleaseUpgrade())
        wait_until_healthy(all_nodes, names, seconds=HEAL_TIMEOUT_SECONDS)
        summary.add_final_note(f"all nodes run Debian {VERSION_BY_CODENAME[to]}. Next: {TaskHint('deploy').line}")

    yield from run_or_refuse(upgrade_all_nodes)
