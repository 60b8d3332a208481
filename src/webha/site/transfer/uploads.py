"""Validate an archive or a folder of uploads on the control machine, and locate the uploads directory in it."""

import re
import unicodedata
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property, lru_cache
from hashlib import file_digest
from pathlib import Path
from posixpath import basename, dirname

from webha.formats import normalized_tar
from webha.formats.archive_listing import print_selection
from webha.formats.archive_reader import translate_archive_errors
from webha.formats.normalized_tar import ArchiveContents
from webha.formats.site_locator import describe_selection, locate_site_parts, require_single_candidate
from webha.formats.unsupported_sites import reject_updraft_part
from webha.ground.cache_dir import CACHE_DIR
from webha.site.source.archive import ReleaseError, compute_file_checksum, compute_text_checksum
from webha.site.transfer.inputs import ImportFile
from webha_node.site.apps import DRUPAL, PHP, WORDPRESS
from webha_node.site.transfer.mirror import FOLDER, Listing, compute_listing_digest
from webha_node.system.hints import OptionHint
from webha_node.trees.digest_cache import DigestCache

UPLOAD_DIR_NAMES = ("files", "uploads")  # Drupal's and WordPress's
_PACK_COMMAND = (
    "tar -C sites/default -hczf files.tar.gz files (WordPress: tar -C wp-content -hczf files.tar.gz uploads)"
)
_PACK_HINT = f"pack it with: {_PACK_COMMAND}"
_DEREFERENCE_HINT = f"pack it with -h, which packs what links lead to: {_PACK_COMMAND}"

_PANTHEON_DIR = re.compile(r"files_[a-z0-9-]+")  # named after the environment, such as files_live
_DATED_PATH = re.compile(r"(19|20)\d\d(-\d\d)?/")  # both applications sort their uploads by date
_UPLOADS_PATH = re.compile(r"files|uploads|(?:.*/)?(?:sites/[^/]+/files|default/files|(?:wp-content|web/app)/uploads)")
# Only a site has these files. A bare index.php does not count, because WordPress plugins put one into their upload
# directories.
_SITE_FILE = re.compile(
    rf"(?:^|/)(?:{re.escape(DRUPAL.sign)}|{re.escape(WORDPRESS.sign)}|wp-config\.php|(?:sites/[^/]+|default)/settings\.php)$"
    r"|^(?:settings\.php|composer\.json|vendor/autoload\.php)$"
    r"|(?:^|/)(?:public_html|htdocs|httpdocs)/index\.php$|^(?:www|web|html|docroot)/index\.php$|(?:^|/)\.ssh/"
    r"|^(?:(?:web|docroot|public|public_html)/)?(?:sites/[^/]+/files|wp-content/(?:uploads|plugins|themes))/"
    r"|^(?:web/app|app/mu-plugins)/"
)


@dataclass(frozen=True)
class UploadsArchive(ImportFile):
    """A user-supplied archive of uploads. ``held`` is the part of it that contains the uploads."""

    held: ArchiveContents

    @property
    def file_count(self) -> int:
        return sum(member.kind in ("file", "same") for member, name in self.held.members_with_paths if name)

    @property
    def unpacked_bytes(self) -> int:
        """The number of bytes that the uploads occupy on the volume."""
        return normalized_tar.compute_unpacked_size(self.held)

    @cached_property
    def listing(self) -> Listing:
        """The uploads with their checksums, as the nodes list theirs."""
        return _list_with_checksums(self.held)

    @contextmanager
    def prepare_for_transfer(self, cache: Path, without: Iterable[str] = ()) -> Iterator[Path]:
        """Yield the path of an archive that the nodes can unpack, and delete it afterwards if it is a copy."""
        path = normalized_tar.normalize_archive(self.held, cache, f"uploads-{self.checksum[-16:]}.tar", without)
        try:
            yield path
        finally:
            if path != self.path:
                path.unlink(missing_ok=True)


@lru_cache(maxsize=2)
def _list_with_checksums(contents: ArchiveContents) -> Listing:
    """Read the files for their checksums. Of a folder's files, only those that have changed are read."""
    listing: Listing = {}
    digests = DigestCache(contents.path / contents.top, CACHE_DIR) if contents.path.is_dir() else None
    members = zip(contents.iter_contents(), normalized_tar.iter_output_paths(contents, set()), strict=True)
    with translate_archive_errors(contents.path):
        for (member, open_content), names in members:
            if member.kind == "folder" or not names:
                value = FOLDER
            elif digests:
                value = digests.get_digest(member.name, (contents.path / member.name).stat(), open_content)
            else:
                value = file_digest(open_content(), "sha256").hexdigest()
            for name in names:
                listing[name], parent = value, dirname(name)
                while parent and parent not in listing:  # an archive need not have members for its folders
                    listing[parent], parent = FOLDER, dirname(parent)
        if digests:
            digests.save()
    return listing


