"""Compare the site's front page on this node with the one that the active node serves.

The health page does not reveal a module that fails under a newer PHP.
"""

from webha_node.site.web_server import CACHE_BYPASS_COOKIE
from webha_node.system import vip
from webha_node.system.commands import capture_stdout, wait_until
from webha_node.system.reachability import find_active_peer
from webha_node.upkeep.values import Values

FIRST_SERVER_ERROR_STATUS = 500
PAGE_TIMEOUT_SECONDS, REQUEST_TIMEOUT_SECONDS = 30.0, 20  # for a good response, and for a single request


def describe_local_page_failure(values: Values) -> str:
    """Return a message if the front page fails on this node but works on the active one.

    Otherwise, or if this is the active node, return an empty string.
    """
    if vip.is_vip_local(values.vip) or wait_until(
        lambda: 0 < fetch_front_page_status(values, "127.0.0.1") < FIRST_SERVER_ERROR_STATUS, PAGE_TIMEOUT_SECONDS, 1
    ):
        return ""
    active = find_active_peer(values.name, values.nodes, values.active_port) if values.active_port else values.vip
    if active is None:
        return ""
    local_status, vip_status = fetch_front_page_status(values, "127.0.0.1"), fetch_front_page_status(values, active)
    if not 0 < vip_status < FIRST_SERVER_ERROR_STATUS or 0 < local_status < FIRST_SERVER_ERROR_STATUS:
        return ""
    return (
        f"the site's page answers {local_status or 'nothing'} on {values.name}, and {vip_status} elsewhere, so "
        f"{values.name} stays out of service: /var/log/apache2/error.log there says why (a PHP extension that is "
        "missing, or code that this PHP does not run)"
    )


def fetch_front_page_status(values: Values, ip_address: str) -> int:
    """Return the HTTP status of the site's front page at an IP address, or 0 if nothing answers."""
    url = f"{'https' if values.https else 'http'}://{values.site}/"
    curl_args = (
        "-sk",
        "-o",
        "/dev/null",
        "-m",
        str(REQUEST_TIMEOUT_SECONDS),
        "-w",
        "%{http_code}",
        "--connect-to",
        f"::{ip_address}:",
        url,
    )
    return int(capture_stdout("curl", "-b", CACHE_BYPASS_COOKIE, *curl_args, seconds=REQUEST_TIMEOUT_SECONDS + 5) or 0)
