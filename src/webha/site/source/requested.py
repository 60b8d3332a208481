"""The release requested for a run, and its name on the volume."""

import re
from dataclasses import dataclass
from pathlib import Path

from webha.site.release_decisions import build_release_name
from webha.site.source.archive import (
    Release,
    compute_file_checksum,
    compute_text_checksum,
    find_application_root,
    read_archive_version,
)
from webha_node.site.layout import LOCAL_SUFFIX


@dataclass(frozen=True)
class RequestedRelease:
    """A requested release with its ``name`` on the volume."""

    release: Release
    name: str


def resolve_release(release: Release) -> RequestedRelease:
    """Return the requested release together with its name on the volume. Raises ReleaseError if its file is missing."""
    return RequestedRelease(release, build_release_name(*_identify_release(release)) + LOCAL_SUFFIX)


def _identify_release(release: Release) -> tuple[str | None, str]:
    """Return the version and the checksum that name a release."""
    if release.origin:  # a build need not be reproducible, so its result cannot name the release
        inputs = f"{release.origin.commit} {release.app.name} {release.origin.build}{release.origin.variant}"
        return f"git-{release.origin.commit[:10]}", compute_text_checksum(inputs)
    if release.package_version is not None:
        return release.package_version, compute_text_checksum(release.archive)
    if release.is_url:
        version = re.search(r"-(\d+\.\d+\.\d+)\.tar", release.archive)
        return version[1] if version else None, release.checksum or ""
    path = Path(release.archive).expanduser()
    find_application_root(path, release.app)  # reject an invalid archive before anything is changed
    return read_archive_version(path, release.app), compute_file_checksum(path)
