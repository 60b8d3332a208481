"""Compare the site's front page on this node with the one that the active node serves.

The health page does not reveal a module that fails under a newer PHP.
"""

from webha_node.system import vip
from webha_node.system.commands import wait_until
from webha_node.system.reachability import find_active_peer
from webha_node.upkeep.values import Values
from webha_node.web.front_page import fetch_front_page

PAGE_TIMEOUT_SECONDS = 30.0  # for a good response


def describe_local_page_failure(values: Values) -> str:
    """Return a message if the front page fails on this node but works on the active one.

    Otherwise, or if this is the active node, return an empty string.
    """
    hosts = values.hosts.split()
    if vip.is_vip_local(values.vip) or wait_until(lambda: fetch_front_page(hosts).is_served, PAGE_TIMEOUT_SECONDS, 1):
        return ""
    active = find_active_peer(values.name, values.nodes, values.active_port) if values.active_port else values.vip
    if active is None:
        return ""
    local_page, active_page = fetch_front_page(hosts), fetch_front_page(hosts, active)
    if local_page.is_served or not active_page.is_served:
        return ""
    return (
        f"the site's page answers {local_page.status or 'nothing'} on {values.name}, and {active_page.status} "
        f"elsewhere, so {values.name} stays out of service: /var/log/apache2/error.log there says why (a PHP "
        "extension that is missing, or code that this PHP does not run)"
    )
