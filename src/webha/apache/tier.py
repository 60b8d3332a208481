"""Determine the cluster's PHP handler and page cache settings while a task is prepared."""

from pyinfra import logger
from pyinfra.context import host

from webha.apache.facts import WebConfiguration
from webha.apache.handler import WebTier, choose_web_tier
from webha.apache.site_services import SiteServices
from webha.apache.state import read_owner_rules
from webha.apache.upgrade_notes import describe_upgrade
from webha.ground.problem import DEPLOY_HINT
from webha.run import context, survey
from webha.run.refusal import refuse_run
from webha.settings.schema import Settings
from webha.site.served_files import SiteFiles, list_served_writable_folders


def read_web_tier(data: Settings) -> WebTier:
    """Return the desired PHP handler and page cache settings.

    Stops the run before any change if the settings conflict.
    """
    rules = context.call_or_abort(read_owner_rules, data.apache_rules)
    return context.call_or_abort(choose_web_tier, survey.query_all_nodes(WebConfiguration()), data, rules)


def announce_upgrade(data: Settings, tier: WebTier) -> None:
    """Print what this release's Apache rules change for the site, before the run asks for confirmation."""
    folders = list_served_writable_folders(data)
    files = host.get_fact(SiteFiles, root=data.site.root, brick=data.gluster_brick, folders=folders, seconds=120)
    for note in describe_upgrade(data, tier, files):
        logger.warning(note)


def list_deployed_caches() -> list[str]:
    """Return the sites that have an object cache on any node."""
    nodes = survey.query_all_nodes(WebConfiguration()).values()
    return sorted({name for node in nodes if node is not None for name in node.cached_sites})


def list_site_accounts() -> list[str]:
    """Return the sites that have a Unix account on any node, including those removed from the settings."""
    nodes = survey.query_all_nodes(WebConfiguration()).values()
    if not any(node is not None and node.sites for node in nodes):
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
        if node is None or node.handler is None:  # without Apache, the node serves nothing that could break
            continue
        if data.has_site_accounts and site not in node.sites:
            problems.append(f"{name}: the site {site} has no account and PHP-FPM yet: {advice}")
        elif data.object_cache and site not in node.cached_sites:
            problems.append(f"{name}: the site {site} has no object cache yet: {advice}")
    if problems:
        refuse_run(*problems)
