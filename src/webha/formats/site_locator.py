"""Find a site's code, uploads and dump among the file names of an archive or directory, whatever surrounds them."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from posixpath import basename, dirname, join

from webha.formats.errors import ReleaseError
from webha_node.site.apps import BEDROCK, DRUPAL, PHP, WORDPRESS, App

_MARKER_FILES = (
    "/index.php",
    f"/{DRUPAL.sign}",
    f"/{WORDPRESS.sign}",
    "/wp-config.php",
    "/config/application.php",
    "/composer.json",
    "/autoload.php",
    "/MANIFEST.yml",
)
_UPLOADS_DIR = re.compile(r"(?:.*?/)??(?:sites/[^/]+/files|(?:wp-content|web/app)/uploads)(?=/)")
_PRIVATE_DIR = re.compile(r"(?:.*?/)??(?:sites/[^/]+/)?private(?=/)")
_DUMP_FILE = re.compile(r"\.(my)?sql(\.(gz|bz2|xz|zst|zip))?$", re.IGNORECASE)
_WEBMAIL_DUMP = re.compile(r"(^|/)mysql/(horde|roundcube)\.sql$")  # in cPanel's backups
_MAX_LISTED = 8


@dataclass(frozen=True)
class Site:
    """An application's code. ``root`` is the project's directory, and ``docroot`` the served one. "" is the top."""

    app: App
    root: str
    docroot: str

    def __str__(self) -> str:
        return f"{self.app.title} in {self.root}" if self.root else self.app.title


@dataclass(frozen=True)
class SiteParts:
    """The candidates for each part of a site, as paths from the top."""

    sites: tuple[Site, ...]
    uploads: tuple[str, ...]
    private: tuple[str, ...]
    dumps: tuple[str, ...]
    drush_archive: str | None  # the directory with the MANIFEST.yml of drush archive:dump


def locate_site_parts(names: Iterable[str]) -> SiteParts:
    """Return the parts of a site that these file paths contain. Only a few of the paths are kept in memory."""
    markers, uploads, private, dumps, files_dirs = set(), set(), set(), [], set()
    for name in names:
        parent, has_files_dir, _ = f"/{name}".partition("/files/")
        if has_files_dir:
            files_dirs.add(parent[1:])
        if (has_files_dir or "/uploads/" in name) and (match := _UPLOADS_DIR.match(name)):
            uploads.add(match[0])
            continue
        if f"/{name}".endswith(_MARKER_FILES):
            markers.add(name)
        if "private/" in name and (match := _PRIVATE_DIR.match(name)):
            private.add(match[0])
        if _DUMP_FILE.search(name) and not _WEBMAIL_DUMP.search(name):
            dumps.append(name)

    sites = _find_sites(markers)
    drush_archive = next((dirname(dirname(name)) for name in dumps if _is_drush_dump(name, markers)), None)
    uploads = {folder for folder in uploads if not _is_part_of_code(folder, sites, drush_archive)}
    # Drush's archives and plain PHP sites keep their uploads in "files".
    owners = {drush_archive, *(site.docroot for site in sites if site.app is PHP)}
    uploads |= {join(owner, "files") for owner in files_dirs if owner in owners}
    tops = {folder for site in sites for folder in (site.root, site.docroot)}
    dumps = [
        name
        for name in dumps
        if not _is_part_of_code(name, sites, drush_archive)
        and not any(is_inside(name, folder) for folder in uploads)
        # cPanel saves the accounts' grants as mysql.sql, beside the directory with the databases.
        and not (basename(name) == "mysql.sql" and name.removesuffix(".sql") in map(dirname, dumps))
    ]
    homes = {"", *tops, *map(dirname, tops), *map(dirname, uploads)}
    private = {folder for folder in private if dirname(folder) in homes}
    return SiteParts(sites, tuple(sorted(uploads)), tuple(sorted(private)), tuple(sorted(dumps)), drush_archive)


def is_inside(path: str, folder: str) -> bool:
    """Return True if ``path`` is ``folder`` or is below it."""
    return not folder or f"{path}/".startswith(f"{folder}/")


def require_single_candidate(source: object, candidates: Iterable[object], plural: str, remedy: str) -> None:
    """Raise ReleaseError with a list if ``source`` has more than one candidate."""
    names = list(map(str, candidates))
    if len(names) > 1:
        raise ReleaseError(f"{source} has {len(names)} {plural} ({format_names(names)}): {remedy}")


def format_names(items: Iterable[object]) -> str:
    """Return the first few items for a message, or an empty string if there are none."""
    names = list(map(str, items))
    return ", ".join(names[:_MAX_LISTED]) + (", …" if len(names) > _MAX_LISTED else "")


def describe_selection(source: object, names: Iterable[str], selected: str, destination: str) -> str:
    """Describe the selected path of ``source``, its destination, and the paths beside it that are left out."""
    others = set()
    for name in names:
        if not is_inside(name, selected) and not is_inside(selected, name):
            parts = name.split("/")
            depth = next(
                index for index, pair in enumerate(zip(parts, selected.split("/"), strict=False)) if pair[0] != pair[1]
            )
            others.add("/".join(parts[: depth + 1]))
    listed = ", ".join(sorted(others)[:_MAX_LISTED]) + (
        f" and {len(others) - _MAX_LISTED} more" if len(others) > _MAX_LISTED else ""
    )
    return f"{source}: {selected or 'everything'} {destination}" + (f"; not used for that: {listed}" if others else "")


def _is_part_of_code(folder: str, sites: Sequence[Site], drush_archive: str | None = None) -> bool:
    """Return True for a path inside an application's own directories, where test fixtures imitate whole sites."""
    code = [join(site.docroot, name) for site in sites for name in (*site.app.needs, *site.app.added)]
    code += [join(site.root, "vendor") for site in sites]
    code += [] if drush_archive is None else [join(drush_archive, "code")]
    return any(is_inside(folder, directory) for directory in code)


