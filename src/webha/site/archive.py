"""Which release: where it comes from, its checksum, and what its archive holds."""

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
__all__ = ["ReleaseError"]  # others know it from here


@dataclass(frozen=True)
class Release:
    """Where the release comes from."""

    archive: str  # a URL, a file on the control machine, or ``debian:`` and a package's version
    checksum: str | None  # ``sha512:…``; None: not given
    app: App = apps.DRUPAL

    @property
    def is_url(self) -> bool:
        """Whether it has to be fetched."""
        return urlparse(self.archive).scheme in ("http", "https")

    @property
    def packaged(self) -> str | None:
        """The version of Debian's package that it is made of, on a node; None: it is an archive."""
        return self.archive.removeprefix(PACKAGED) if self.archive.startswith(PACKAGED) else None


@dataclass(frozen=True)
class Packaged(AsJson):
    """What apt on a node would install: the version, None: it knows no such package; ``fresh``: its lists could be brought up to date."""

    version: str | None
    fresh: bool


def given(archive: str, checksum: str | None, app: App = apps.DRUPAL) -> Release:
    """Return the release that somebody names. A URL needs a checksum."""
    release = Release(archive, checksum, app)
    if release.is_url and checksum is None:
        raise ReleaseError(f"drupal_archive {archive} is a URL: set drupal_checksum (sha512:… or sha256:…) too")
    return release


def digest(path: Path, algorithm: str = "sha256") -> str:
    """Return ``algorithm:hexadecimal`` of a file."""
    with path.open("rb") as file:
        return f"{algorithm}:{file_digest(file, algorithm).hexdigest()}"


def digest_of(text: str) -> str:
    """Return the same of a text."""
    return f"sha256:{sha256(text.encode()).hexdigest()}"


def verified(path: Path, checksum: str | None, app: App = apps.DRUPAL) -> str:
    """Return the file's checksum after comparing it with the wanted one and looking at what the archive holds."""
    if not path.is_file():
        raise ReleaseError(f"{path}: no such file on the control machine")
    algorithm = (checksum or "sha256:").split(":", 1)[0]
    if algorithm not in ("md5", "sha256", "sha512"):  # drupal.org's list has MD5 alone
        raise ReleaseError(f"drupal_checksum {checksum!r}: expected sha256:… or sha512:…")
    found = digest(path, algorithm)
    if checksum is not None and found != checksum.lower():
        raise ReleaseError(f"{path} has the checksum {found}, expected {checksum}: fetch the release again")
    arranged(path, app)
    return found


def version_of(path: Path, app: App = apps.DRUPAL) -> str | None:
    """Return the version that the archive's code says it is; None: it says none, or the archive is broken."""
    if not app.version:
        return None
    signs = frozenset(apps.inner(docroot, app.sign) for docroot in app.docroots)
    try:
        levels = _levels(repacking.contents(path))
    except ReleaseError:
        return None
    held = next((one for one in levels if _is(one.names) is app), levels[0])
    return _version(held, signs)


@lru_cache(maxsize=4)
def _version(held: Contents, signs: frozenset[str]) -> str | None:
    """Return the version that the first file with one of these names says."""
    return next((held.versions.get(number) for number, name in enumerate(held.paths) if name in signs), None)


def described(path: Path, checksum: str, app: App = apps.DRUPAL) -> dict[str, str | None]:
    """Return what the mark on the volume says of an archive. MD5 is good enough for a list that came over TLS, not for a name."""
    named = digest(path) if checksum.startswith("md5:") else checksum
    return {"archive": path.name, "checksum": named, "version": version_of(path, app), "app": app.name}


def arranged(path: Path, app: App = apps.DRUPAL) -> Contents:
    """Return what the archive holds from the application's own folder on, wherever in it that lies.

    Raises ReleaseError where there is none that is whole: a Drupal's index.php, core/ and vendor/, of a project that composer has built vendor/
    there, and the others in web/ or docroot/. And where a link leads out of it; one in the place of the uploads is no part of a release.
    """
    held = repacking.contents(path)
    levels = _levels(held)
    found = next((one for one in levels if not _missing(one.names, app) and _is(one.names) is app), None)
    if found is None:
        raise ReleaseError(_why_not(held, levels, app))
    if out := [one for one in found.leaving if one[0] not in uploads(found, app)]:
        name, target = out[0]
        raise ReleaseError(
            f"{path}: {name} is a link that leads out of the site, to {target}: put what it leads to in its place, or pack with tar -h"
        )
    return found


def uploads(found: Contents, app: App) -> list[str]:
    """Return the links that stand in the place of uploads and lead elsewhere: those belong to no release."""
    places = r"(.*/)?sites/[^/]+/(files|private)" if app is apps.DRUPAL else "|".join(map(re.escape, app.links))
    return [name for name, _ in found.leaving if re.fullmatch(f"(({'|'.join(app.docroots)})/)?({places})", name)]


@lru_cache(maxsize=4)
def _levels(held: Contents) -> Sequence[Contents]:
    """Return the archive from each folder on that has all of it; last from its top, as it is packed without a folder around it."""
    return (*map(held.below, held.folders()), held)


def _is(names: frozenset[str]) -> App | None:
    found = apps.recognised(names)
    return found[0] if found is not None else None


def _missing(names: frozenset[str], app: App) -> list[str]:
    """Return what a whole one has and this has not."""
    served = next((one for one in app.docroots if apps.inner(one, "index.php") in names), "")
    parts = [*(apps.inner(served, one) for one in ("index.php", *app.needs)), *app.beside]
    return [one for one in parts if one not in names and not any(name.startswith(f"{one}/") for name in names)]


def _why_not(held: Contents, levels: Sequence[Contents], app: App) -> str:
    if len(levels) == 1:  # nothing is around it, and it is none by itself
        return f"{held.path} does not unpack into one folder: not a {app.title} release"
    names = levels[0].names
    if missing := _missing(names, app):
        project = ", nor a project that composer has built" if app.beside else ""
        top = next(held.folders())
        listed = ", ".join(f"{top}/{one}" for one in missing)
        return f"{held.path} has no {listed}: not a complete {app.title} release{project}"
    found = _is(names)
    what = f"not {app.title}" if found is None else found.title
    return f"{held.path} is {what}, but the setting app is {app.name!r}"