@lru_cache(maxsize=2)
def read_uploads_once(path: Path, *, private: bool = False) -> UploadsArchive:
    """Return the same uploads for each node of a run, although a folder may change meanwhile."""
    return read_uploads_archive(path, private=private)


def read_uploads_archive(path: Path, *, private: bool = False) -> UploadsArchive:
    """Find and validate the uploads, or Drupal's ``private`` files, in an archive or a folder.

    Raises ReleaseError unless exactly one such directory exists and contains only files and directories.
    """
    if path.name == "wp-content" and (path / "uploads").is_dir():
        path /= "uploads"
    archive = normalized_tar.read_archive_contents(path)
    contents = _select_private_files(archive) if private else _select_uploads(archive)
    destination = "becomes the site's private files" if private else "becomes the site's public uploads"
    print_selection(describe_selection(path, archive.iter_names(), contents.top.removesuffix("/"), destination))
    links = [name for member, name in contents.members_with_paths if member.kind == "link" and name is not None]
    if links:
        problem = f"{links[0]} is a link" if links[0] else "the folder of uploads is a link, so it has no uploads"
        remedy = (
            "copy the uploads with rsync -L, which copies what links lead to" if path.is_dir() else _DEREFERENCE_HINT
        )
        raise ReleaseError(f"{path}: {problem}: {remedy}")
    checksum = (
        f"sha256:{compute_listing_digest(_list_with_checksums(contents))}"
        if path.is_dir()
        else compute_file_checksum(path)
    )
    # The nodes know an import by its checksum, and one archive may hold both kinds of files.
    return UploadsArchive(path, compute_text_checksum(f"private {checksum}") if private else checksum, contents)


def _select_uploads(archive: ArchiveContents) -> ArchiveContents:
    """Return the uploads of an archive that holds only those, or else of the site or backup that it holds."""
    if archive.path.is_dir() and _is_uploads_folder(archive):  # then a site's copy in it is never chosen instead
        _reject_site_files(archive)
        return archive
    try:
        contents = _find_uploads_directory(archive)
        _reject_site_files(contents)
    except ReleaseError:
        parts = locate_site_parts(archive.iter_names())
        if not (folders := parts.uploads):
            reject_updraft_part(archive.path, archive.iter_names())
            if parts.sites and parts.sites[0].app is not PHP:
                raise ReleaseError(
                    f"{archive.path} contains a site, not only uploads (it has {parts.sites[0]}), and that site has no "
                    f"uploads: leave out {OptionHint('files', 'ARCHIVE')}, or {_PACK_HINT}"
                ) from None
            raise
        require_single_candidate(
            archive.path, folders, "folders of uploads", "unpack it, and name the site's own folder"
        )
        contents = archive.descend_into(folders[0])
        _reject_site_files(contents)
    return contents


def _is_uploads_folder(contents: ArchiveContents) -> bool:
    """Return True if the top has dated folders or Drupal's .htaccess for uploads, and is not the top of a site."""
    top_level_names = contents.top_level_names
    if not top_level_names.isdisjoint({"wp-content", "sites", "composer.json"}) and "index.php" in top_level_names:
        return False
    has_htaccess = ".htaccess" in top_level_names and top_level_names.isdisjoint({"index.php", "composer.json"})
    return has_htaccess or any(map(_DATED_PATH.match, contents.iter_names()))


def has_signs_of_uploads(contents: ArchiveContents) -> bool:
    """Return True if the selected folder has the name or the layout of Drupal's or WordPress's uploads."""
    return (contents.path / contents.top).resolve().name in UPLOAD_DIR_NAMES or _is_uploads_folder(contents)


