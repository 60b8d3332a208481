"""Choose the site's release from drupal.org's release feed, and download it.

A release is downloaded to the control machine once, and is cached only if it passes verification.
"""

import os
import shutil
import urllib.request
from datetime import UTC, datetime
from functools import cache
from http.client import HTTPException
from pathlib import Path

from webha.run.ending import say_at_end
from webha.site import feed, project
from webha.site.archive import PACKAGED, Packaged, Release, ReleaseError, given, verified
from webha.site.cached import cached

CACHE = Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")).expanduser() / "pyinfra-webha"

PATIENCE = 10
_LONGEST = 32 << 20  # the feed was 0.7 MB in 2026


def chosen(
    request: feed.Wish, debian: int, url: str | None, there: bool | None, packaged: Packaged | None = None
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
        if request.version is not None:
            raise ReleaseError(
                "drupal_archive (or WEBHA_DRUPAL_ARCHIVE, or site_source) and drupal_version both say which release: set one of them"
            )
        folder = Path(request.archive).expanduser()
        archive = str(project.packed(folder, CACHE, request.app)) if folder.is_dir() else request.archive
        return given(archive, request.checksum, request.app)
    if there:
        return None
    if request.app.package:
        return _of_debian(request, packaged)
    if not request.app.version:
        if there is None:
            raise ReleaseError("your own application has no default release: name yours (site_source)")
        return Release(str(project.start_page(CACHE)), None, request.app)
    release_feed, reason = _listed(url) if url else (None, "drupal_feed is not set")
    if release_feed is None:
        release, notes = feed.fall_back(request, reason, datetime.now(tz=UTC).date())
    else:
        release, notes = feed.choose(release_feed, request, debian)
    for note in notes:
        say_at_end(note)
    return release


def _of_debian(request: feed.Wish, packaged: Packaged | None) -> Release:
    if packaged is None or packaged.version is None:
        reason = "" if packaged is None or packaged.fresh else ", and its package lists could not be updated"
        raise ReleaseError(
            f"apt on the first node has no package {request.app.package}{reason}: check its Debian sources, or name an archive of your own "
            "(site_source)"
        )
    if not packaged.fresh:
        say_at_end(
            f"apt's package lists could not be updated on the first node: {request.app.title} {packaged.version} is the newest that it knows; "
            "a newer one may be out"
        )
    return Release(f"{PACKAGED}{packaged.version}", None, request.app)


@cache
def _listed(url: str) -> tuple[feed.Feed | None, str]:
    """Return the release feed, or None and the reason why it is unavailable.

    The result is cached for the run. A failed request is retried once.
    """
    for _ in range(2):
        try:
            with urllib.request.urlopen(url, timeout=PATIENCE) as response:  # noqa: S310 (the setting accepts only https)
                return feed.parse(response.read(_LONGEST)), ""
        except (OSError, HTTPException, ReleaseError) as error:
            reason = f"{feed.NAME} could not be asked ({getattr(error, 'reason', error)})"
    return None, reason


def fetched(release: Release) -> Path:
    """Return the path of the release's archive on the control machine, downloading it if needed."""
    if not release.is_url:
        return Path(release.archive).expanduser()
    path = CACHE / f"{(release.checksum or '').split(':')[-1][:16]}-{Path(release.archive).name}"
    if not path.exists():
        try:
            with cached(path) as temporary_path:
                with urllib.request.urlopen(release.archive, timeout=60) as response, temporary_path.open("wb") as file:  # noqa: S310 (Release.is_url allows only http and https)
                    shutil.copyfileobj(response, file)
                verified(temporary_path, release.checksum, release.app)
        except OSError as error:
            raise ReleaseError(
                f"{release.archive} cannot be fetched ({error}): download it and set drupal_archive to the file"
            ) from error
    return path
