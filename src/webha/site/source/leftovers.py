"""The parts of a site's source that are not code: those that a release leaves out, and those that need a warning."""

import re
from collections.abc import Container, Iterable, Iterator
from dataclasses import replace
from posixpath import join, normpath

from webha.formats.archive_listing import print_selection
from webha.formats.normalized_tar import ArchiveContents
from webha.formats.site_locator import format_names, is_inside, locate_site_parts
from webha_node.site.apps import DRUPAL, PHP, App, detect_app_from_paths
from webha_node.system.hints import TaskHint
from webha_node.trees.paths import Exclusions

PARTIAL_DIR = ".webha-partial"  # an interrupted webha patch may leave it in the source
EXCLUDED_DIRS = frozenset({".git", ".ddev", PARTIAL_DIR})  # directories that no site serves

# The names that Duplicator itself removes after a migration (its define.php).
_HASH = r".+_[a-z0-9]{7,}_\d{14}_"
_DUPLICATOR_NAME = re.compile(rf"dup-installer(-.*)?|({_HASH})?installer(-backup)?\.php|{_HASH}archive\.(zip|daf)")
_CONTENT = r"(?:\w+/)?(?:wp-content|app)/"
_NEAR_TOP = rf"(?:{_CONTENT}|[^/]+/)?"
_DRUPAL_SETTINGS = re.compile(r"(?:\w+/)?sites/[^/]+/settings(?:\.local)?\.php")
_HOST_SETTING = re.compile(
    r"""(?m)^\s*\$settings\[['"]([\w.]+)(?=.*(?:redis|memcache|[=(]\s*['"]/\w)|(?<=redis\.connection))"""
)
_WARNINGS = {
    rf"{_NEAR_TOP}[^/]+\.(?:zip|tar|tgz|tar\.\w+|wpress)": "archives",
    rf"{_NEAR_TOP}wp-config(?!\.local\.php|-sample\.php)[^/]+|(?:\w+/)?sites/[^/]+/settings\.php[^/]+": (
        "copies of the old settings, with their passwords"
    ),
    rf"{_NEAR_TOP}(?:error_log|php_errorlog|debug\.log)": "logs of the old server",
    rf"{_CONTENT}(?:object-cache|advanced-cache|db)\.php": "drop-ins, which may need the old server's services",
    rf"{_CONTENT}mu-plugins/(?:kinsta|wpengine|wpe-|endurance|gd-system|hostinger|pantheon|wpcomsh)[^/]*\.php": (
        "plugins of the old hosting provider"
    ),
    r"(?:\w+/)?\.maintenance": "WordPress's maintenance flag, which may close the site",
}


def find_uploads(app: App, docroot: str) -> Exclusions:
    """Return the site's own uploads. Drupal's core has folders of the same name among its test fixtures."""
    return Exclusions(f"/{join(docroot, 'sites/*/files' if app is DRUPAL else app.uploads_url)}")


def build_exclusions(app: App, docroot: str) -> Exclusions:
    """Return the paths of a project that belong in no release.

    Those are the uploads, the old settings that the cluster replaces, and the node_modules that no page can load.
    """
    shared = [f"/{normpath(join(docroot, link))}" for link in app.links if link not in app.own]
    build_tools = [f"/{join(docroot, 'core/node_modules')}", *(["/node_modules"] if docroot else [])]
    return Exclusions(*EXCLUDED_DIRS, *build_tools, *(["sites/*/files"] if app is DRUPAL else shared))


def get_docroot(root: ArchiveContents, app: App) -> str:
    return (detect_app_from_paths(root.names, app) or (app, ""))[1]


def omit_excluded_paths(root: ArchiveContents, app: App, kept: Container[str]) -> ArchiveContents:
    """Return an archive's site without the paths that a folder's release lacks too, apart from those in ``kept``."""
    excluded = build_exclusions(app, get_docroot(root, app))
    npm_links = {name for name, _ in root.escaping_links if "node_modules" in name.split("/")}
    indexes = {
        index
        for index, path in enumerate(root.paths)
        if path and (path in excluded or path in npm_links) and path not in kept
    }
    return replace(root, left=root.left | indexes) if indexes else root


def omit_installer(root: ArchiveContents) -> ArchiveContents:
    """Return a WordPress site without Duplicator's files, with which any visitor could replace it or read its dump."""
    found = set(filter(_DUPLICATOR_NAME.fullmatch, root.top_level_names))
    if not found - {"installer.php"}:  # alone, it may be the owner's script
        return root
    print_selection(f"Duplicator's installer is not sent: {', '.join(sorted(found))}")
    indexes = {index for index, path in enumerate(root.paths) if path and path.partition("/")[0] in found}
    return replace(root, left=root.left | indexes)


def describe_omitted_uploads(root: ArchiveContents, app: App) -> Iterator[str]:
    """Yield a note if the archive has uploads, which its release lacks."""
    uploads = find_uploads(app, get_docroot(root, app))
    everything = replace(root, left=frozenset()).members_with_paths
    if count := sum(member.kind == "file" and path in uploads for member, path in everything if path):
        command = TaskHint("import_site", files=str(root.path))
        yield f"the {count} uploads in {root.path} are not part of the code: {command} imports them"


def describe_leftovers(root: ArchiveContents, app: App, deployed: Container[str] = ()) -> Iterator[str]:
    """Yield a warning for each kind of file that the release has, but should probably lack.

    The files in ``deployed`` are on the nodes already, and get no second warning.
    """
    names = [path for member, path in root.members_with_paths if path and member.kind in ("file", "same")]
    parts, docroot = locate_site_parts(names), get_docroot(root, app)
    others = [site for site in parts.sites if site.app is not PHP and not is_inside(docroot, site.docroot)]
    new_sites = [site for site in others if join(site.docroot, site.app.sign) not in deployed]
    findings: dict[str, Iterable[object]] = {"other sites, with their settings and uploads": new_sites}
    skipped = Exclusions(*(f"/{site.root}" for site in others))
    new_names = [name for name in names if name not in deployed and name not in skipped]
    findings["database dumps"] = [name for name in parts.dumps if name not in deployed]
    for pattern, text in _WARNINGS.items():
        findings[text] = [name for name in new_names if re.fullmatch(pattern, name)]
    for text, paths in findings.items():
        if listed := format_names(paths):
            yield f"the code includes {text}: {listed}. Remove what the site does not need from site_source"
    for name in filter(_DRUPAL_SETTINGS.fullmatch, new_names):
        code = root.found.settings_files.get(root.top + name, b"").decode(errors="replace")
        if listed := format_names(dict.fromkeys(_HOST_SETTING.findall(re.sub(r"(?s)/\*.*?\*/", "", code)))):
            yield f"{name} refers to a path or a cache of the old server, in {listed}. Correct or remove that"
