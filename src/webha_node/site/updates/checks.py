"""Ask the publishers whether the site has updates. The site's cron unit starts this on the active node."""

import json
import time
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from http.client import HTTPException
from typing import Any
from urllib.parse import quote

from webha_node.site import layout
from webha_node.site.application import Application
from webha_node.site.updates import drupal_feed, report
from webha_node.site.updates.report import Notice, UpdateReport
from webha_node.site.updates.script import clean_text, run_script
from webha_node.system.files import write_atomically
from webha_node.system.https import open_url
from webha_node.system.refusal import ChangeError

_SCRIPT_SECONDS = 180
_PARALLEL_REQUESTS = 8
_MAX_PROJECTS = 2000
_INVALID_RESULT = "the site returned an invalid list of its versions"


def check_for_updates(application: Application, feed: str = "") -> None:
    """Store a new report. An insecure version that cannot be checked now stays in it, so that its alert stays open."""
    root, release = application.root, layout.get_current_release(application.root) or ""
    try:
        result = run_script(application, _SCRIPT_SECONDS, action="check")
        if "projects" in result:
            notices, unknown = check_drupal_projects(_read_versions(result["projects"]), feed)
        else:
            notices, unknown = _read_notices(result.get("updates")), str(result.get("unknown", ""))
    except ChangeError as error:
        notices, unknown = [], str(error)
    if unknown and (previous := report.read_report(root)) and (not notices or previous.release == release):
        checked = {notice.name for notice in notices}
        notices += [notice for notice in previous.notices if notice.is_insecure and notice.name not in checked]
    relevant = tuple(notice for notice in notices if notice.latest or notice.is_insecure or notice.is_unsupported)
    (root / layout.RELEASES_DIR).mkdir(mode=0o755, exist_ok=True)
    text = json.dumps(asdict(UpdateReport(time.time(), release, relevant, clean_text(unknown))))
    write_atomically(root / report.REPORT_FILE, text)


def _read_versions(projects: object) -> dict[str, str]:
    if not isinstance(projects, dict) or "drupal" not in projects or len(projects) > _MAX_PROJECTS:
        raise ChangeError(_INVALID_RESULT)
    return {clean_text(name): clean_text(version) for name, version in projects.items()}


def _read_notices(updates: Any) -> list[Notice]:
    try:
        return [_read_notice(fields) for fields in updates[:_MAX_PROJECTS]]
    except (KeyError, TypeError):
        raise ChangeError(_INVALID_RESULT) from None


def _read_notice(fields: Mapping[str, object]) -> Notice:
    name, version, latest = (clean_text(fields[key]) for key in ("name", "version", "latest"))
    return Notice(name, version, latest, bool(fields.get("insecure")))


def check_drupal_projects(versions: Mapping[str, str], feed: str) -> tuple[list[Notice], str]:
    """Return each project's state, and why the others are unknown. Raises ChangeError if the server is unreachable."""
    if not feed:
        raise ChangeError("drupal_feed is not set")

    def fetch_feed(name: str) -> bytes:
        url = feed if name == "drupal" else f"{feed.removesuffix('/drupal/current')}/{quote(name, safe='')}/current"
        with open_url(url) as response:
            return response.read()

    notices, unknown = [], []
    with ThreadPoolExecutor(_PARALLEL_REQUESTS) as pool:
        jobs = {"drupal": pool.submit(fetch_feed, "drupal")}
        if failure := jobs["drupal"].exception():
            raise ChangeError(f"the active node cannot read {feed} ({getattr(failure, 'reason', failure)})")
        jobs |= {name: pool.submit(fetch_feed, name) for name in versions if name not in jobs}
    for name, job in jobs.items():
        try:
            notices.append(drupal_feed.evaluate_feed(name, versions[name], job.result(), versions["drupal"]))
        except (OSError, HTTPException, ValueError) as error:
            unknown.append(f"{name}: {error}")
    return notices, "; ".join(unknown)
