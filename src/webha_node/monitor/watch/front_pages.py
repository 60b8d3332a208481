"""The active node's check of each site's front page."""

import time
from collections.abc import Iterator

from webha_node.monitor import inspector
from webha_node.monitor.state import Problem, create_problem
from webha_node.monitor.watch.checks import has_data
from webha_node.site.application import Application
from webha_node.site.apps import APPS
from webha_node.site.model import Site, list_further_sites
from webha_node.system import sites
from webha_node.system.commands import run
from webha_node.system.hints import format_logs_command
from webha_node.system.vip import is_vip_local
from webha_node.values import load_values
from webha_node.web.fpm import SITE_UNIT

CODES = ("front-page", "site-failing")  # for the first site, and for a further one
HEALTHY_INTERVAL_SECONDS = 40


class FrontPageWatcher:
    """The schedule of the requests. A page that has failed is requested again at each call."""

    def __init__(self) -> None:
        self._due_at: dict[str, float] = {}

    def find_problems(self, vip: str) -> Iterator[Problem]:
        """Raises OSError while a command replaces a site's data."""
        for site in inspector.read_plan().sites if is_vip_local(vip) else ():
            if time.monotonic() < self._due_at.get(site.name, 0):
                continue
            # If the address has left during the request, this node's database may have stopped, and not the site.
            if (failure := _describe_failure(site)) and inspector.can_check_data(site) and not _awaits_data(site):
                command = format_logs_command("php", site.name if sites.list_sites_if_several() else "")
                text = f"the site {site.name} fails: {failure}"
                yield create_problem(CODES[bool(site.further_name)], text, command, site.name)
            else:
                self._due_at[site.name] = time.monotonic() + HEALTHY_INTERVAL_SECONDS


def _describe_failure(site: Site) -> str:
    # Apache's answer is the same for a missing PHP-FPM as for an overloaded one.
    if run("systemctl", "is-active", sites.add_label(SITE_UNIT, site.name)).stdout.strip() in ("inactive", "failed"):
        return "its PHP-FPM does not run"
    # Unlike the inspection's plan, these have the names under which the sites answer.
    served = (known for known in (load_values(Site, "site"), *list_further_sites()) if known.name == site.name)
    return next((Application(known).describe_page_failure() for known in served), "")


def _awaits_data(site: inspector.InspectedSite) -> bool:
    return not has_data(site) or bool(APPS[site.app].tables and not inspector.list_tables(site))
