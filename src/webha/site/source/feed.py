"""Parse Drupal's release feed (updates.drupal.org) and choose a release from it. Does no I/O.

The feed lists each release with its date, its archive, the archive's MD5 and any warning (``Insecure``). It also lists
the supported branches (``11.4.``). See www.drupal.org/drupalorg/docs/apis/update-status-xml.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from typing import NamedTuple
from xml.etree import ElementTree as ET

from webha.ground.php_versions import PHP_VERSIONS, parse_php_version
from webha.settings.schema import Settings
from webha.site.source.archive import Release, ReleaseError
from webha_node.site.apps import DRUPAL, App
from webha_node.system.hints import TaskHint

FEED_HOST = "updates.drupal.org"
# The minimum PHP version of each major Drupal version (core's composer.json,
# www.drupal.org/docs/getting-started/system-requirements). Other major versions are never chosen, because their
# requirements are unknown.
MIN_PHP_BY_DRUPAL = {10: (8, 1), 11: (8, 3), 12: (8, 5)}
_VERSION_PATTERN = re.compile(r"(\d{1,3})\.(\d{1,3})\.(\d{1,3})")
# The first patch release of each branch that fixes www.drupal.org/sa-core-2026-019 (25 November 2026). Any visitor can
# take over an earlier release, or one of an older branch, through core/install.php unless Apache denies access to it.
FIRST_FIXED_PATCH = {"10.6.": 23, "11.3.": 23, "11.4.": 14}
ARCHIVE_URL_TEMPLATE = "https://ftp.drupal.org/files/projects/drupal-{}.tar.gz"


class Version(NamedTuple):
    """The version number of a stable release."""

    major: int
    minor: int
    patch: int

    @property
    def branch(self) -> str:
        """The release's branch in the feed's notation, such as ``11.4.``."""
        return f"{self.major}.{self.minor}."

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}.{self.patch}"


def parse_drupal_version(text: str) -> Version | None:
    """Parse a version number. Returns None if ``text`` is not the version of a stable release."""
    match = _VERSION_PATTERN.fullmatch(text)
    return Version(*map(int, match.groups())) if match else None


@dataclass(frozen=True)
class PublishedRelease:
    """A stable release in the feed. ``md5`` is its archive's checksum, or None if the feed has none."""

    version: Version
    url: str
    md5: str | None
    insecure: bool


@dataclass(frozen=True)
class Feed:
    """The release feed: the supported branches and the stable releases, in no particular order."""

    branches: tuple[str, ...]
    releases: tuple[PublishedRelease, ...]

    def is_supported(self, release: PublishedRelease) -> bool:
        """Return True if the release's branch still receives fixes."""
        return release.version.branch in self.branches


@dataclass(frozen=True)
class ReleaseSettings:
    """The settings that select a release.

    For an ``app`` other than Drupal, only the archive and its checksum apply.
    """

    archive: str | None
    checksum: str | None
    version: str | None
    insecure: bool  # the user explicitly accepts an insecure release
    # The default release for this Debian version: its archive, its checksum and optionally the date on which it was the
    # newest. None if there is no default.
    default: Sequence[str] | None
    app: App = DRUPAL
    php_version: str | None = None  # None for Debian's


def read_release_settings(data: Settings, debian: int) -> ReleaseSettings:
    """Return the release settings of a host that runs this Debian version.

    ``drupal_archive`` and ``drupal_version`` apply only if the application is Drupal.
    """
    app = data.site.app
    is_drupal = app is DRUPAL
    return ReleaseSettings(
        data.site.source or (data.site.release.archive if is_drupal else None),
        data.site.release.checksum,
        data.site.release.version if is_drupal else None,
        data.site.release.insecure,
        data.site.release.fallbacks[str(debian)] if data.site.release.fallbacks else None,
        app,
        data.php_version,
    )


