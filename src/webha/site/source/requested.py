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
from webha.site.state import ReleaseState
from webha_node.site import layout


@dataclass(frozen=True)
class RequestedRelease:
    """A requested release with its ``name`` on the volume.

    ``checksum`` is its SHA-256. It is set only if it is known before the download and the release may be stored at the
    top of the volume.
    """

    release: Release
    name: str
    checksum: str | None

    @property
    def is_local(self) -> bool:
        """True if the release is stored on each node's local disk."""
        return self.name.endswith(layout.LOCAL_SUFFIX)


def resolve_release(release: Release, local: bool) -> RequestedRelease:
    """Return the requested release together with its name on the volume.

    With ``local`` the release is stored on each node's local disk. Raises ReleaseError if its file is missing.
    """
    if release.origin:  # a build need not be reproducible, so its result cannot name the release
        inputs = compute_text_checksum(
            f"{release.origin.commit} {release.app.name} {release.origin.build}{release.origin.variant}"
        )
        return RequestedRelease(release, build_release_name(f"git-{release.origin.commit[:10]}", inputs, local), None)
    if release.package_version is not None:
        return RequestedRelease(
            release, build_release_name(release.package_version, compute_text_checksum(release.archive), local), None
        )
    if release.is_url:
        version = re.search(r"-(\d+\.\d+\.\d+)\.tar", release.archive)
        configured_checksum = release.checksum or ""
        sha256 = configured_checksum if configured_checksum.startswith("sha256:") else None
        return RequestedRelease(
            release,
            build_release_name(version[1] if version else None, configured_checksum, local),
            None if local else sha256,
        )
    path = Path(release.archive).expanduser()
    find_application_root(path, release.app)  # reject an invalid archive before anything is changed
    checksum = compute_file_checksum(path)
    return RequestedRelease(
        release,
        build_release_name(read_archive_version(path, release.app), checksum, local),
        None if local else checksum,
    )


def is_stored_locally(site_code: str | None, volume: ReleaseState | None) -> bool:
    """Return True if the next release is to be stored on each node's local disk.

    If ``site_code`` is None, it is stored like the active release. A new cluster uses the local disks.
    """
    if site_code is not None or volume is None:
        return site_code != "volume"
    return not volume.flat and (volume.running is None or volume.running.endswith(layout.LOCAL_SUFFIX))
