"""The checks that read all of a site's code, folders or tables. Each node stores its last results for the status."""

from collections.abc import Mapping
from dataclasses import replace

from webha.ground import probe
from webha.ground.fact import parse_nested_fact
from webha.ground.scripts import load_script
from webha.lock.manifest import JOURNAL_FILE
from webha.site import local_files, table_copies
from webha.site.served_files import SiteFiles
from webha.status.parsers import parse_or_none
from webha.status.state import SiteStatus
from webha_node.monitor.inspection import get_result_path
from webha_node.site.model import Site
from webha_node.site.updates.report import parse_report
from webha_node.system.sites import get_site_root

REPEAT_SECONDS = 6 * 3600 - 600  # every sixth of the nodes' hourly inspections repeats the checks
MAX_AGE_SECONDS = 7 * 3600  # the status repeats them itself if the nodes have not
TIMEOUT_SECONDS = 40
CODES = ("code-changed", "uploads-local", "table-differs")  # the problems that they find
_AGE_PREFIX = "@age "
Folders = tuple[tuple[str, str], ...]


def build_queries(site: Site, brick: str, folders: Folders, search_seconds: int = 3) -> dict[str, str]:
    """Return the queries that search a site's files and read its tables."""
    return {
        "astray": local_files.build_local_paths_script(site.root),
        "site files": SiteFiles().command(site.root, get_site_root(brick, site.name), folders, search_seconds),
        "table copies": table_copies.build_table_copies_script(site.database, search_seconds + 1),
    }


def reuse_results(site: Site, queries: Mapping[str, str], max_age: int) -> dict[str, str]:
    """Return queries that answer with the node's stored results, unless those are older than ``max_age`` seconds."""
    return {
        name: load_script(
            "status/reuse_result",
            CHECK=script,
            FILE=str(get_result_path(site.name, name)),
            JOURNAL=JOURNAL_FILE,
            MAX_AGE=max_age,
        )
        for name, script in queries.items()
    }


def add_results(status: SiteStatus, answers: Mapping[str, probe.Answer]) -> SiteStatus:
    """Return a site's status with the results of the slow checks."""
    ages, outputs = [0], {}
    for name in ("astray", "site files", "table copies"):
        answer = answers.get(name, probe.Answer("", 1))
        if answer.text.startswith(_AGE_PREFIX):
            age, _, text = answer.text.removeprefix(_AGE_PREFIX).partition("\n")
            ages.append(int(age))
            answer = replace(answer, text=text)
        outputs[name] = answer
    return replace(
        status,
        astray=parse_or_none(local_files.parse_local_paths, outputs["astray"]),
        files=parse_nested_fact(SiteFiles(), outputs["site files"]),
        table_copies=parse_or_none(table_copies.parse_table_copies, outputs["table copies"]),
        scan_age=max(ages),
        updates=parse_report(answers["updates"].text) if "updates" in answers else status.updates,
    )
