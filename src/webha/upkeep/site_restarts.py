"""Restart the services that a page needs, one node at a time, so that no request fails.

The passive nodes go first, and the virtual IP leaves the active node before its turn. If no other node can take over,
the service restarts in place, because the deploy may be the one that repairs the cluster.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.apache.facts import WebConfiguration
from webha.apache.site_services import SiteServices
from webha.cluster.facts import Cluster
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.machine.facts import Directories
from webha.machine.operations import Commands
from webha.object_cache.facts import OutdatedCaches
from webha.run.fact_cache import operation
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha.run.summary import add_final_note
from webha.upkeep import jobs
from webha.upkeep.decisions import find_active_nodes, find_out_of_service_nodes, sort_nodes_for_update
from webha.upkeep.operations import wait_until_healthy
from webha_node import protocol
from webha_node.system.sites import add_label
from webha_node.web import object_cache


@operation()
def restart_running_masters(sites: Iterable[str], nodes: Iterable[str]) -> Commands:
    """Restart each running PHP-FPM whose unit has changed, one node at a time. Run this on one node only.

    + sites: names of the sites
    + nodes: names of all nodes in the cluster
    """
    names, site_names, outdated = to_tuple(nodes), to_tuple(sites), {}
    for name, services in get_fact_from_hosts(SiteServices, names).items():
        due = [site for site in site_names if services and services.due.get(site) == "restart"]
        if due and (node := get_fact_from_hosts(WebConfiguration, [name])[name]):
            outdated[name] = [site for site in due if site in node.running_php]

    def restart_masters(runner: NodeRunner, name: str) -> None:
        jobs.run_job(runner, name, protocol.RestartPhp(outdated[name]))

    yield from _restart_in_turn("PHP-FPM", names, outdated, restart_masters)


@operation()
def restart_running_caches(sites: Iterable[str], nodes: Iterable[str]) -> Commands:
    """Restart each running object cache whose unit has changed, one node at a time. Run this on one node only.

    + sites: names of the sites that have an object cache
    + nodes: names of all nodes in the cluster
    """
    names, outdated = to_tuple(nodes), {}
    for name, due in get_fact_from_hosts(OutdatedCaches, names, sites=to_tuple(sites)).items():
        # systemd removes a unit's RuntimeDirectory when the unit stops.
        folders = {site: f"/run/{add_label(object_cache.RUNTIME_DIR_NAME, site)}" for site in due or ()}
        if folders and (modes := get_fact_from_hosts(Directories, [name], paths=tuple(folders.values()))[name]):
            outdated[name] = [site for site, folder in folders.items() if modes[folder]]

    def restart_caches(runner: NodeRunner, name: str) -> None:
        units = [add_label(object_cache.UNIT, site) for site in outdated[name]]
        runner.run(name, shell.build_command("systemctl", "restart", *units))

    yield from _restart_in_turn("object cache", names, outdated, restart_caches)


def _restart_in_turn(
    service: str,
    names: Sequence[str],
    sites_by_node: Mapping[str, Sequence[str]],
    restart: Callable[[NodeRunner, str], None],
) -> Commands:
    """Call ``restart`` for each node that has a site in ``sites_by_node``."""
    due_nodes = [name for name, sites in sites_by_node.items() if sites]
    if not due_nodes:
        host.noop(f"no running {service} needs a restart")
        return
    runner, peers = NodeRunner(), get_fact_from_hosts(Cluster, names)
    absent, active = find_out_of_service_nodes(peers), find_active_nodes(peers)

    def restart_on_all_nodes() -> None:
        for name in sort_nodes_for_update(due_nodes, absent, active):
            if name in active:
                try:
                    wait_until_healthy(runner, names, [name, *absent])
                    jobs.run_job(runner, name, protocol.DrainAddress())
                except PyinfraError as error:
                    add_final_note(f"{name} restarted its {service} while serving, as no other node took over: {error}")
            restart(runner, name)

    yield from run_or_refuse(restart_on_all_nodes)
