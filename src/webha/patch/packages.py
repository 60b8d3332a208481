"""Check the packages that come back from a node. The site's code has produced them, so nothing in them is trusted."""

import re
import shutil
import tarfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from tempfile import TemporaryDirectory
from typing import ClassVar

from webha.formats.errors import ReleaseError
from webha.site.source.wordpress_org import download_package
from webha.site.source.wp_content import create_scratch_folder, read_extension_header, read_extension_version
from webha_node.site.components import WORDPRESS_CORE_ENTRY, Checksums, list_differences
from webha_node.site.editing.working_copy import UNSAVED_NAME
from webha_node.system.files import compute_sha256

NAME_PATTERN = re.compile(r"\w[\w.+-]{0,99}", re.ASCII)
MAX_UNPACKED_BYTES = 4 << 30
_STAGE_RANKS = {"dev": -4, "alpha": -3, "a": -3, "beta": -2, "b": -2, "rc": -1, "pl": 2, "p": 2}  # a number has 1


@dataclass(frozen=True)
class Package:
    """A version of the core, a plugin or a theme. With ``language``, it is only that version's translation."""

    kind: str
    name: str
    version: str
    language: str = ""

    def __post_init__(self) -> None:
        fields = (self.name, self.version, self.language or "none")
        has_known_kind = self.kind in ("plugin", "theme") or (self.kind, self.name) == ("core", "wordpress")
        if not has_known_kind or not all(isinstance(text, str) and NAME_PATTERN.fullmatch(text) for text in fields):
            raise ReleaseError(f"the node has returned an update with an invalid name, {fields!a}: check the site")

    def __str__(self) -> str:
        return f"{self.name} {self.version}" + (f" in {self.language}" if self.language else "")

    @property
    def project(self) -> str:
        """The project of which the package is a version or a translation, such as plugin/akismet."""
        return f"{self.kind}/{self.name}"

    @property
    def folder_name(self) -> str:
        return f"{self.kind}@{self.name}@{self.language}"

    @property
    def url_paths(self) -> list[str]:
        """The paths at which downloads.wordpress.org may have the package."""
        if self.language:
            project = "core" if self.kind == "core" else self.project
            return [f"translation/{project}/{self.version}/{self.language}.zip"]
        if self.kind == "core":
            return [f"release/wordpress-{self.version}.zip"]
        # Some authors name their tags differently, and some release without a tag.
        return [f"{self.kind}/{self.name}{suffix}.zip" for suffix in (f".{self.version}", ".latest-stable", "")]

    def map_paths(self, folder: Path) -> dict[str, Path]:
        """Return the paths of the site that the package in ``folder`` replaces, each with its new content."""
        if self.language:
            return self._map_translation(folder)
        if self.kind != "core":
            return {f"wp-content/{self.kind}s/{self.name}": folder}
        return {path.name: path for path in sorted(folder.iterdir()) if WORDPRESS_CORE_ENTRY.fullmatch(path.name)}

    def _map_translation(self, folder: Path) -> dict[str, Path]:
        target, prefix = f"wp-content/languages/{self.kind}s", re.escape(f"{self.name}-")
        if self.kind == "core":
            target, prefix = "wp-content/languages", "([a-z-]+-)?"
        allowed = re.compile(rf"{prefix}{re.escape(self.language)}(\.[mp]o|\.l10n\.php|-[\w-]+\.json)")
        for path in folder.iterdir():
            if not (path.is_file() and allowed.fullmatch(path.name)):
                raise ReleaseError(f"the translation of {self} has {path.name!r}, which is not part of it")
        return {f"{target}/{path.name}": path for path in sorted(folder.iterdir())}


@dataclass(frozen=True)
class Edit(Package):
    """A change from a staging site's wp-admin. ``name`` describes it, and a path that the change lacks is removed."""

    docroot: str = ""
    paths: Sequence[str] = ()  # below the docroot

    FOLDER_NAME: ClassVar = "edits"  # all edits share one tree

    def __post_init__(self) -> None:
        """Accept any name. The paths are from the node's own lists, in which the site chooses only file names."""

    def __str__(self) -> str:
        return self.name

    @property
    def folder_name(self) -> str:
        return self.FOLDER_NAME

    def map_paths(self, folder: Path) -> dict[str, Path]:
        return {path: folder / self.docroot / path for path in self.paths}


