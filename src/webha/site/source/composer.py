"""Select the files of a project folder on the control machine that belong in a release."""

import io
import os
import re
import tarfile
from collections.abc import Iterator
from functools import partial
from operator import attrgetter
from pathlib import Path

from webha.formats import unsupported_sites
from webha.formats.archive_listing import print_selection
from webha.formats.folder_list import TOP_DIR, write_folder_list
from webha.formats.member import ArchiveMember
from webha.formats.normalized_tar import is_escaping_link
from webha.formats.site_locator import describe_selection, locate_site_parts, require_single_candidate
from webha.ground.atomic_file import write_atomically
from webha.site.source.archive import ReleaseError
from webha.site.source.leftovers import build_exclusions
from webha_node.bricks.listing import open_file
from webha_node.site.apps import DRUPAL, App, detect_app_in_directory
from webha_node.trees.digest_cache import DigestCache
from webha_node.trees.paths import Exclusions

_PLACEHOLDER_PAGE = b"""<!DOCTYPE html>
<title>It works</title>
<p>Your own site goes here: name it as site_source, and run tasks/site.py.</p>
"""
_PRIVATE_FILES = re.compile(r"(.*/)?sites/[^/]+/private")


def pack_project(folder: Path, cache: Path, app: App = DRUPAL) -> Path:
    """List a project directory in ``cache``, and return the path of the list, which is read like an archive.

    The list includes vendor/ but not the uploads (sites/*/files). Raises ReleaseError if the project has not been
    built.
    """
    folder = find_project_folder(folder, app)
    if "vendor" in app.beside and not (folder / "vendor").exists() and (folder / "../vendor/autoload.php").is_file():
        raise ReleaseError(
            f"{folder} is only the served part of a project: name the folder above it, which has vendor/"
        )
    if "vendor" in app.beside and not (folder / "vendor" / "autoload.php").is_file():
        raise ReleaseError(
            f"{folder} has no vendor/autoload.php: run composer install --no-dev in it first, or in site_build"
        )
    excluded = build_exclusions(app, (detect_app_in_directory(folder, app) or (app, ""))[1])
    try:
        digests = DigestCache(folder, cache)
        members = list(_iter_project_members(folder, excluded, digests))
        digests.save()
        return write_folder_list(folder, members, cache)
    except OSError as error:
        raise ReleaseError(f"{folder} could not be packed: {error}") from error


def find_project_folder(folder: Path, app: App) -> Path:
    """Return ``folder`` if it is a project, and otherwise the only site below it, as in an unpacked backup."""
    if (detected := detect_app_in_directory(folder, app)) is not None and detected[0] is app:
        return folder
    names = {str(Path(top, name).relative_to(folder)) for top, _, files in os.walk(folder) for name in files}
    sites = locate_site_parts(names).sites
    require_single_candidate(folder, sites, "sites", "give one site's folder as site_source, or name it in site_folder")
    unsupported_sites.require_supported_site(folder, names, sites, app)
    if not sites and not app.beside:
        raise ReleaseError(
            f"{folder} has no index.php, so it is not a {app.title} site: correct site_source or site_folder"
        )
    if not sites:
        return folder
    print_selection(describe_selection(folder, names, sites[0].root, "becomes the site's code"))
    return folder / sites[0].root


def create_placeholder_archive(cache: Path) -> Path:
    """Create the archive of a placeholder site that explains how to deploy a real one."""
    path = cache / "start.tar"
    info = tarfile.TarInfo("start/index.php")
    info.size = len(_PLACEHOLDER_PAGE)
    with write_atomically(path) as temporary_path, tarfile.open(temporary_path, "w") as archive:
        archive.addfile(info, io.BytesIO(_PLACEHOLDER_PAGE))
    return path


def _iter_project_members(
    folder: Path, excluded: Exclusions, digests: DigestCache, prefix: str = ""
) -> Iterator[ArchiveMember]:
    with os.scandir(folder / prefix) as children:
        entries = sorted(children, key=attrgetter("name"))
    for entry in entries:
        path = prefix + entry.name
        if path in excluded or (entry.is_symlink() and _PRIVATE_FILES.fullmatch(path)):
            continue
        if entry.is_symlink():
            if not is_escaping_link(path, target := os.readlink(entry)):  # noqa: PTH115 (Path would normalize it)
                yield ArchiveMember(TOP_DIR + path, "link", target=target)
            elif "node_modules" not in path.split("/"):  # those are from npm link, or a package manager's store
                raise ReleaseError(
                    f"{folder / path} is a link that leads out of the site, to {target}: "
                    "put a copy of what it leads to in its place"
                )
        elif entry.is_dir():
            yield ArchiveMember(TOP_DIR + path, "folder")
            yield from _iter_project_members(folder, excluded, digests, f"{path}/")
        elif entry.is_file():
            status = entry.stat()
            digest = digests.get_digest(path, status, partial(open_file, entry.path))
            yield ArchiveMember(TOP_DIR + path, "file", status.st_size, bool(status.st_mode & 0o100), digest=digest)
