"""Turn the owner's folder, or a commit of the owner's repository, into a release."""

import os
from dataclasses import replace
from pathlib import Path

from webha.formats.errors import ReleaseError
from webha.formats.site_locator import format_names
from webha.ground.cache_dir import CACHE_DIR
from webha.run.summary import add_final_note
from webha.settings.configured_site import ConfiguredSite
from webha.settings.schema import Settings
from webha.site.source.archive import GitOrigin, Release, find_application_root
from webha.site.source.composer import pack_project
from webha.site.source.git import Checkout
from webha.site.source.wp_content import add_wordpress
from webha_node.site.apps import WORDPRESS


def locate_site_folder(source: Path, site: ConfiguredSite) -> Path:
    """Return the part of ``source`` that site_folder names. Raises ReleaseError."""
    if not source.is_dir():
        raise ReleaseError("site_folder needs a folder or a git repository as site_source: unpack the archive")
    folder = source / site.folder
    if not folder.is_dir() or not folder.resolve().is_relative_to(source.resolve()):
        raise ReleaseError(f"site_source has no folder {site.folder}: correct site_folder")
    return folder


def pack_site(folder: Path, data: Settings, running_version: str) -> Release:
    """Return the release of the site in ``folder``. Raises ReleaseError."""
    app = data.site.app
    if app is WORDPRESS:
        folder = add_wordpress(folder, data, running_version)
    return Release(str(pack_project(folder, CACHE_DIR, app)), None, app)


def fetch_origin(checkout: Checkout, data: Settings) -> GitOrigin:
    origin = checkout.fetch(data.site.reference, data.site.build_command)
    return replace(origin, variant=f"{data.site.folder}{Path(data.wordpress_archive or '').name}")


def build_commit(checkout: Checkout, origin: GitOrigin, data: Settings, running_version: str) -> Release:
    """Build a commit, and name the files in its release that are probably meant for developers only."""
    site = data.site
    release = pack_site(locate_site_folder(checkout.build(origin), site), data, running_version)
    names = find_application_root(Path(release.archive), site.app).names  # this rejects an incomplete site
    published = []
    for path in map(Path, checkout.list_development_paths()):
        if path.is_relative_to(site.folder) and not path.name.startswith("."):  # Apache serves no dot files
            name = str(path.relative_to(site.folder))
            if name in names or f"wp-content/{name}" in names:
                published.append(name)
    if listed := format_names(published):
        add_final_note(
            f"{site.message_prefix}the release includes paths that are marked export-ignore, or that npm has "
            f"installed: {listed}. If the site does not need them, remove them at the end of site_build"
        )
    return replace(release, origin=origin)


def describe_unused_input(site: ConfiguredSite) -> str:
    """Return a note if the release leaves out something that the settings seem to ask for, or an empty string."""
    if site.build_command and not site.is_from_git:
        return "site_build was not run, because it applies only to git: build the site yourself, or set site_ref"
    if site.is_from_git and Path(os.path.expanduser(site.source or ""), ".git").exists():  # noqa: PTH111 (Path raises an error for an unknown user)
        return f"only what is committed in {site.source} is deployed. To deploy the folder's files, remove site_ref"
    return ""