def unpack_from_node(archive: Path, folder: Path, *, is_release: bool = False, has_programs: bool = False) -> None:
    """Unpack plain files and folders below ``folder``, and raise ReleaseError for anything else.

    A release's links to the shared settings, uploads and writable folders are left out instead. Files stay
    executable only in a release, or with ``has_programs``.
    """
    total_bytes = 0
    folder.mkdir(parents=True)
    with tarfile.open(archive, "r|gz") as members:
        for member in members:
            path = PurePosixPath(member.name)
            if is_release and member.issym() and "/.webha-" in member.linkname:
                continue
            is_outside = path.is_absolute() or not {"..", ".git"}.isdisjoint(part.lower() for part in path.parts)
            if is_outside or not (member.isfile() or member.isdir()):
                raise ReleaseError(f"the node has returned {member.name!r}, which is a link or a forbidden path")
            total_bytes += member.size + 4096
            if total_bytes > MAX_UNPACKED_BYTES:
                raise ReleaseError(f"the node has returned over {MAX_UNPACKED_BYTES >> 30} GB: update fewer at a time")
            if content := members.extractfile(member):
                (folder / path).parent.mkdir(parents=True, exist_ok=True)
                with (folder / path).open("wb") as file:
                    shutil.copyfileobj(content, file)
                if (is_release or has_programs) and member.mode & 0o100:
                    (folder / path).chmod(0o755)


def hash_files(path: Path) -> dict[str, str]:
    """Return the checksum of each file at or below ``path``."""
    return {str(file.relative_to(path)): compute_sha256(file) for file in (path, *path.rglob("*")) if file.is_file()}


def list_unpublished_files(package: Package, files: Checksums, server: str) -> list[str] | None:
    """Return the names in which ``files`` differ from wordpress.org's, or None if it lacks the package.

    Files that wp-admin does not save may be missing. Raises PackageError.
    """
    original = create_scratch_folder() / "original"
    try:
        if not any(download_package(f"{server.rstrip('/')}/{path}", original) for path in package.url_paths):
            return None
        published = {
            name: checksum
            for name, checksum in hash_files(original).items()
            if name in files or _is_saved_by_wp_admin(name, package)
        }
        return list_differences(published, files)
    finally:
        shutil.rmtree(original.parent)


def _is_saved_by_wp_admin(name: str, package: Package) -> bool:
    if package.kind == "core" and not package.language and not WORDPRESS_CORE_ENTRY.fullmatch(name.partition("/")[0]):
        return False
    return not any(map(UNSAVED_NAME.fullmatch, name.split("/")))


def describe_doubt(package: Package, folder: Path, server: str) -> str:
    """Return why the files in ``folder`` may not be the publisher's, or an empty string. Raises ReleaseError."""
    differing = list_unpublished_files(package, hash_files(folder), server)
    if differing is None:
        return "wordpress.org does not publish it"
    return f"its file {differing[0]!r} DIFFERS from wordpress.org's" if differing else ""


def read_title_and_author(folder: Path, kind: str) -> tuple[str, str]:
    header = read_extension_header(folder, kind)
    return header.get(f"{kind} name", ""), header.get("author", "")


def is_same_project(package: Package, folder: Path, installed: Path, server: str) -> bool:
    """Return True if the plugin or theme in ``installed`` is a version of the published one in ``folder``.

    wordpress.org also offers updates for unrelated code with the same folder name. Projects change their titles and
    authors, so the published copy of the installed version counts too. Raises ReleaseError.
    """
    identity = read_title_and_author(installed, package.kind)

    def has_same_identity(published: Path) -> bool:
        return all(identity) and identity == read_title_and_author(published, package.kind)

    if has_same_identity(folder):
        return True
    version = read_extension_version(installed, package.kind) or ""
    if not NAME_PATTERN.fullmatch(version):
        return False
    with TemporaryDirectory(dir=folder.parent) as scratch:
        former = Path(scratch, "former")
        if not download_package(f"{server.rstrip('/')}/{package.kind}/{package.name}.{version}.zip", former):
            return False
        return has_same_identity(former) or hash_files(former) == hash_files(installed)


def is_newer(version: str, other: str) -> bool:
    """Return True if ``version`` comes after ``other``, in the order of PHP's version_compare()."""

    def build_key(text: str) -> list[tuple[int, int]]:
        parts = re.findall(r"[0-9]+|[a-z]+", text.lower().removeprefix("v"))
        key = [(1, int(part)) if part.isdigit() else (_STAGE_RANKS.get(part, -5), 0) for part in parts]
        return [*key, (0, 0)]

    return build_key(version) > build_key(other)
