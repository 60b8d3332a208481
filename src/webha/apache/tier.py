"""Compare the settings with the sites and the PHP services that the nodes have, while a task is prepared."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass

from webha.apache.facts import WebConfiguration
from webha.apache.site_services import SiteServices
from webha.apache.state import WebNode
from webha.ground.php_versions import PHP_VERSIONS
from webha.ground.problem import DEPLOY_HINT
from webha.run import context, survey
from webha.run.refusal import refuse_run
from webha.settings.schema import Settings
from webha_node.system.hints import TaskHint


@dataclass(frozen=True)
class Removals:
    """What is set up on a node, but is no longer in the settings."""

    sites: tuple[str, ...] = ()
    unsaved_sites: tuple[str, ...] = ()  # those on most nodes; the others were saved while a node was down
    has_proxy: bool = False


def find_removals(nodes: Mapping[str, WebNode | None], data: Settings) -> Removals:
    """Return what a deploy takes off the nodes. Raises ValueError if that is unknown or impossible."""
    if unknown := [name for name, node in nodes.items() if node is None]:
        raise ValueError(f"cannot read Apache's configuration on {', '.join(unknown)}; run {TaskHint('status')}")
    known = [node for node in nodes.values() if node is not None]
    node_counts = Counter(site for node in known for site in node.sites)
    sites = tuple(sorted(node_counts.keys() - data.by_site.keys()))
    if sites and data.further_sites is None:
        raise ValueError(
            f"further_sites is not set, but this cluster also serves {', '.join(sites)}: put the setting back, or set "
            "further_sites = {} to serve only the first site"
        )
    deployed_count = sum(node.is_deployed for node in known)
    return Removals(
        sites=sites,
        unsaved_sites=tuple(site for site in sites if 2 * node_counts[site] >= deployed_count),
        has_proxy=not data.has_php_proxy and any(node.has_php_proxy for node in known),
    )


def read_removals(data: Settings) -> Removals:
    """Query all nodes for :func:`find_removals`, and stop the run before any change if it fails."""
    return context.call_or_abort(find_removals, survey.query_all_nodes(WebConfiguration()), data)


def list_web_nodes() -> list[WebNode]:
    """Return the configuration of each node that answers."""
    return [node for node in survey.query_all_nodes(WebConfiguration()).values() if node is not None]


def list_deployed_caches() -> list[str]:
    """Return the sites that have an object cache on any node."""
    return sorted({name for node in list_web_nodes() for name in node.cached_sites})


def list_site_accounts() -> list[str]:
    """Return the sites that have a Unix account on any node, including those removed from the settings."""
    if not any(node.sites for node in list_web_nodes()):
        return []
    states = survey.query_all_nodes(SiteServices()).values()
    return sorted({name for state in states if state is not None for name in state.site_accounts})


def require_site_services(data: Settings) -> None:
    """Stop a run that skips the Apache step if the site's settings need a service that this step has yet to start."""
    if context.get_run().includes_apache_step:
        return
    problems = []
    site, advice = data.site_name, f"run {DEPLOY_HINT}, which includes the step apache"
    for name, node in survey.query_all_nodes(WebConfiguration()).items():
        if node is None or not node.is_deployed:  # without Apache, the node serves nothing that could break
            continue
        if site not in node.sites:
            problems.append(f"{name}: the site {site} has no account and PHP-FPM yet: {advice}")
        elif data.object_cache and site not in node.cached_sites:
            problems.append(f"{name}: the site {site} has no object cache yet: {advice}")
    if problems:
        refuse_run(*problems)
    require_deployed_php(data)


def require_deployed_php(data: Settings) -> None:
    """Stop a run that deploys code if the site's php_version, against which the code is checked, is not in effect."""
    if data.php_version is None:
        return
    default = PHP_VERSIONS[context.get_debian_release()]
    for name, node in survey.query_all_nodes(WebConfiguration()).items():
        deployed = node.chosen_php.get(data.site_name, default) if node and node.is_deployed else data.php_version
        if deployed != data.php_version:
            refuse_run(
                f"{name}: the site {data.site_name} has PHP {deployed}, but its php_version is {data.php_version}: "
                f"run {DEPLOY_HINT} first, or set php_version back"
            )


def require_debian_php(data: Settings) -> None:
    """Stop an upgrade of Debian if a site has a PHP version of its own, whose packages may not survive it."""
    is_chosen = any(site.php_version for site in data.sites) or any(node.chosen_php for node in list_web_nodes())
    if is_chosen or data.php_repository:
        refuse_run(
            "Debian cannot be upgraded while a site has a php_version, or php_repository is set: remove those settings "
            f"and run {DEPLOY_HINT} first. If a site does not run on Debian's PHP, restore it onto new machines "
            "(docs/php.md)"
        )