def _is_drush_dump(name: str, markers: set[str]) -> bool:
    return f"/{name}".endswith("/database/database.sql") and join(dirname(dirname(name)), "MANIFEST.yml") in markers


def _find_sites(markers: set[str]) -> tuple[Site, ...]:
    """Return each Drupal, WordPress and Bedrock. Without any, return the outermost directories with an index.php."""
    docroots = sorted(dirname(name) for name in markers if basename(name) == "index.php")
    found = [(app, folder) for folder in docroots for app in (DRUPAL, WORDPRESS) if join(folder, app.sign) in markers]
    found += [(BEDROCK, folder) for folder in docroots if _is_bedrock_docroot(folder, markers)]
    if not found:
        unique = set(docroots)
        found = [(PHP, folder) for folder in docroots if not _has_parent_in(folder, unique)]
    sites = tuple(Site(app, _find_project_root(app, docroot, markers), docroot) for app, docroot in found)
    return tuple(site for site in sites if not _is_part_of_code(site.docroot, sites))


def _is_bedrock_docroot(folder: str, markers: set[str]) -> bool:
    """Return True for Bedrock's served directory, also before Composer has put WordPress into it."""
    return (
        join(dirname(folder), "config/application.php") in markers
        and join(folder, WORDPRESS.sign) not in markers
        and not markers.isdisjoint({join(folder, BEDROCK.sign), join(folder, "wp-config.php")})
    )


def _has_parent_in(folder: str, folders: set[str]) -> bool:
    return bool(folder) and (dirname(folder) in folders or _has_parent_in(dirname(folder), folders))


def _find_project_root(app: App, docroot: str, markers: set[str]) -> str:
    parent = dirname(docroot)
    is_composer_project = not markers.isdisjoint({join(parent, "composer.json"), join(parent, "vendor/autoload.php")})
    return parent if basename(docroot) in app.docroots and is_composer_project else docroot
