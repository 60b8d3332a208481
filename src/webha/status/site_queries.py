"""The status queries about one site, and their answers. A further site's queries are labelled with its name."""

from shlex import quote

from webha.backup.facts import RestorePoints
from webha.galera.facts import SQL_COMMAND
from webha.ground import probe
from webha.ground.fact import parse_nested_fact
from webha.ground.manifest import build_program_command
from webha.site import local_files, table_copies, tables
from webha.site.facts import SiteInstallation, SiteReleases
from webha.site.served_files import SiteFiles
from webha.status.parsers import parse_or_none
from webha.status.state import FurtherSiteStatus, SiteStatus
from webha_node import protocol
from webha_node.monitor.watch.checks import OVERLOAD_SECONDS, get_overload_marker
from webha_node.site.model import Site
from webha_node.system.sites import add_label, get_site_root
from webha_node.web import fpm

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


def build_further_site_queries(site: Site, brick: str, folders: Folders, backup: str | None) -> dict[str, str]:
    """Return all queries about a further site. Only the active node requests its front page."""
    request = protocol.CheckFrontPage(site=site.name)
    queries = {
        **build_site_queries(site, backup),
        **build_search_queries(site, brick, folders),
        "php": f"{build_overload_query(site.name)}; systemctl is-active {add_label(fpm.SITE_UNIT, site.name)} || :",
        "front page": (
            f"ip -4 -o address show | grep -qF ' {site.vip}/' || exit 0; "
            f"echo {quote(request.encode())} | {build_program_command(request.program)}"
        ),
    }
    return {add_label(name, site.name): script for name, script in queries.items()}


def parse_site_status(answers: probe.Answers, label: str = "") -> SiteStatus:
    def get_answer(query: str) -> probe.Answer:
        return answers.get(add_label(query, label), _NOT_ASKED)

    return SiteStatus(
        drupal=parse_nested_fact(SiteInstallation(), get_answer("drupal")),
        releases=parse_nested_fact(SiteReleases(), get_answer("releases")),
        unfit=parse_or_none(lambda text: tables.parse_table_problems(*text.split("\n", 1)), get_answer("unfit")),
        astray=parse_or_none(local_files.parse_local_paths, get_answer("astray")),
        table_copies=parse_or_none(table_copies.parse_table_copies, get_answer("table copies")),
        files=parse_nested_fact(SiteFiles(), get_answer("site files")),
    )


def parse_further_sites(answers: probe.Answers) -> dict[str, FurtherSiteStatus]:
    """Return the status of each further site that was asked about."""
    sites = {}
    for name in [query.removeprefix("php@") for query in answers if query.startswith("php@")]:
        php, page = answers[f"php@{name}"], answers[f"front page@{name}"]
        sites[name] = FurtherSiteStatus(
            site=parse_site_status(answers, name),
            points=parse_nested_fact(RestorePoints(), answers.get(f"points@{name}", _NOT_ASKED)),
            is_running=bool({"active", "reloading"} & set(php.lines)) if php.ok else None,
            is_overloaded="overloaded" in php.lines,
            page_failure=page.text.strip() if page.ok else None,
        )
    return sites
