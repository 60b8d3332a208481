"""The writable folders beside the uploads, which a replacing import takes from the same folder or archive."""

import posixpath
from dataclasses import replace
from pathlib import Path

from webha.formats.normalized_tar import ArchiveContents, read_archive_contents
from webha.settings.configured_site import ConfiguredSite
from webha.site.source.archive import ReleaseError, compute_text_checksum
from webha.site.transfer.uploads import UploadsArchive
from webha_node.site.transfer.mirror import FOLDER_PREFIX
from webha_node.site.writable import BACKED_UP_KINDS
from webha_node.system.hints import OptionHint


def find_writable_folders(
    source: Path, uploads: UploadsArchive, site: ConfiguredSite
) -> tuple[dict[str, UploadsArchive], list[str]]:
    """Return the folders that ``source`` has, and those with visitors' files that it lacks. Raises ReleaseError."""
    uploads_path = posixpath.relpath(uploads.held.path / uploads.held.top, source)
    archive = None if source.is_dir() else replace(uploads.held, top="")
    found, unreached = {}, []
    for folder, kind in site.writable_folders.items():
        if kind not in BACKED_UP_KINDS:
            continue
        what = FOLDER_PREFIX + folder
        path = posixpath.normpath(
            posixpath.join(uploads_path, posixpath.relpath(f"/a/{folder}", f"/a/{site.app.uploads_url}"))
        )
        if path.startswith(".."):
            is_regenerated = site.app.extension_folders.get(folder) == "private"  # a firewall's logs
            unreached += [] if is_regenerated else [what]
        elif contents := _read_folder(source, archive, path):
            found[what] = UploadsArchive(contents.path, compute_text_checksum(f"{what} {uploads.checksum}"), contents)
    return found, unreached


def _read_folder(source: Path, archive: ArchiveContents | None, path: str) -> ArchiveContents | None:
    if archive is None and (source / path).is_dir():
        contents = read_archive_contents(source / path)
    elif archive is not None and any(name.startswith(f"{path}/") for name in archive.iter_names()):
        contents = archive.descend_into(path)
    else:
        return None
    if any(member.kind == "link" and name is not None for member, name in contents.members_with_paths):
        raise ReleaseError(f"{source}: {path} has a link: copy what links lead to, with rsync -L or tar -h")
    return contents


def describe_left_out_folders(kinds: list[str], site: ConfiguredSite) -> str:
    """Return a refusal if the site has files in writable folders that the import would leave outdated."""
    if not kinds:
        return ""
    folders = [what.removeprefix(FOLDER_PREFIX) for what in kinds]
    common = posixpath.commonpath([site.app.uploads_url, *folders])
    return (
        f"the site also writes to {', '.join(folders)}, whose newer files this import would lose. Copy "
        f"{common if common and common != '..' else 'the whole site'} from the old server, and name that folder in "
        f"{OptionHint('files', 'FOLDER')}"
    )
