"""Verify a release on the control machine, and prepare the file that is sent to a node."""

from collections.abc import Container
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from webha.formats import normalized_tar
from webha.ground.cache_dir import CACHE_DIR
from webha.run.summary import add_final_note
from webha.site.source.archive import build_archive_metadata, find_application_root, find_upload_links, verify_archive
from webha.site.source.difference import pack_difference
from webha.site.source.download import download_release
from webha.site.source.guards import require_safe_code
from webha.site.source.leftovers import describe_leftovers, describe_omitted_uploads
from webha.site.source.php_check import require_compatible_php
from webha.site.source.requested import RequestedRelease
from webha_node.site.file_list import FileList
from webha_node.system.hints import TaskHint


@dataclass(frozen=True)
class Upload:
    """The file to send, and the space that the release needs on a node's disk and on the volume."""

    path: Path
    is_temporary: bool
    metadata: dict[str, Any]
    base: str  # the release from which the file is a difference, if it is one
    disk_bytes: int
    volume_bytes: int

    @property
    def size(self) -> int:
        return self.path.stat().st_size


def prepare_upload(
    requested: RequestedRelease,
    base: str,
    base_files: FileList,
    debian: int,
    *,
    php_version: str | None,
    php_settings: Container[str],
) -> Upload:
    """Return the release's difference from ``base``, or all of it without ``base_files``. Raises ReleaseError."""
    release, name = requested.release, f"{requested.name}.tar"
    archive = download_release(release)
    metadata = build_archive_metadata(archive, verify_archive(archive, release.checksum, release.app), release.app)
    require_compatible_php(archive, release.app, debian, php_version)
    if release.origin:
        metadata |= {"commit": release.origin.commit, "repository": release.origin.repository}
    contents = find_application_root(archive, release.app)
    if release.is_url:  # other code was checked when the run was planned
        require_safe_code(contents, php_settings)
    if upload_links := find_upload_links(contents, release.app):
        add_final_note(
            f"{archive}: {', '.join(upload_links)} leads to uploads elsewhere, which no release has: import them by "
            f"{TaskHint('import_site', files='ARCHIVE')}"
        )
    for note in (
        *describe_omitted_uploads(contents, release.app),
        *describe_leftovers(contents, release.app, base_files),
    ):
        add_final_note(note)
    if base_files:
        changed_bytes = pack_difference(contents, upload_links, base_files, CACHE_DIR / name)
        return Upload(CACHE_DIR / name, True, metadata, base, changed_bytes, changed_bytes)
    path = normalized_tar.normalize_archive(contents, CACHE_DIR, name, upload_links)
    unpacked_bytes = normalized_tar.compute_unpacked_size(contents)
    return Upload(path, path != archive, metadata, "", unpacked_bytes, path.stat().st_size)
