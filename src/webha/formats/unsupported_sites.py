"""Name the kinds of sites and backups that cannot be deployed as they are, each with the next step. Does no I/O."""

import re
from collections.abc import Collection, Iterable
from pathlib import Path
from posixpath import basename, dirname, join

from webha.formats.errors import ReleaseError
from webha.formats.site_locator import Site, is_inside
from webha_node.site.apps import PHP, WORDPRESS, App

OLD_DRUPAL_SIGN = "modules/system/system.module"  # newer versions have it in core/
OLD_DRUPAL_HINT = "which is not supported: migrate the site to a current Drupal first (drupal.org/upgrade)"
RESTORE_FIRST_HINT = (
    "use the old site's folder and a dump from mysqldump. If the old site is gone, first restore this file with that "
    "plugin on any WordPress"
)
# Signatures of the WordPress backup plugins' own formats (their class-ai1wm-archiver.php and DupArchiveHeader.php).
PLUGIN_FORMATS = (
    (rb"[^\0].{253}\0\d[\d\0]{13}\d{9,10}\0", "a .wpress file of All-in-One WP Migration", RESTORE_FIRST_HINT),
    (rb"<A><V>", "a .daf file of Duplicator", RESTORE_FIRST_HINT),
)
_UPDRAFT_PART = re.compile(r"backup_[\d-]{15}_.*_[0-9a-f]{12}-([a-z-]+\d*\.zip|db\.gz)|log\.[0-9a-f]{12}\.txt")
_CONTENT_PATH = re.compile(r"([^/]+/)?wp-content/(plugins|themes)/")
_EXTENSION_PATH = re.compile(r"(plugins|mu-plugins|themes)(/|$)")


def require_supported_site(source: Path, names: Collection[str], sites: Iterable[Site], app: App) -> None:
    """Raise ReleaseError if the ``sites`` among these paths are not ``app`` in a layout that can be deployed."""
    for site in sites:
        if site.app is not app and site.app is not PHP:
            raise ReleaseError(f"{source} is {site}, but the setting app is {app.name!r}: set it to {site.app.name!r}")
        if problem := _describe_layout(site, names, app):
            raise ReleaseError(f"{source} {problem}")
    if app is not PHP:
        reject_updraft_part(source, names)
    if app is not PHP and source.is_file() and has_only_wp_content(names):
        raise ReleaseError(
            f"{source} has WordPress's wp-content, but not WordPress itself, which is added only to a folder: unpack "
            'it, and give that folder as site_source, with app = "wordpress"'
        )


def has_only_wp_content(names: Collection[str]) -> bool:
    """Return True if these paths have plugins or themes in a wp-content, but no WordPress."""
    return any(map(_CONTENT_PATH.match, names)) and not any(name.endswith(WORDPRESS.sign) for name in names)


def reject_updraft_part(source: Path, names: Iterable[str]) -> None:
    """Raise ReleaseError if ``source`` is one part of an UpdraftPlus backup, or holds only such parts."""
    kinds = (bool(_UPDRAFT_PART.fullmatch(basename(name)) or _EXTENSION_PATH.match(name)) for name in names)
    if _UPDRAFT_PART.fullmatch(source.name) or (next(kinds, False) and all(kinds)):
        raise ReleaseError(
            f"{source} is only a part of a site, as in an UpdraftPlus backup. For site_source, unpack WordPress from "
            "wordpress.org, and unzip the parts plugins, themes, mu-plugins and others into its wp-content. Then "
            "import …-db.gz as database, and each …-uploads.zip as files"
        )


def _describe_layout(site: Site, names: Collection[str], app: App) -> str:
    """Return the rest of an error message if the site is too old, or has code outside ``site.root``. Else ""."""
    if site.app is not app:
        is_old_drupal = join(site.docroot, OLD_DRUPAL_SIGN) in names
        return f"is Drupal 7 or older, {OLD_DRUPAL_HINT}" if is_old_drupal else ""
    parent, folder = dirname(site.docroot), basename(site.docroot)
    if site.root != site.docroot or not folder:
        return ""
    if app.beside and join(parent, "composer.json") in names and join(site.root, "vendor/autoload.php") not in names:
        return (
            f"is a Composer project that is served from {folder}/, which is not supported: rename {folder} to web, "
            "also in composer.json, and run composer install --no-dev"
        )
    if site.app is PHP and join(parent, "vendor/autoload.php") in names:
        return (
            f"is served from {folder}/, but needs the vendor/ beside it: rename {folder} to public, so that both are "
            f"deployed. If the site does not need it, give {site.root} alone as site_source or site_folder"
        )
    if site.app is WORDPRESS and join(parent, "index.php") in names:
        # WordPress looks for its wp-config.php one folder up, too (wp-load.php). A repository usually has none.
        content_name = "[^/]+" if join(parent, "wp-config.php") in names else "(?:wp-content|content|app)"
        extension = re.compile(rf"({re.escape(join(parent, ''))}{content_name})/(plugins|themes)/")
        outside = (extension.match(name) for name in names if not is_inside(name, site.root))
        if content := min((match[1] for match in outside if match), default=None):
            return (
                f"has WordPress in {site.root}, but its plugins and themes in {content}, which is not supported: "
                f"copy the content of {content} into {site.root}/wp-content, and give {site.root} as site_source"
            )
    return ""
