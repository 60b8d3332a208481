"""Move a site to another PHP version, one node at a time (docs/decisions/0053-php-versions.md)."""

from collections.abc import Iterable, Mapping, Sequence

from pyinfra.api.exceptions import PyinfraError
from pyinfra.context import host

from webha.apache.facts import WebConfiguration
from webha.apache.state import WebNode
from webha.cluster.facts import Cluster
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.machine.operations import Commands, File, build_write_command
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.remote import NodeRunner, get_fact_from_hosts, run_or_refuse
from webha.upkeep import jobs
from webha.upkeep.decisions import find_active_nodes, find_out_of_service_nodes, sort_nodes_for_update
from webha.upkeep.operations import wait_until_healthy
from webha_node import protocol
from webha_node.system.hints import TaskHint
from webha_node.system.sites import FIRST_SITE
from webha_node.web.account import Account


def choose_starting_version(nodes: Iterable[WebNode | None], site: str, version: str | None, default: str) -> str:
    """Return the version with which a site's PHP-FPM starts on a node where it does not run yet.

    That is the desired ``version``, unless the site is served with Debian's: its pages must then be checked first.
    """
    shared_master = default if site == FIRST_SITE else None  # it serves the first site until that has its own
    served = {
        node.running_php.get(site) or node.chosen_php.get(site, shared_master)
        for node in nodes
        if node is not None and node.is_deployed
    }
    return default if version is None or default in served else version


@operation()
def starting_php_version(site: str, version: str, default: str) -> Commands:
    """Set the PHP version of a site whose own PHP-FPM does not run on this node.

    + site: name of the site
    + version: the version to start with
    + default: Debian's version
    """
    node = read_or_refuse(WebConfiguration)
    path = str(Account(site).php_version_file)
    if site in node.running_php or node.chosen_php.get(site, default) == version:
        host.noop("the site's PHP-FPM runs, or has its version")
    elif version == default:
        yield shell.build_command("rm", "-f", path)
    else:
        yield build_write_command(File(path, f"{version}\n"))


@operation()
def php_version(
    site: str, version: str, default: str, nodes: Iterable[str], check_paths: Sequence[str], *, is_live: bool = True
) -> Commands:
    """Ensure that a site with its own account runs a PHP version on all nodes. Run this on one node only.

    The passive nodes go first. If a page that worked before fails on a node, all nodes keep the former version.

    + site: name of the site
    + version: the desired version, which must be installed
    + default: Debian's version
    + nodes: names of all nodes in the cluster
    + check_paths: the pages to check
    + is_live: whether to move the virtual IP away before the active node's turn, so that no request fails
    """
    names = to_tuple(nodes)
    states: Mapping[str, WebNode | None] = get_fact_from_hosts(WebConfiguration, names)
    if unreadable := [name for name, state in states.items() if state is None]:
        raise shell.RefusedError(f"cannot read the PHP versions on {', '.join(unreadable)}: run {TaskHint('status')}")
    former = {
        name: found
        for name, state in states.items()
        if state is not None
        for found in (state.chosen_php.get(site, default), state.running_php.get(site, version))
        if found != version
    }
    if not former:
        host.noop(f"the site runs PHP {version}")
        return
    runner = NodeRunner()
    peers = get_fact_from_hosts(Cluster, names)
    absent, active = find_out_of_service_nodes(peers), find_active_nodes(peers)

    def switch_node(name: str, target: str, paths: Sequence[str]) -> None:
        if is_live and active and name not in absent:  # without an active node, nothing is served
            wait_until_healthy(runner, names, [name, *absent])
            jobs.run_job(runner, name, protocol.DrainAddress())
        jobs.run_job(runner, name, protocol.SwitchPhp(site, "" if target == default else target, paths))

    def switch_all_nodes() -> None:
        order = sort_nodes_for_update(list(former), absent, active)
        for position, name in enumerate(order):
            try:
                switch_node(name, version, check_paths)
            except PyinfraError as error:
                for switched in reversed(order[:position]):
                    switch_node(switched, former[switched], ())
                raise PyinfraError(
                    f"the site {site} stays on PHP {former[name]}, because the switch to {version} failed on {error}. "
                    "`webha logs php` shows PHP's errors. Fix the cause, or set php_version back"
                ) from error
        if is_live and active:
            wait_until_healthy(runner, names, absent)

    yield from run_or_refuse(switch_all_nodes)
