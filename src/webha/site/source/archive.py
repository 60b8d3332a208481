"""A release's source and checksum, and validation of its archive."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from hashlib import file_digest, sha256
from pathlib import Path
from urllib.parse import urlparse

from webha.formats import normalized_tar, unsupported_sites
from webha.formats.archive_listing import print_selection
from webha.formats.errors import ReleaseError
from webha.formats.normalized_tar import ArchiveContents
from webha.formats.site_locator import describe_selection, locate_site_parts, require_single_candidate
from webha.ground.conversions import JsonSerializable
from webha.site.source.leftovers import omit_excluded_paths, omit_installer
from webha_node.site import apps
from webha_node.site.apps import App

DEBIAN_SOURCE_PREFIX = "debian:"
__all__ = ["ReleaseError"]  # other modules import it from here


@dataclass(frozen=True)
class GitOrigin:
    """The commit from which a release is built, and the command that builds it."""

    repository: str  # its URL, without a user name
    commit: str
    build: str
    variant: str = ""  # the other settings that decide what the release contains


@dataclass(frozen=True)
class Release:
    """The source of a release."""

    archive: str  # a URL, a file on the control machine, or ``debian:`` followed by a package version
    checksum: str | None  # ``sha512:…``, or None if not set
    app: App = apps.DRUPAL
    origin: GitOrigin | None = None
    language: str = ""  # the translation to add to Debian's package

    @property
    def is_url(self) -> bool:
        """True if the archive is a URL and has to be downloaded."""
        return urlparse(self.archive).scheme in ("http", "https")

    @property
    def package_version(self) -> str | None:
        """The version of the Debian package that a node builds the release from, or None for an archive."""
        return (
            self.archive.removeprefix(DEBIAN_SOURCE_PREFIX) if self.archive.startswith(DEBIAN_SOURCE_PREFIX) else None
        )


@dataclass(frozen=True)
class PackageCandidate(JsonSerializable):
    """The version of a package that apt would install on a node.

    ``version`` is None if apt does not know the package. ``fresh`` is true if the package lists could be updated.
    """

    version: str | None
    fresh: bool


def build_configured_release(archive: str, checksum: str | None, app: App = apps.DRUPAL) -> Release:
    """Return the release for a configured archive. Raises ReleaseError for a URL without a checksum."""
    release = Release(archive, checksum, app)
    if release.is_url and checksum is None:
        raise ReleaseError(
            f"drupal_archive {archive} is a URL, so it needs a checksum: set site_checksum (sha512:… or sha256:…) too"
        )
    return release


def compute_file_checksum(path: Path, algorithm: str = "sha256") -> str:
    """Return the checksum of a file in the form ``algorithm:hexdigest``."""
    with path.open("rb") as file:
        return f"{algorithm}:{file_digest(file, algorithm).hexdigest()}"


def compute_text_checksum(text: str) -> str:
    """Return the checksum of a string in the form ``sha256:hexdigest``."""
    return f"sha256:{sha256(text.encode()).hexdigest()}"


def verify_archive(path: Path, checksum: str | None, app: App = apps.DRUPAL) -> str:
    """Verify an archive's checksum and contents, and return the checksum."""
    if not path.is_file():
        raise ReleaseError(f"{path}: no such file on the control machine")
    algorithm = (checksum or "sha256:").split(":", 1)[0]
    if algorithm not in ("md5", "sha256", "sha512"):  # drupal.org's feed provides only MD5
        raise ReleaseError(f"site_checksum {checksum!r}: expected sha256:… or sha512:…")
    actual = compute_file_checksum(path, algorithm)
    if checksum is not None and actual != checksum.lower():
        raise ReleaseError(f"{path} has the checksum {actual}, expected {checksum}: download the archive again")
    find_application_root(path, app)
    return actual


def read_archive_version(path: Path, app: App = apps.DRUPAL) -> str | None:
    """Return the version that the archive's code declares, or None if it has none or is unreadable."""
    if not app.version:
        return None
    version_files = frozenset(apps.join_docroot_path(docroot, app.sign) for docroot in app.docroots)
    try:
        contents = normalized_tar.read_archive_contents(path)
    except ReleaseError:
        return None
    try:
        contents = _locate_application(contents, app)
    except ReleaseError:  # an incomplete release may still name its version
        contents = _list_candidate_roots(contents)[0]
    return _find_declared_version(contents, version_files)


@lru_cache(maxsize=4)
def _find_declared_version(contents: ArchiveContents, version_files: frozenset[str]) -> str | None:
    """Return the version declared by the first member whose path is in ``version_files``."""
    versions = contents.found.versions
    return next((versions.get(index) for index, name in enumerate(contents.paths) if name in version_files), None)


def build_archive_metadata(path: Path, checksum: str, app: App = apps.DRUPAL) -> dict[str, str | None]:
    """Return the metadata that the release marker records for an archive.

    An MD5 checksum is replaced by SHA-256. MD5 from a feed fetched over TLS is good enough to verify a download, but
    not to identify a release.
    """
    release_checksum = compute_file_checksum(path) if checksum.startswith("md5:") else checksum
    return {
        "archive": path.name,
        "checksum": release_checksum,
        "version": read_archive_version(path, app),
        "app": app.name,
    }


