"""Create and change the site's content through the application's PHP API.

The PHP scripts take the DocumentRoot, the host name, an action and its argument: ``create`` and the number of pages,
``edit`` or ``order`` and a post's ID, or ``menu``. They print JSON with the ``versions`` of what they have touched.
"""

import json
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lab.layout import LabError
from tests.faults.cluster_folder import HostedSite
from tests.lab.nodes import on
from webha_node.site.webroot import get_document_root
from webha_node.web.account import Account

type Versions = dict[str, int]  # for example {"Product 7": 2, "Product 7 price": 2, "Product 7 stock": 5}


@dataclass(frozen=True)
class Page:
    """A page of the site. The front page has no title, and archives have no ID."""

    path: str
    title: str
    post_id: int = 0

    @property
    def is_product(self) -> bool:
        return self.title.startswith("Product")


def run_action(node: str, site: HostedSite, action: str, argument: int) -> dict[str, Any]:
    """Run the site's PHP script as the site's user, and return its result."""
    account, code = Account(site.name), Path(__file__).with_name(f"{site.app}.php").read_text()
    php = [*account.switch_user, f"{account.bin_dir}/php", "-d", "memory_limit=1G", "--"]
    command = shlex.join([*php, str(get_document_root(site.root)), site.host, action, str(argument)])
    output = on(node, f"printf %s {shlex.quote(code)} | {command}", timeout=1800)
    if not output.startswith("{"):
        raise LabError(f"the action {action} failed on the site {site.name}: {output[:500]}")
    return dict(json.loads(output))


def create_content(node: str, site: HostedSite, page_count: int) -> tuple[list[Page], Versions]:
    """Create what is missing of about ``page_count`` pages. The front page and the shop come first in the result."""
    result = run_action(node, site, "create", page_count)
    if "repeat" in result:  # WooCommerce has just been activated
        result = run_action(node, site, "create", page_count)
    return [Page(*fields) for fields in result["pages"]], result["versions"]
