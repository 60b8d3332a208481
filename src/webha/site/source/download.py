"""Choose the site's release from drupal.org's release feed, and download it.

A release is downloaded to the control machine once, and is cached only if it passes verification.
"""

import shutil
from collections.abc import Callable
from datetime import UTC, datetime
from functools import cache, partial
from http.client import HTTPException
from pathlib import Path

from webha.ground.atomic_file import write_atomically
from webha.ground.cache_dir import CACHE_DIR
from webha.run.summary import add_final_note
from webha.site.source import composer, feed
from webha.site.source.archive import (
    DEBIAN_SOURCE_PREFIX,
    PackageCandidate,
    Release,
    ReleaseError,
    build_configured_release,
    verify_archive,
)
from webha_node.system.https import open_download

FEED_TIMEOUT_SECONDS = 10
_MAX_FEED_BYTES = 32 << 20  # the feed was 0.7 MB in 2026


def choose_release(
    request: feed.ReleaseSettings,
    debian: int,
    url: str | None,
    has_release: bool | None,
    packaged: PackageCandidate | None = None,
) -> Release | None:
    """Return the release that the settings ask for, and report warnings about it at the end of the run.

    Returns None if the volume already has a release (``has_release``) and no archive is configured. For an update of an
    existing site, ``has_release`` is None.

    ``url`` is the address of drupal.org's release feed, or None to skip the feed. Without the feed, the default release
    is used and its age is reported; if there is no default, this is an error. ``packaged`` is apt's candidate for the
    application's package.

    Raises ReleaseError for a release that the user may not have intended.
    """
    if request.archive is not None:
        return _choose_configured_release(request, request.archive, has_release)
    if has_release:
        return None
    if request.app.package:
        return _choose_debian_release(request, packaged)
    if request.app.variant_of:
        raise ReleaseError(
            f"{request.app.title} has no default release to download: set site_source to your project's folder"
        )
    if not request.app.version:
        if has_release is None:
            raise ReleaseError(
                "your own application has no default release to download: set site_source to its folder or archive"
            )
        return Release(str(composer.create_placeholder_archive(CACHE_DIR)), None, request.app)
    release_feed, reason = _fetch_feed(url) if url else (None, "drupal_feed is not set")
    if release_feed is None:
        release, notes = feed.choose_fallback_release(request, reason, datetime.now(tz=UTC).date())
    else:
        release, notes = feed.choose_from_feed(release_feed, request, debian)
    for note in notes:
        add_final_note(note)
    return release


def _choose_configured_release(request: feed.ReleaseSettings, source: str, has_release: bool | None) -> Release | None:
    if request.version is not None:
        raise ReleaseError(
            "drupal_archive (or WEBHA_DRUPAL_ARCHIVE, or site_source) and drupal_version both say which release "
            "of Drupal to install: set only one of them"
        )
    if not (folder := Path(source).expanduser()).is_dir():
        return build_configured_release(source, request.checksum, request.app)
    if has_release:  # a deploy has no use for the folder's content
        return None
    return build_configured_release(
        str(composer.pack_project(folder, CACHE_DIR, request.app)), request.checksum, request.app
    )


def _choose_debian_release(request: feed.ReleaseSettings, packaged: PackageCandidate | None) -> Release:
    if packaged is None or packaged.version is None:
        reason = "" if packaged is None or packaged.fresh else ", and its package lists could not be updated"
        raise ReleaseError(
            f"apt on the first node has no package {request.app.package}{reason}: check its Debian sources, "
            "or name an archive of your own (site_source)"
        )
    if not packaged.fresh:
        add_final_note(
            "apt's package lists could not be updated on the first node: "
            f"{request.app.title} {packaged.version} is the newest in them; a newer one may be out"
        )
    return Release(f"{DEBIAN_SOURCE_PREFIX}{packaged.version}", None, request.app)


@cache
def _fetch_feed(url: str) -> tuple[feed.Feed | None, str]:
    """Return the release feed, or None and the reason why it is unavailable.

    The result is cached for the run. A failed request is retried once.
    """
    for _ in range(2):
        try:
            with open_download(url, timeout=FEED_TIMEOUT_SECONDS) as response:
                return feed.parse_feed(response.read(_MAX_FEED_BYTES)), ""
        except (OSError, HTTPException, ReleaseError) as error:
            reason = f"{feed.FEED_HOST} could not be asked ({getattr(error, 'reason', error)})"
    return None, reason


def download_release(release: Release) -> Path:
    """Return the path of the release's archive on the control machine, downloading it if needed."""
    if not release.is_url:
        return Path(release.archive).expanduser()
    path = CACHE_DIR / f"{(release.checksum or '').split(':')[-1][:16]}-{Path(release.archive).name}"
    verify = partial(verify_archive, checksum=release.checksum, app=release.app)
    return download_once(release.archive, path, verify, "download it and set drupal_archive to the file", timeout=60)


def download_once(url: str, path: Path, verify: Callable[[Path], object], advice: str, *, timeout: float) -> Path:
    """Download ``url`` as ``path`` unless that exists, and keep it only if ``verify`` passes. Raises ReleaseError."""
    if not path.exists():
        try:
            with write_atomically(path) as temporary_path:
                with open_download(url, timeout=timeout) as response, temporary_path.open("wb") as file:
                    shutil.copyfileobj(response, file)
                verify(temporary_path)
        except (OSError, HTTPException) as error:
            raise ReleaseError(f"{url} cannot be fetched ({getattr(error, 'reason', error)}): {advice}") from error
    return path