def parse_feed(text: bytes) -> Feed:
    """Parse the XML of the release feed. Raises ReleaseError if it is not Drupal's feed."""
    try:
        root = ET.fromstring(text)  # noqa: S314 (from drupal.org over TLS; expat limits entity expansion)
    except ET.ParseError as error:
        raise ReleaseError(f"{FEED_HOST} did not answer with a list of Drupal's releases ({error})") from error
    branches = tuple(
        branch.strip() for branch in (root.findtext("supported_branches") or "").split(",") if branch.strip()
    )
    releases = tuple(
        release for element in root.iterfind("releases/release") if (release := _parse_release_element(element))
    )
    if root.tag != "project" or root.findtext("short_name") != "drupal" or not releases:
        raise ReleaseError(f"{FEED_HOST} did not answer with a list of Drupal's releases")
    return Feed(branches, releases)


def _parse_release_element(release: ET.Element) -> PublishedRelease | None:
    """Parse a release element. Returns None unless it is stable, published and has an HTTPS URL."""
    number = parse_drupal_version(release.findtext("version") or "")
    url = release.findtext("download_link") or ""
    # The checksum appears in <mdhash> and again beside each archive in <files>. Either may be missing.
    md5_by_url = {element.findtext("url"): element.findtext("md5") for element in release.iterfind("files/file")}
    md5 = release.findtext("mdhash") or md5_by_url.get(url) or ""
    if number is None or release.findtext("status") != "published" or not url.startswith("https://"):
        return None
    terms = {(element.findtext("name"), element.findtext("value")) for element in release.iterfind("terms/term")}
    valid_md5 = md5 if re.fullmatch("[0-9a-f]{32}", md5) else None
    return PublishedRelease(number, url, valid_md5, ("Release type", "Insecure") in terms)


def _is_php_compatible(number: Version, debian: int, php_version: str | None) -> bool:
    available = parse_php_version(php_version or PHP_VERSIONS[debian])
    return number.major in MIN_PHP_BY_DRUPAL and MIN_PHP_BY_DRUPAL[number.major] <= available


def _list_compatible_releases(feed: Feed, debian: int, php_version: str | None) -> list[PublishedRelease]:
    """Return the releases that run on ``php_version`` or this Debian's PHP, the newest first."""
    releases = sorted(feed.releases, key=lambda release: release.version, reverse=True)
    return [release for release in releases if _is_php_compatible(release.version, debian, php_version)]


def find_newest_supported_release(feed: Feed, debian: int, php_version: str | None = None) -> PublishedRelease | None:
    """Return the newest supported, secure release that runs on ``php_version`` or this Debian's PHP, or None."""
    compatible = _list_compatible_releases(feed, debian, php_version)
    return next((release for release in compatible if feed.is_supported(release) and not release.insecure), None)


def is_known_insecure(number: str | None) -> bool:
    """Return True if a Drupal version is known to be insecure, without consulting the feed.

    Nothing is known about branches newer than the listed ones, so they yield False.
    """
    parsed = parse_drupal_version(number or "")
    if parsed is None:
        return False
    fixed_patch = FIRST_FIXED_PATCH.get(parsed.branch)
    return parsed < Version(11, 5, 0) if fixed_patch is None else parsed.patch < fixed_patch


def choose_fallback_release(request: ReleaseSettings, reason: str, today: date) -> tuple[Release, list[str]]:
    """Return the release to use when the feed is unavailable, with warnings such as its age.

    ``reason`` explains why the feed is unavailable. Raises ReleaseError if a version is set without a checksum, or if
    no release is configured at all.
    """
    release, notes = _resolve_offline_release(request, reason, today)
    number = _parse_version_from_filename(release.archive)
    if is_known_insecure(number):
        notes.append(
            f"Drupal {number} is INSECURE (www.drupal.org/sa-core-2026-019): update the site now with "
            f"{TaskHint('site')} --data drupal_archive=FILE, a newer release that you fetched"
        )
    return release, notes


