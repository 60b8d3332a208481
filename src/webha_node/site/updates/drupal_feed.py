"""Compare a Drupal project's running version with its list of releases, by the rules of Drupal's update module."""

import re
from xml.etree import ElementTree as ET

from webha_node.site.updates import constraints
from webha_node.site.updates.report import Notice
from webha_node.site.updates.script import clean_text

_STABLE_VERSION = re.compile(r"(\d+\.x-)?[\d.]+")
_UNSAFE_STATES = ("insecure", "revoked", "unpublished", "unsupported")  # a project with an unfixed hole is unsupported


def evaluate_feed(name: str, version: str, feed: bytes, core_version: str = "") -> Notice:
    """Return the project's state on that version of Drupal. Raises ValueError if the feed says nothing about it."""
    try:
        project = ET.fromstring(feed)  # noqa: S314 (from drupal.org over TLS; expat limits entity expansion)
    except ET.ParseError as error:
        raise ValueError("the answer is not a list of releases") from error
    if project.tag == "error":  # the answer for an unknown project, with HTTP status 200
        raise ValueError(f"the answer is not a list of releases: {project.text}")
    if project.findtext("project_status") in _UNSAFE_STATES:
        return Notice(name, version, is_insecure=True)
    releases = {release.findtext("version", ""): release for release in project.iterfind("releases/release")}
    if version not in releases or version.endswith("-dev"):
        raise ValueError(f"{version or 'its version'} is not a published release")
    branches = tuple(filter(None, project.findtext("supported_branches", "").split(",")))
    is_supported, is_insecure = _is_supported(releases[version], branches), _is_insecure(releases[version])
    candidates = [
        other
        for other in list(releases)[: list(releases).index(version)]  # the newest release comes first
        if _is_supported(releases[other], branches)
        and not _is_insecure(releases[other])
        and _is_update(other, version, can_change_major=is_insecure or not is_supported)
    ]
    unmet = {other: _find_unmet_constraint(releases[other], core_version) for other in candidates}
    # Prefer a release that runs on this core, then the nearest major version, then a stable release, then the newest.
    latest = min(candidates, key=lambda other: (bool(unmet[other]), get_major(other), _is_unstable(other)), default="")
    return Notice(name, version, latest, is_insecure, not is_supported, clean_text(unmet.get(latest, "")))


def get_major(version: str) -> int:
    """Return the major version, which is 2 for both 2.0.1 and 8.x-2.1, or 0 if there is none."""
    match = re.match(r"(?:8\.x-)?(\d{1,9})", version)
    return int(match[1]) if match else 0


def _is_update(candidate: str, version: str, *, can_change_major: bool) -> bool:
    if candidate.endswith("-dev") or (_is_unstable(candidate) and not _is_unstable(version)):
        return False
    distance = get_major(candidate) - get_major(version)
    return distance == 0 or (distance > 0 and can_change_major)


def _is_unstable(version: str) -> bool:
    return not _STABLE_VERSION.fullmatch(version)


def _find_unmet_constraint(release: ET.Element, core_version: str) -> str:
    constraint = release.findtext("core_compatibility", "")
    return constraint if core_version and not constraints.is_satisfied(constraint, core_version) else ""


def _is_supported(release: ET.Element, branches: tuple[str, ...]) -> bool:
    is_marked = release.find("terms/term[value='Unsupported']") is not None
    return release.findtext("version", "").startswith(branches) and not is_marked


def _is_insecure(release: ET.Element) -> bool:
    terms = [term.findtext("value") for term in release.iterfind("terms/term")]
    return "Insecure" in terms or release.findtext("status") == "unpublished"
