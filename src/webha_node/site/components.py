"""The parts of a release that are installed and updated as a whole: the core, and each plugin, module or theme."""

import hashlib
import json
import re
import stat
from collections.abc import Mapping
from functools import cache
from posixpath import join

from webha_node.site.apps import APPS, DRUPAL, WORDPRESS, App
from webha_node.site.file_list import Entry
from webha_node.site.layout import BUNDLED_SHARED_DIR

CORE = "core"
LANGUAGES_DIR = "languages"
# The entries at the top of WordPress's zip file, other than wp-content.
WORDPRESS_CORE_ENTRY = re.compile(
    rf"(?!wp-config(?!-sample\.php(?:/|$)))({WORDPRESS.entry_points})|wp-admin|wp-includes|readme\.html|license\.txt"
)

Checksums = dict[str, str]  # the SHA-256 of each file, by its path in the release


def list_checksums(entries: Mapping[str, Entry]) -> Checksums:
    """Return the files in a release's list, without its own versions of the shared files."""
    return {
        path: entry.content
        for path, entry in entries.items()
        if stat.S_ISREG(entry.mode) and not path.startswith(f"{BUNDLED_SHARED_DIR}/")
    }


def find_component(path: str, app: App, docroot: str) -> str:
    """Return CORE, or the path of the extension that has ``path``, or "". Each file of a translation is a component."""
    match = _compile_pattern(app.name, docroot).match(path)
    return "" if match is None else CORE if match[CORE] else match[0]


@cache
def _compile_pattern(app_name: str, docroot: str) -> re.Pattern[str]:
    app, group = APPS[app_name], "(?:contrib/|custom/)?" if app_name == DRUPAL.name else ""
    extensions = [
        f"{folder}/.+" if folder.endswith(LANGUAGES_DIR) else f"{folder}/{group}[^/]+" for folder in app.added
    ]
    core = WORDPRESS_CORE_ENTRY.pattern if app is WORDPRESS else re.escape(app.sign.partition("/")[0]) + "(?=/)"
    served = "|".join([*extensions, f"(?P<{CORE}>{core})(?=/|$)"])
    return re.compile(rf"vendor/[^/]+/[^/]+(?=/)|{re.escape(join(docroot, ''))}(?:{served})", re.DOTALL)


def group_files(checksums: Checksums, app: App, docroot: str) -> dict[str, Checksums]:
    """Return the files of each component. The key "" has those that belong to none."""
    groups: dict[str, Checksums] = {}
    for path, checksum in checksums.items():
        groups.setdefault(find_component(path, app, docroot), {})[path] = checksum
    return groups


def compute_digest(files: Checksums | None) -> str:
    """Return one checksum for a component's files, or "" if it is missing."""
    return hashlib.sha256(json.dumps(sorted(files.items())).encode()).hexdigest() if files else ""


def list_differences(first: Mapping[str, object], second: Mapping[str, object]) -> list[str]:
    """Return the files or components that differ, or that only one side has."""
    return sorted(name for name in {*first, *second} if first.get(name) != second.get(name))


def name_component(component: str) -> str:
    """Return the name by which the owner knows a component of WordPress. For a translation, that is its language."""
    if component == CORE:
        return WORDPRESS.name
    if not is_translation(component):
        return component.rpartition("/")[2]
    pattern = r"[/-]([a-z]{2,3}(?:_[A-Z]{2})?(?:_[a-z0-9]+)?)(?:\.[mp]o|\.l10n\.php|-(?:[0-9a-f]{32}|wc-[\w-]+)\.json)$"
    match = re.search(pattern, component)
    return match[1] if match else LANGUAGES_DIR


def is_translation(component: str) -> bool:
    return re.search(rf"(^|/)(wp-content|app)/{LANGUAGES_DIR}/", component) is not None