def _resolve_offline_release(request: ReleaseSettings, reason: str, today: date) -> tuple[Release, list[str]]:
    archive, checksum, *day = request.default or ("", "")
    default_version = _parse_version_from_filename(archive)
    if request.version is not None and request.version != default_version:
        if request.checksum is None:
            raise ReleaseError(
                f"{reason}, so cannot check Drupal {request.version}: set site_checksum (sha512:… or sha256:…) too, "
                "or drupal_archive to a file that you fetched"
            )
        warning = f"{reason}, so cannot tell whether Drupal {request.version} is insecure: see drupal.org/security"
        return Release(ARCHIVE_URL_TEMPLATE.format(request.version), request.checksum), [warning]
    if not archive:
        raise ReleaseError(
            f"{reason}, so the newest release of Drupal is unknown: let this machine reach {FEED_HOST}, or fetch a "
            "release and set drupal_archive to the file (a URL also needs site_checksum)"
        )
    age = f", the newest on {day[0]}, {(today - date.fromisoformat(day[0])).days} days ago" if day else ""
    return (
        Release(archive, checksum),
        [f"{reason}: this pyinfra-webha knows Drupal {default_version or archive}{age}; a newer one may be out"],
    )


def choose_from_feed(feed: Feed, request: ReleaseSettings, debian: int) -> tuple[Release, list[str]]:
    """Choose a release from the feed, and return it with any warnings about it.

    If no version is set, this is the newest supported release. If no supported release runs on this Debian's PHP, it is
    the newest one not known to be insecure, with a warning.

    Raises ReleaseError for a version that is not in the feed, does not run on this PHP, or is insecure while
    ``request.insecure`` is false.
    """
    best = find_newest_supported_release(feed, debian, request.php_version)
    php = f"PHP {request.php_version}" if request.php_version else f"the PHP of Debian {debian}"
    remedy = "php_version" if request.php_version else "Debian"
    if request.version is None:
        compatible = _list_compatible_releases(feed, debian, request.php_version)
        candidate = best or next((release for release in compatible if not release.insecure or request.insecure), None)
        if candidate is None:
            raise ReleaseError(
                f"{FEED_HOST} lists no secure Drupal release that runs on {php}: use a newer {remedy}, "
                "or name one by drupal_version, with drupal_insecure = True"
            )
        end_of_support = (
            f"no release that runs on {php} is supported any more: "
            f"Drupal {candidate.version} gets no security fixes. Move to a newer {remedy}"
        )
        return _build_release(candidate, request), [] if best else [end_of_support]
    published = next((release for release in feed.releases if str(release.version) == request.version), None)
    suggestion = f"; {best.version} is the newest that is supported here" if best else ""
    if published is None:
        raise ReleaseError(f"{FEED_HOST} has no Drupal {request.version} (drupal_version){suggestion}")
    if not _is_php_compatible(published.version, debian, request.php_version):
        raise ReleaseError(f"Drupal {request.version} (drupal_version) does not run on {php}{suggestion}")
    if published.insecure and not request.insecure:
        raise ReleaseError(
            f"drupal.org calls Drupal {request.version} (drupal_version) insecure{suggestion}: set that one, "
            "or confirm this one with drupal_insecure = True"
        )
    notes = [f"drupal.org calls Drupal {request.version} INSECURE{suggestion}"] if published.insecure else []
    if not feed.is_supported(published):
        notes.append(f"Drupal {published.version.branch}x is not supported any more{suggestion}")
    return _build_release(published, request), notes


def _build_release(published: PublishedRelease, request: ReleaseSettings) -> Release:
    checksum = (request.version and request.checksum) or (f"md5:{published.md5}" if published.md5 else None)
    if checksum is None:
        raise ReleaseError(f"{FEED_HOST} names no checksum of Drupal {published.version}: set site_checksum")
    return Release(published.url, checksum)


def _parse_version_from_filename(archive: str) -> str | None:
    match = re.search(r"drupal-(\d+\.\d+\.\d+)\.tar", archive)
    return match[1] if match else None
