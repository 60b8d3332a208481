"""Compare the site's front page on this node with the one that the active node serves.

The health page does not reveal a module that fails under a newer PHP.
"""

from webha_node import address
from webha_node.commands import said, wait_until
from webha_node.site.serving import CACHE_BYPASS
from webha_node.upkeep.values import Values

FAILED = 500
PATIENCE, LONGEST = 30.0, 20  # for a good response, and for a single request


def worse(values: Values) -> str:
    """Return a message if the front page fails on this node but works on the virtual IP.

    Otherwise, or if this is the active node, return an empty string.
    """
    if address.held(values.vip) or wait_until(lambda: 0 < answer(values, "127.0.0.1") < FAILED, PATIENCE, 1):
        return ""
    local_status, vip_status = answer(values, "127.0.0.1"), answer(values, values.vip)
    if not 0 < vip_status < FAILED or 0 < local_status < FAILED:
        return ""
    return (
        f"the site's page answers {local_status or 'nothing'} on {values.name}, and {vip_status} elsewhere, so {values.name} stays out of service: "
        "/var/log/apache2/error.log there says why (a PHP extension that is missing, or code that this PHP does not run)"
    )


def answer(values: Values, ip_address: str) -> int:
    """Return the HTTP status of the site's front page at an IP address, or 0 if nothing answers."""
    url = f"{'https' if values.https else 'http'}://{values.site}/"
    curl_args = ("-sk", "-o", "/dev/null", "-m", str(LONGEST), "-w", "%{http_code}", "--connect-to", f"::{ip_address}:", url)
    return int(said("curl", "-b", CACHE_BYPASS, *curl_args, seconds=LONGEST + 5) or 0)
