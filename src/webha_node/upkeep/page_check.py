"""Compare the site's front page on this node with the one that the active node serves.

The health page does not reveal a module that fails under a newer PHP.
"""

from collections.abc import Callable
from functools import partial

from webha_node.site.application import Application
from webha_node.site.model import list_further_sites
from webha_node.system import vip
from webha_node.system.commands import wait_until
from webha_node.system.reachability import find_active_peer
from webha_node.upkeep.values import Values
from webha_node.web.front_page import Page, fetch_front_page

PAGE_TIMEOUT_SECONDS = 30.0  # for a good response


def describe_local_page_failure(values: Values) -> str:
    """Return a message if a site's front page fails on this node but works on the active one.

    Otherwise, or if this is the active node, return an empty string.
    """
    if vip.is_vip_local(values.vip):
        return ""
    pages: dict[str, Callable[..., Page]] = {"the site's page": partial(fetch_front_page, values.hosts.split())}
    pages |= {f"the page of the site {site.name}": Application(site).fetch_front_page for site in list_further_sites()}
    return next(filter(None, (_compare_pages(values, *page) for page in pages.items())), "")


def _compare_pages(values: Values, subject: str, fetch_page: Callable[..., Page]) -> str:
    if wait_until(lambda: fetch_page().is_served, PAGE_TIMEOUT_SECONDS, 1):
        return ""
    active = find_active_peer(values.name, values.nodes, values.active_port) if values.active_port else values.vip
    if active is None:
        return ""
    local_page, active_page = fetch_page(), fetch_page(active)
    if local_page.is_served or not active_page.is_served:
        return ""
    return (
        f"{subject} answers {local_page.status or 'nothing'} on {values.name}, and {active_page.status} "
        f"elsewhere, so {values.name} stays out of service: its error log in /var/log/apache2 says why (a PHP "
        "extension that is missing, or code that this PHP does not run)"
    )