def find_application_root(path: Path, app: App = apps.DRUPAL) -> ArchiveContents:
    """Locate the application in an archive, and return the contents from its root directory down.

    Raises ReleaseError if the archive has no complete application. Drupal needs index.php, core/ and vendor/. A
    Composer-built project has vendor/ in its root and the others in web/ or docroot/.

    Also raises ReleaseError if a symlink points outside the application. Symlinks in place of the uploads are allowed,
    because they are not part of a release.
    """
    contents = normalized_tar.read_archive_contents(path)
    app_root = _select_code(contents, app)
    if escaping := [link for link in app_root.escaping_links if link[0] not in find_upload_links(app_root, app)]:
        name, target = escaping[0]
        raise ReleaseError(
            f"{path}: {name} is a link that leads out of the site, to {target}: put what it leads to in its place, "
            "or pack with tar -h"
        )
    return app_root


@lru_cache(maxsize=4)
def _select_code(contents: ArchiveContents, app: App) -> ArchiveContents:
    """Return the archive's site without what belongs in no release. Links to uploads stay, so that they are named."""
    root = _locate_application(contents, app)
    root = omit_excluded_paths(root, app, kept=find_upload_links(root, app))
    return omit_installer(root) if app is apps.WORDPRESS else root


@lru_cache(maxsize=4)
def _locate_application(contents: ArchiveContents, app: App) -> ArchiveContents:
    """Return the archive's only site. An archive that is one project is taken whole, with anything nested in it."""
    roots = _list_candidate_roots(contents)
    project = next((root for root in roots if _is_complete_application(root, app)), None)
    if project is not None and not _is_hosting_account(project.top_level_names):
        return project
    parts = locate_site_parts(contents.iter_names())
    require_single_candidate(
        contents.path, parts.sites, "sites", "unpack it, and give one site's folder as site_source"
    )
    if parts.drush_archive is not None and not any(site.app is app for site in parts.sites):
        raise ReleaseError(
            f"{contents.path} is from drush archive:dump, which leaves out what Composer installs: unpack it, run "
            "composer install --no-dev in code/, and give that folder as site_source"
        )
    unsupported_sites.require_supported_site(contents.path, contents.names, parts.sites, app)
    for site in parts.sites:
        if _is_complete_application(root := contents.descend_into(site.root), app):
            destination = f"becomes the site's code ({app.title})"
            print_selection(describe_selection(contents.path, contents.iter_names(), site.root, destination))
            return root
    raise ReleaseError(_describe_invalid_release(contents, roots, app))


def _is_hosting_account(top_level: frozenset[str]) -> bool:
    """Return True for an account's home directory that looks like a project because its site is in web/."""
    return not top_level & {"index.php", "composer.json", "vendor"} and bool(
        top_level & {"ssl", ".ssh", "Maildir", "cgi-bin"}
    )


def _is_complete_application(root: ArchiveContents, app: App) -> bool:
    return _detect_app(root.names, app) is app and not _find_missing_paths(root.names, app)


def find_upload_links(app_root: ArchiveContents, app: App) -> list[str]:
    """Return the symlinks that replace upload directories and point outside the release.

    They are not part of any release.
    """
    upload_pattern = r"(.*/)?sites/[^/]+/(files|private)" if app is apps.DRUPAL else "|".join(map(re.escape, app.links))
    return [
        name
        for name, _ in app_root.escaping_links
        if re.fullmatch(f"(({'|'.join(app.docroots)})/)?({upload_pattern})", name)
    ]


@lru_cache(maxsize=4)
def _list_candidate_roots(contents: ArchiveContents) -> Sequence[ArchiveContents]:
    """Return a view of the archive from each enclosing directory, and lastly from its top level.

    The last view covers archives that were packed without an enclosing directory.
    """
    return (*map(contents.descend_into, contents.iter_enclosing_dirs()), contents)


def _detect_app(names: frozenset[str], expected: App) -> App | None:
    detected = apps.detect_app_from_paths(names, expected)
    return detected[0] if detected is not None else None


def _find_missing_paths(names: frozenset[str], app: App) -> list[str]:
    """Return the paths that a complete release of ``app`` needs and that ``names`` lacks."""
    served = next((docroot for docroot in app.docroots if apps.join_docroot_path(docroot, "index.php") in names), "")
    required = [*(apps.join_docroot_path(served, path) for path in ("index.php", *app.needs)), *app.beside]
    return [path for path in required if path not in names and not any(name.startswith(f"{path}/") for name in names)]


def _describe_invalid_release(contents: ArchiveContents, roots: Sequence[ArchiveContents], app: App) -> str:
    if len(roots) == 1:  # no enclosing directory, and the top level is not a release
        return f"{contents.path} does not unpack into one folder: not a {app.title} release"
    names = roots[0].names
    if missing := _find_missing_paths(names, app):
        project = ", nor a project that composer has built (composer install --no-dev)" if app.beside else ""
        top = next(contents.iter_enclosing_dirs())
        missing_list = ", ".join(f"{top}/{path}" for path in missing)
        return f"{contents.path} has no {missing_list}: not a complete {app.title} release{project}"
    detected = _detect_app(names, app)
    actual_app = f"not {app.title}" if detected is None else detected.title
    return f"{contents.path} is {actual_app}, but the setting app is {app.name!r}"
