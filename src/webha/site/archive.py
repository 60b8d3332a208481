"""A release's source and checksum, and validation of its archive."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache
from hashlib import file_digest, sha256
from pathlib import Path
from urllib.parse import urlparse

from webha.ground.forms import AsJson
from webha.site import repacking
from webha.site.errors import ReleaseError
from webha.site.repacking import Contents
from webha_node.site import apps
from webha_node.site.apps import App

PACKAGED = "debian:"
__all__ = ["ReleaseError"]  # other modules import it from here


@dataclass(frozen=True)
class Release:
    """The source of a release."""

    archive: str  # a URL, a file on the control machine, or ``debian:`` followed by a package version
    checksum: str | None  # ``sha512:…``, or None if not set
    app: App = apps.DRUPAL

    @property
    def is_url(self) -> bool:
        """True if the archive is a URL and has to be downloaded."""
        return urlparse(self.archive).scheme in ("http", "https")

    @property
    def packaged(self) -> str | None:
        """The version of the Debian package that a node builds the release from, or None for an archive."""
        return self.archive.removeprefix(PACKAGED) if self.archive.startswith(PACKAGED) else None


@dataclass(frozen=True)
class Packaged(AsJson):
    """The version of a package that apt would install on a node.

    ``version`` is None if apt does not know the package. ``fresh`` is true if the package lists could be updated.
    """

    version: str | None
    fresh: bool


def given(archive: str, checksum: str | None, app: App = apps.DRUPAL) -> Release:
    """Return the release for a configured archive. Raises ReleaseError for a URL without a checksum."""
    release = Release(archive, checksum, app)
    if release.is_url and checksum is None:
        raise ReleaseError(f"drupal_archive {archive} is a URL: set drupal_checksum (sha512:… or sha256:…) too")
    return release


def digest(path: Path, algorithm: str = "sha256") -> str:
    """Return the checksum of a file in the form ``algorithm:hexdigest``."""
    with path.open("rb") as file:
        return f"{algorithm}:{file_digest(file, algorithm).hexdigest()}"


def digest_of(text: str) -> str:
    """Return the checksum of a string in the form ``sha256:hexdigest``."""
    return f"sha256:{sha256(text.encode()).hexdigest()}"


def verified(path: Path, checksum: str | None, app: App = apps.DRUPAL) -> str:
    """Verify an archive's checksum and contents, and return the checksum."""
    if not path.is_file():
        raise ReleaseError(f"{path}: no such file on the control machine")
    algorithm = (checksum or "sha256:").split(":", 1)[0]
    if algorithm not in ("md5", "sha256", "sha512"):  # drupal.org's feed provides only MD5
        raise ReleaseError(f"drupal_checksum {checksum!r}: expected sha256:… or sha512:…")
    actual = digest(path, algorithm)
    if checksum is not None and actual != checksum.lower():
        raise ReleaseError(f"{path} has the checksum {actual}, expected {checksum}: fetch the release again")
    arranged(path, app)
    return actual


def version_of(path: Path, app: App = apps.DRUPAL) -> str | None:
    """Return the version that the archive's code declares, or None if it has none or is unreadable."""
    if not app.version:
        return None
    version_files = frozenset(apps.inner(docroot, app.sign) for docroot in app.docroots)
    try:
        roots = _levels(repacking.contents(path))
    except ReleaseError:
        return None
    contents = next((root for root in roots if _is(root.names) is app), roots[0])
    return _version(contents, version_files)


@lru_cache(maxsize=4)
def _version(contents: Contents, version_files: frozenset[str]) -> str | None:
    """Return the version declared by the first member whose path is in ``version_files``."""
    return next((contents.versions.get(index) for index, name in enumerate(contents.paths) if name in version_files), None)


def described(path: Path, checksum: str, app: App = apps.DRUPAL) -> dict[str, str | None]:
    """Return the metadata that the release marker records for an archive.

    An MD5 checksum is replaced by SHA-256. MD5 from a feed fetched over TLS is good enough to verify a download, but
    not to identify a release.
    """
    release_checksum = digest(path) if checksum.startswith("md5:") else checksum
    return {"archive": path.name, "checksum": release_checksum, "version": version_of(path, app), "app": app.name}


def arranged(path: Path, app: App = apps.DRUPAL) -> Contents:
    """Locate the application in an archive, and return the contents from its root directory down.

    Raises ReleaseError if the archive has no complete application. Drupal needs index.php, core/ and vendor/. A
    Composer-built project has vendor/ in its root and the others in web/ or docroot/.

    Also raises ReleaseError if a symlink points outside the application. Symlinks in place of the uploads are allowed,
    because they are not part of a release.
    """
    contents = repacking.contents(path)
    roots = _levels(contents)
    app_root = next((root for root in roots if not _missing(root.names, app) and _is(root.names) is app), None)
    if app_root is None:
        raise ReleaseError(_why_not(contents, roots, app))
    if escaping := [link for link in app_root.leaving if link[0] not in uploads(app_root, app)]:
        name, target = escaping[0]
        raise ReleaseError(
            f"{path}: {name} is a link that leads out of the site, to {target}: put what it leads to in its place, or pack with tar -h"
        )
    return app_root


def uploads(app_root: Contents, app: App) -> list[str]:
    """Return the symlinks that replace upload directories and point outside the release.

    They are not part of any release.
    """
    upload_pattern = r"(.*/)?sites/[^/]+/(files|private)" if app is apps.DRUPAL else "|".join(map(re.escape, app.links))
    return [name for name, _ in app_root.leaving if re.fullmatch(f"(({'|'.join(app.docroots)})/)?({upload_pattern})", name)]


@lru_cache(maxsize=4)
def _levels(contents: Contents) -> Sequence[Contents]:
    """Return a view of the archive from each enclosing directory, and lastly from its top level.

    The last view covers archives that were packed without an enclosing directory.
    """
    return (*map(contents.below, contents.folders()), contents)


def _is(names: frozenset[str]) -> App | None:
    detected = apps.recognised(names)
    return detected[0] if detected is not None else None


def _missing(names: frozenset[str], app: App) -> list[str]:
    """Return the paths that a complete release of ``app`` needs and that ``names`` lacks."""
    served = next((docroot for docroot in app.docroots if apps.inner(docroot, "index.php") in names), "")
    required = [*(apps.inner(served, path) for path in ("index.php", *app.needs)), *app.beside]
    return [path for path in required if path not in names and not any(name.startswith(f"{path}/") for name in names)]


def _why_not(contents: Contents, roots: Sequence[Contents], app: App) -> str:
    if len(roots) == 1:  # no enclosing directory, and the top level is not a release
        return f"{contents.path} does not unpack into one folder: not a {app.title} release"
    names = roots[0].names
    if missing := _missing(names, app):
        project = ", nor a project that composer has built" if app.beside else ""
        top = next(contents.folders())
        missing_list = ", ".join(f"{top}/{path}" for path in missing)
        return f"{contents.path} has no {missing_list}: not a complete {app.title} release{project}"
    detected = _is(names)
    actual_app = f"not {app.title}" if detected is None else detected.title
    return f"{contents.path} is {actual_app}, but the setting app is {app.name!r}"
