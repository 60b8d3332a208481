"""What a visitor gets from this node, beside what the site answers: the health page says nothing of a module that a newer PHP does not run."""

from webha_node import address
from webha_node.commands import said, wait_until
from webha_node.site.serving import CACHE_BYPASS
from webha_node.upkeep.values import Values

FAILED = 500  # HTTP's first status of an error of the server
PATIENCE, LONGEST = 30.0, 20  # seconds for a good answer, and for one


def worse(values: Values) -> str:
    """Say that this node's page fails while the site's does not; empty where both are alike, or the site is served from here."""
    if address.held(values.vip) or wait_until(lambda: 0 < answer(values, "127.0.0.1") < FAILED, PATIENCE, 1):
        return ""
    here, there = answer(values, "127.0.0.1"), answer(values, values.vip)
    if not 0 < there < FAILED or 0 < here < FAILED:
        return ""
    return (
        f"the site's page answers {here or 'nothing'} on {values.name}, and {there} elsewhere, so {values.name} stays out of service: "
        "/var/log/apache2/error.log there says why (a PHP extension that is missing, or code that this PHP does not run)"
    )


def answer(values: Values, where: str) -> int:
    """Return the status of the site's start page at an address; 0: nothing answers."""
    url = f"{'https' if values.https else 'http'}://{values.site}/"
    words = ("-sk", "-o", "/dev/null", "-m", str(LONGEST), "-w", "%{http_code}", "--connect-to", f"::{where}:", url)
    return int(said("curl", "-b", CACHE_BYPASS, *words, seconds=LONGEST + 5) or 0)
