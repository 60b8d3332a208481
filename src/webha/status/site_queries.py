"""The status queries about one site, and their answers."""

from collections.abc import Mapping
from dataclasses import replace
from shlex import quote
from typing import ClassVar

import gevent
from pyinfra.context import inventory

from webha.backup.facts import RestorePoints
from webha.galera.facts import SQL_COMMAND
from webha.ground import probe
from webha.ground.fact import ParallelProbe, parse_nested_fact
from webha.ground.manifest import build_program_command
from webha.run.remote import query_fact
from webha.run.survey import TRANSFER_MARGIN_SECONDS
from webha.settings.schema import Settings
from webha.site import local_files, table_copies, tables
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.served_files import SiteFiles, list_served_writable_folders
from webha.status.parsers import parse_or_none
from webha.status.state import FurtherSiteStatus, NodeStatus, SiteStatus
from webha_node import protocol
from webha_node.monitor.watch.checks import OVERLOAD_SECONDS, get_overload_marker
from webha_node.site.model import Site
from webha_node.system.sites import add_label, get_site_root
from webha_node.web import fpm

_SITE_TIMEOUT_SECONDS = 40  # longer than a request for the front page may take
_NOT_ASKED = probe.Answer("", 1)
Folders = tuple[tuple[str, str], ...]


def build_site_queries(site: Site, backup: str | None) -> dict[str, str]:
    """Return the queries for a site's code, database and restore points."""
    return {
        "drupal": SiteInstallation().command(**site.storage),
        "releases": SiteReleases().command(site.root, site.vip),
        "unfit": f'echo {site.database}; {SQL_COMMAND} "{tables.build_table_check_query(site.database)}"',
        "astray": local_files.build_local_paths_script(site.root),
        **({"points": RestorePoints().command(site.root, backup)} if backup else {}),
    }


def build_search_queries(site: Site, brick: str, folders: Folders) -> dict[str, str]:
    """Return the queries that search a site's files and compare its tables."""
    return {
        "site files": SiteFiles().command(site.root, get_site_root(brick, site.name), folders),
        "table copies": table_copies.build_table_copies_script(site.database),
    }


def build_overload_query(*labels: str) -> str:
    """Return the query that prints "overloaded" if a site with one of these account labels recently was."""
    markers = " ".join(str(get_overload_marker(label)) for label in labels)
    return f"find {markers} -newermt '-{OVERLOAD_SECONDS} seconds' -printf 'overloaded\\n' 2>/dev/null"


def parse_site_status(answers: probe.Answers) -> SiteStatus:
    return SiteStatus(
        drupal=parse_nested_fact(SiteInstallation(), answers["drupal"]),
        releases=parse_nested_fact(SiteReleases(), answers["releases"]),
        unfit=parse_or_none(lambda text: tables.parse_table_problems(*text.split("\n", 1)), answers["unfit"]),
        astray=parse_or_none(local_files.parse_local_paths, answers["astray"]),
        table_copies=parse_or_none(table_copies.parse_table_copies, answers.get("table copies", _NOT_ASKED)),
        files=parse_nested_fact(SiteFiles(), answers.get("site files", _NOT_ASKED)),
    )


class FurtherSite(ParallelProbe[FurtherSiteStatus]):
    """The status of a further site on one node. Only the active node requests its front page.

    + site: the site
    + brick: path of the node's Gluster brick
    + folders: the writable folders, as for ``SiteFiles``
    + backup: the ``backup_target`` setting; None skips the query for restore points

    Example::

        host.get_fact(
            FurtherSite,
            site=Site("/var/www/html/drupal/.webha-further/shop", "10.0.0.250", "site_shop", "site_shop"),
            brick="/gluster",
        )
        # FurtherSiteStatus(site=SiteStatus(...), points=None, is_running=True, is_overloaded=False, page_failure="")
    """

    lasting: ClassVar = False  # a status must always be current

    def command(self, site: Site, brick: str, folders: Folders = (), backup: str | None = None) -> str:
        request, unit = protocol.CheckFrontPage(site=site.name), add_label(fpm.SITE_UNIT, site.name)
        queries = {
            **build_site_queries(site, backup),
            **build_search_queries(site, brick, folders),
            "php": f"{build_overload_query(site.name)}; systemctl is-active {unit} || :",
            "front page": (
                f"ip -4 -o address show | grep -qF ' {site.vip}/' || exit 0; "
                f"echo {quote(request.encode())} | {build_program_command(request.program)}"
            ),
        }
        return probe.build_parallel_script(queries, _SITE_TIMEOUT_SECONDS)

    def answer(self, answers: probe.Answers) -> FurtherSiteStatus:
        php, page = answers["php"], answers["front page"]
        return FurtherSiteStatus(
            site=parse_site_status(answers),
            points=parse_nested_fact(RestorePoints(), answers.get("points", _NOT_ASKED)),
            is_running=bool({"active", "reloading"} & set(php.lines)) if php.ok else None,
            is_overloaded="overloaded" in php.lines,
            page_failure=page.text.strip() if page.ok else None,
        )


def add_further_sites(statuses: Mapping[str, NodeStatus | None], data: Settings) -> dict[str, NodeStatus | None]:
    """Return the nodes' statuses with those of their further sites.

    A node checks one site at a time, to keep its load low. One that could not read the first site is not asked.
    """

    def query_node(name: str, status: NodeStatus | None) -> NodeStatus | None:
        if status is None or status.site.drupal is None:
            return status
        answers = {
            settings.site_name: query_fact(
                inventory.get_host(name),
                FurtherSite(),
                _SITE_TIMEOUT_SECONDS + TRANSFER_MARGIN_SECONDS,
                site=settings.site,
                brick=data.gluster_brick,
                folders=list_served_writable_folders(settings),
                backup=data.backup_target,
            )
            for settings in list(data.by_site.values())[1:]
        }
        return replace(status, further={site: answer for site, answer in answers.items() if answer is not None})

    jobs = {name: gevent.spawn(query_node, name, status) for name, status in statuses.items()}
    return {name: job.get() for name, job in jobs.items()}
