"""The status queries about one site, and their answers."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from shlex import quote
from typing import ClassVar

from pyinfra.api.command import StringCommand
from pyinfra.context import inventory

from webha.backup.facts import RestorePoints
from webha.galera.facts import SQL_COMMAND
from webha.ground import probe
from webha.ground.fact import ParallelProbe, parse_nested_fact
from webha.ground.manifest import build_program_command
from webha.run import concurrency
from webha.run.current import get_run
from webha.run.remote import query_fact, run_or_none
from webha.run.survey import TRANSFER_MARGIN_SECONDS
from webha.settings.schema import Settings
from webha.site import local_files, tables
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.served_files import list_served_writable_folders
from webha.status import slow_checks, updates
from webha.status.parsers import parse_or_none
from webha.status.slow_checks import Folders
from webha.status.state import FurtherSiteStatus, NodeStatus, Report, SiteStatus
from webha_node import protocol
from webha_node.monitor import conditions
from webha_node.monitor.watch.checks import OVERLOAD_SECONDS, get_overload_marker
from webha_node.site.model import Site
from webha_node.system.sites import FIRST_SITE, add_label
from webha_node.web import fpm

_SITE_TIMEOUT_SECONDS = 40  # longer than a request for the front page may take
_HEAD_START_SECONDS = 1.5  # for the node's main queries, which measure whether it is slow
_NOT_ASKED = probe.Answer("", 1)


def build_site_queries(site: Site, backup: str | None) -> dict[str, str]:
    """Return the queries for a site's code, database and restore points."""
    return {
        "drupal": probe.skip_queries(SiteInstallation().command(**site.storage), "user", "privileges"),
        "releases": SiteReleases().command(site.root, site.vip),
        "unfit": f'echo {site.database}; {SQL_COMMAND} "{conditions.build_table_check_query(site.database)}"',
        "astray": local_files.build_local_paths_script(site.root),
        **({"points": RestorePoints().command(site.root, backup)} if backup else {}),
    }


def build_search_queries(site: Site, brick: str, folders: Folders, max_age: int) -> dict[str, str]:
    queries = slow_checks.reuse_results(site, slow_checks.build_queries(site, brick, folders), max_age)
    return {**queries, "updates": updates.build_report_query(site.root)}


def build_overload_query(*labels: str) -> str:
    """Return the query that prints "overloaded" if a site with one of these account labels recently was."""
    markers = " ".join(str(get_overload_marker(label)) for label in labels)
    return f"find {markers} -newermt '-{OVERLOAD_SECONDS} seconds' -printf 'overloaded\\n' 2>/dev/null"


def build_front_page_query(site: Site) -> str:
    """Return the query that prints why a site's front page fails, if this is the active node."""
    request = protocol.CheckFrontPage(site=site.name)
    return (
        f"ip -4 -o address show | grep -qF ' {site.vip}/' || exit 0; "
        f"echo {quote(request.encode())} | {build_program_command(request.program)}"
    )


def parse_site_status(answers: probe.Answers) -> SiteStatus:
    status = SiteStatus(
        drupal=parse_nested_fact(SiteInstallation(), answers["drupal"]),
        releases=parse_nested_fact(SiteReleases(), answers["releases"]),
        unfit=parse_or_none(lambda text: tables.parse_table_problems(*text.split("\n", 1)), answers["unfit"]),
    )
    return slow_checks.add_results(status, answers)


