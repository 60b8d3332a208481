"""An archive of uploads, looked at on the control machine: it is one folder of files, wherever in the archive that lies."""

import re
import unicodedata
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from webha.site import repacking
from webha.site.archive import ReleaseError, digest
from webha.site.moving import Given
from webha.site.repacking import Contents
from webha_node.site.apps import DRUPAL, WORDPRESS

FOLDERS = ("files", "uploads")  # a Drupal's, a WordPress'
_HOW = "pack it with: tar -C sites/default -czf files.tar.gz files"
_LINKS = "pack it with -h, which packs what links lead to: tar -C sites/default -hczf files.tar.gz files"

_UPLOADS_PATH = re.compile(r"files|uploads|(?:.*/)?(?:sites/[^/]+/files|default/files|wp-content/uploads)")
# Only a site has these. A bare index.php is not among them: WordPress plugins put one into their upload folders.
_SITE_FILE = re.compile(
    rf"(?:^|/)(?:{re.escape(DRUPAL.sign)}|{re.escape(WORDPRESS.sign)}|wp-config\.php|(?:sites/[^/]+|default)/settings\.php)$"
    r"|^(?:settings\.php|composer\.json|vendor/autoload\.php)$"
    r"|^(?:(?:web|docroot|public|public_html)/)?(?:sites/[^/]+/files|wp-content/(?:uploads|plugins|themes))/"
)


@dataclass(frozen=True)
class Uploads(Given):
    """An archive of uploads as it was given, and what ``held`` of it are uploads."""

    held: Contents

    @property
    def files(self) -> int:
        return sum(member.kind in ("file", "same") for member, name in self.held.listed if name)

    @property
    def size(self) -> int:
        """How many bytes they take on the volume."""
        return repacking.unpacked_size(self.held)

    @contextmanager
    def sent(self, cache: Path) -> Iterator[Path]:
        """Return the archive as the nodes take it; one that had to be made for that goes afterwards."""
        path = repacking.repacked(self.held, cache, f"uploads-{self.checksum[-16:]}.tar")
        try:
            yield path
        finally:
            if path != self.path:
                path.unlink(missing_ok=True)


def uploads(path: Path) -> Uploads:
    """Look at an archive of uploads. Raises ReleaseError where it is not one folder of files and folders."""
    found = _folder(repacking.contents(path))
    _refuse_site(found)
    links = [name for member, name in found.listed if member.kind == "link" and name is not None]
    if links:
        what = f"{links[0]} is a link" if links[0] else "the folder of uploads is a link, so it has no uploads"
        raise ReleaseError(f"{path}: {what}: {_LINKS}")
    return Uploads(path, digest(path), found)


def _folder(held: Contents) -> Contents:
    """Return what lies in the folder of uploads."""
    tops = {name.partition("/")[0] for name in held.each_name()}
    if held.dotted and not tops & set(FOLDERS):
        nested = next(filter(_UPLOADS_PATH.fullmatch, held.folders()), None)
        return held.below(nested or "")
    if len(tops) != 1:
        raise ReleaseError(f"{held.path} does not have exactly one folder of uploads: {_HOW}")
    folder = next((one for one in (*tops, *held.folders()) if one.rpartition("/")[2] in FOLDERS), None)
    if folder is None:
        raise ReleaseError(f"{held.path} has the uploads below {min(held.each_name())}: {_HOW}")
    return held.below(folder)


def _refuse_site(found: Contents) -> None:
    """Raise ReleaseError if the files that would become public include a site's code or settings."""
    site_file = next(filter(_SITE_FILE.search, found.each_name()), None)
    if site_file is None:  # a plain PHP application: index.php with further code beside it
        scripts = {name for name in found.each_name() if name.endswith(".php") and "/" not in name}
        site_file = min(scripts - {"index.php"}, default=None) if "index.php" in scripts else None
    if site_file is not None:
        raise ReleaseError(
            f"{found.path} contains a site, not only uploads (it has {found.top}{site_file}), and every upload is public: {_HOW}"
        )


def notes(found: Contents) -> list[str]:
    """Say which names the site's pages may not find, since they ask for them in UTF-8 with composed letters."""
    foreign, of_a_mac = [], []
    for name in found.each_name():
        if "\udc80" <= max(name) <= "\udcff":
            foreign.append(name)
        elif not unicodedata.is_normalized("NFC", name):
            of_a_mac.append(name)
    said = []
    if foreign:
        shown = min(foreign).encode(errors="surrogateescape").decode("cp1252", "replace")
        said.append(
            f"{len(foreign)} uploads have names that are not UTF-8 (one is like {shown}) and were kept as they are: if pages miss them, "
            "rename them on the old server (convmv -r -f cp1252 -t utf8 --notest files) and import again"
        )
    if of_a_mac:
        said.append(
            f"{len(of_a_mac)} uploads have letters and accents apart in their names, as a Mac writes them ({min(of_a_mac)}), and were kept as they are: "
            "if pages miss them, pack them on the old server instead"
        )
    return said
