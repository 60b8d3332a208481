"""The notes on a site's available updates. They never make the cluster unhealthy."""

import time
from collections.abc import Iterable, Iterator, Sequence
from shlex import join, quote

from webha.ground.manifest import build_program_command
from webha.ground.problem import Problem, build_problem, build_unknown
from webha.settings.configured_site import ConfiguredSite
from webha.site.source.feed import MIN_PHP_BY_DRUPAL
from webha.status.state import SiteStatus
from webha_node.protocol import CheckUpdates
from webha_node.site.apps import BEDROCK, WORDPRESS
from webha_node.site.updates.drupal_feed import get_major
from webha_node.site.updates.report import MAX_AGE_SECONDS, REPORT_FILE, Notice
from webha_node.system.hints import TaskHint


def build_report_query(root: str) -> str:
    return f"cat {quote(root)}/{REPORT_FILE} 2>/dev/null || :"


def build_recheck_query(site: ConfiguredSite) -> str:
    """Return the query that asks the publishers now if this is the active node, and prints the report."""
    request = CheckUpdates(site.release.feed or "", site=site.further_name)
    check = f"echo {quote(request.encode())} | {build_program_command(request.program)} >/dev/null 2>&1"
    return f"ip -4 -o address show | grep -qF ' {site.vip}/' && {check}; {build_report_query(site.root)}"


def find_update_notes(statuses: Iterable[SiteStatus], site: ConfiguredSite) -> Iterator[Problem]:
    """Yield the notes of the newest report on the running release."""
    reports = [
        status.updates
        for status in statuses
        if status.updates and status.releases and status.updates.release == (status.releases.running or "")
    ]
    report = max(reports, key=lambda candidate: candidate.at, default=None)
    recheck = TaskHint("status", recheck=True)
    if report is None or time.time() - report.at > MAX_AGE_SECONDS:
        yield build_unknown(
            "whether there are updates, because this release has no recent check", recheck, "updates-unknown"
        )
        return
    if report.unknown:
        yield build_unknown(f"whether there are updates ({report.unknown})", recheck, "updates-unknown")
    for code, heading, is_insecure in (("version-insecure", "INSECURE", True), ("updates-available", "updates", False)):
        if notices := [notice for notice in report.notices if notice.is_insecure == is_insecure]:
            yield _build_note(code, f"{heading}: {', '.join(map(_describe_notice, notices))}", site, notices)


def _describe_notice(notice: Notice) -> str:
    remark = " (unsupported)" if notice.is_unsupported else ""
    text = f"{notice.name} {notice.version}{remark} → {notice.latest or 'no fixed version'}"
    if (
        notice.name == "drupal"
        and _is_major_update(notice)
        and (php := MIN_PHP_BY_DRUPAL.get(get_major(notice.latest)))
    ):
        return f"{text} (needs PHP {php[0]}.{php[1]})"
    return f"{text} (needs Drupal {notice.required_core})" if notice.required_core else text


def _is_major_update(notice: Notice) -> bool:
    return get_major(notice.latest) > get_major(notice.version)


def _build_note(code: str, text: str, site: ConfiguredSite, notices: Sequence[Notice]) -> Problem:
    update = TaskHint("site")
    if site.app is WORDPRESS:
        patch = TaskHint("patch")
        has_fixes = all(notice.latest for notice in notices)
        return build_problem(code, text, patch, None if has_fixes else f"remove what has no fix, and run {patch}")
    if site.source is None:
        is_pinned = site.release.archive or site.release.version
        return build_problem(
            code, text, update, f"change drupal_archive or drupal_version, and run {update}" if is_pinned else None
        )
    packages = [f"{'*' if site.app is BEDROCK else 'drupal'}/{notice.name}" for notice in notices]
    packages = ["drupal/core-*" if package == "drupal/drupal" else package for package in packages]
    command = f"composer update -W {join(packages)}"
    first = "allow the new major version in composer.json, " if any(map(_is_major_update, notices)) else ""
    return build_problem(code, text, command, f"{first}run {command} in site_source, then {update}")