class FurtherSite(ParallelProbe[FurtherSiteStatus]):
    """The status of a further site on one node. Only the active node requests its front page.

    + site: the site
    + brick: path of the node's Gluster brick
    + folders: the writable folders, as for ``SiteFiles``
    + backup: the ``backup_target`` setting; None skips the query for restore points
    + max_age: the seconds for which the node's stored results of the slow checks are reused
    """

    lasting: ClassVar = False  # a status must always be current

    def command(
        self, site: Site, brick: str, folders: Folders = (), backup: str | None = None, max_age: int = 0
    ) -> str:
        unit = add_label(fpm.SITE_UNIT, site.name)
        queries = {
            **build_site_queries(site, backup),
            **build_search_queries(site, brick, folders, max_age),
            "php": f"{build_overload_query(site.name)}; systemctl is-active {unit} || :",
            "front page": build_front_page_query(site),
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


class _FurtherSiteJobs(dict[str, concurrency.Job]):
    """The background queries of a run, by node."""


def start_further_site_queries(node: str, data: Settings) -> None:
    """Query a node's further sites in the background, one at a time to keep its load low."""

    def query_sites() -> dict[str, FurtherSiteStatus]:
        statuses = {}
        for settings in list(data.by_site.values())[1:]:
            status = query_fact(
                inventory.get_host(node),
                FurtherSite(),
                _SITE_TIMEOUT_SECONDS + TRANSFER_MARGIN_SECONDS,
                site=settings.site,
                brick=data.gluster_brick,
                folders=list_served_writable_folders(settings),
                backup=data.repository,
                max_age=slow_checks.MAX_AGE_SECONDS,
            )
            if status is not None:
                statuses[settings.site_name] = status
        return statuses

    jobs = get_run().get_part(_FurtherSiteJobs)
    jobs[node] = concurrency.start_job(query_sites, _HEAD_START_SECONDS if data.further_sites else 0)


def add_further_sites(statuses: Mapping[str, NodeStatus | None]) -> dict[str, NodeStatus | None]:
    """Return the nodes' statuses with the results of :func:`start_further_site_queries`.

    A node that could not read the first site is not waited for.
    """
    jobs = get_run().get_part(_FurtherSiteJobs)
    updated = _update_statuses(statuses, lambda name, status: replace(status, further=jobs[name].get()))
    concurrency.cancel_jobs(jobs.values())
    return updated


def list_sites_to_recheck(report: Report, data: Settings) -> list[str]:
    """Return the sites whose slow checks must run now. A stored result is never reported as a problem unverified."""
    if data.recheck:
        return list(data.by_site)
    findings = report.layers["drupal"].findings if report.slow_checks_age else ()
    return sorted({finding.site or FIRST_SITE for finding in findings if finding.code in slow_checks.CODES})


def repeat_slow_checks(statuses: Mapping[str, NodeStatus | None], data: Settings) -> dict[str, NodeStatus | None]:
    """Return the nodes' statuses with new results of the slow checks of the site that has these settings."""
    site, folders, seconds = data.site, list_served_writable_folders(data), slow_checks.TIMEOUT_SECONDS
    queries = slow_checks.build_queries(site, data.gluster_brick, folders, search_seconds=seconds // 3)
    queries = slow_checks.reuse_results(site, queries, 0)
    if data.recheck and data.has_update_checks:
        queries["updates"] = updates.build_recheck_query(site)
    command = StringCommand(probe.build_parallel_script(queries, seconds))

    def query_node(name: str, status: NodeStatus) -> NodeStatus:
        output = run_or_none(inventory.get_host(name), command, seconds + TRANSFER_MARGIN_SECONDS)
        answers = probe.split_output(output or [])
        if not site.further_name:
            return replace(status, site=slow_checks.add_results(status.site, answers))
        further = status.further.get(site.name, FurtherSiteStatus())
        further = replace(further, site=slow_checks.add_results(further.site, answers))
        return replace(status, further={**status.further, site.name: further})

    return _update_statuses(statuses, query_node)


def _update_statuses(
    statuses: Mapping[str, NodeStatus | None], query_node: Callable[[str, NodeStatus], NodeStatus]
) -> dict[str, NodeStatus | None]:
    """Query the nodes in parallel, except those that could not read the first site, or wait for a faulty node."""
    queries = {
        name: partial(query_node, name, status)
        for name, status in statuses.items()
        if status and status.site.drupal and not status.recorded.slow_node
    }
    return {**statuses, **concurrency.call_in_parallel(queries)}