def _select_private_files(archive: ArchiveContents) -> ArchiveContents:
    if archive.path.is_dir() and archive.path.resolve().name == "private":
        return archive
    enclosing = [folder for folder in archive.iter_enclosing_dirs() if folder.rpartition("/")[2] == "private"]
    folders = enclosing[:1] or locate_site_parts(archive.iter_names()).private
    if archive.path.is_dir() and not folders:
        _reject_site_files(archive)
        return archive
    hint = "pack that folder with: tar -czf private.tar.gz private"
    require_single_candidate(archive.path, folders, "folders named private", hint)
    if not folders:
        raise ReleaseError(
            f"{archive.path} has no folder named private: rename Drupal's private files folder (file_private_path) to "
            f"private, and {hint}"
        )
    return archive.descend_into(folders[0])


def _find_uploads_directory(contents: ArchiveContents) -> ArchiveContents:
    """Return the contents of the archive's uploads directory."""
    top_level_names = contents.top_level_names
    if len(top_level_names) == 1 and _PANTHEON_DIR.fullmatch(top := next(contents.iter_enclosing_dirs(), "")):
        return _require_guarded_private_files(contents.descend_into(top))
    if contents.dotted and (
        top_level_names.isdisjoint(UPLOAD_DIR_NAMES) or any(map(_DATED_PATH.match, contents.iter_names()))
    ):
        nested = next(filter(_UPLOADS_PATH.fullmatch, contents.iter_enclosing_dirs()), None)
        return contents.descend_into(nested or "")
    # Backup and Migrate packs the content of Drupal's uploads, whose .htaccess is always there.
    has_other_part = any(name in (*UPLOAD_DIR_NAMES, "private") or ".sql" in name for name in top_level_names)
    if ".htaccess" in top_level_names and not has_other_part:
        return contents
    if len(top_level_names) != 1:
        raise ReleaseError(
            f"{contents.path} does not have exactly one folder of uploads (its top has "
            f"{', '.join(sorted(top_level_names)[:5]) or 'nothing'}): {_PACK_HINT}"
        )
    candidates = (*top_level_names, *contents.iter_enclosing_dirs())
    folder = next((path for path in candidates if basename(path) in UPLOAD_DIR_NAMES), None)
    if folder is None:
        raise ReleaseError(
            f"{contents.path} has no folder named files or uploads, only {min(top_level_names)}: unpack it, and pack "
            "the content of the folder with the uploads: tar -C FOLDER -czf files.tar.gz ."
        )
    return contents.descend_into(folder)


def _require_guarded_private_files(contents: ArchiveContents) -> ArchiveContents:
    """Return Pantheon's uploads, unless their folder private relies on Pantheon's web server to deny access."""
    has_private_files = any(name.startswith("private/") for name in contents.iter_names())
    if has_private_files and "private/.htaccess" not in contents.iter_names():
        raise ReleaseError(
            f"{contents.path} has {contents.top}private, which Pantheon never serves, but every upload is public here: "
            "unpack it, put a .htaccess with 'Require all denied' into that folder, and pack it again"
        )
    return contents


def _reject_site_files(contents: ArchiveContents) -> None:
    """Raise ReleaseError if the files that would become public include a site's code or settings."""
    site_file = next(filter(_SITE_FILE.search, contents.iter_names()), None)
    if site_file is None:  # detect a plain PHP application: index.php with more code beside it
        scripts = {name for name in contents.iter_names() if name.endswith(".php") and "/" not in name}
        site_file = min(scripts - {"index.php"}, default=None) if "index.php" in scripts else None
    if site_file is not None:
        raise ReleaseError(
            f"{contents.path} contains a site, not only uploads (it has {contents.top}{site_file}), "
            f"and every upload is public: {_PACK_HINT}"
        )


def describe_filename_problems(contents: ArchiveContents) -> list[str]:
    """Return warnings about file names that the site may not find because they are not UTF-8 in NFC."""
    non_utf8, decomposed = [], []
    for name in contents.iter_names():
        if "\udc80" <= max(name) <= "\udcff":
            non_utf8.append(name)
        elif not unicodedata.is_normalized("NFC", name):
            decomposed.append(name)
    warnings = []
    if non_utf8:
        example = min(non_utf8).encode(errors="surrogateescape").decode("cp1252", "replace")
        warnings.append(
            f"{len(non_utf8)} uploads have names that are not UTF-8 (one is like {example}) and were kept as they "
            "are: if pages miss them, rename them on the old server (convmv -r -f cp1252 -t utf8 --notest files) and "
            "import again"
        )
    if decomposed:
        warnings.append(
            f"{len(decomposed)} uploads have letters and accents apart in their names, as a Mac writes them "
            f"({min(decomposed)}), and were kept as they are: if pages miss them, pack them on the old server instead"
        )
    return warnings
