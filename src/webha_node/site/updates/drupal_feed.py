"""Compare a Drupal project's running version with its list of releases, by the rules of Drupal's update module."""

import re
from xml.etree import ElementTree as ET

from webha_node.site.updates.report import Notice

_STABLE_VERSION = re.compile(r"(\d+\.x-)?[\d.]+")
_UNSAFE_STATES = ("insecure", "revoked", "unpublished", "unsupported")  # a project with an unfixed hole is unsupported


def evaluate_feed(name: str, version: str, feed: bytes) -> Notice:
    """Return the project's state. Raises ValueError if the feed says nothing about its safety."""
    try:
        project = ET.fromstring(feed)  # noqa: S314 (from drupal.org over TLS; expat limits entity expansion)
    except ET.ParseError as error:
        raise ValueError("the answer is not a list of releases") from error
    if project.findtext("project_status") in _UNSAFE_STATES:
        return Notice(name, version, is_insecure=True)
    releases = {release.findtext("version", ""): release for release in project.iterfind("releases/release")}
    if version not in releases or version.endswith("-dev"):
        raise ValueError(f"{version or 'its version'} is not a published release")
    branches = tuple(filter(None, project.findtext("supported_branches", "").split(",")))
    newer = list(releases)[: list(releases).index(version)]  # the newest release comes first
    candidates = [
        other for other in newer if _is_supported(releases[other], branches) and not _is_insecure(releases[other])
    ]
    stable = [other for other in candidates if _STABLE_VERSION.fullmatch(other)]
    if stable or _STABLE_VERSION.fullmatch(version):
        candidates = stable
    same_major = [other for other in candidates if _get_major(other) == _get_major(version)]
    is_supported = _is_supported(releases[version], branches)
    is_insecure = _is_insecure(releases[version])
    if same_major or (is_supported and not is_insecure):
        candidates = same_major
    if not (candidates or is_supported or is_insecure):
        raise ValueError(f"{version} is no longer supported, and has no stable successor")
    return Notice(name, version, next(iter(candidates), ""), is_insecure)


def _get_major(version: str) -> str:
    return version.removeprefix("8.x-").partition(".")[0]


def _is_supported(release: ET.Element, branches: tuple[str, ...]) -> bool:
    is_marked = release.find("terms/term[value='Unsupported']") is not None
    return release.findtext("version", "").startswith(branches) and not is_marked


def _is_insecure(release: ET.Element) -> bool:
    terms = [term.findtext("value") for term in release.iterfind("terms/term")]
    return "Insecure" in terms or release.findtext("status") == "unpublished"
