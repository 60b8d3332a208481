"""Find the directives in a release's .htaccess files that Apache ignores on this cluster.

In the owner's directories, Apache applies only access control directives. At the top of the docroot and in the
application's own directories it does not look for .htaccess files at all, because the lookups would slow down every
request (templates/apache/webha-protection.conf.j2). All other directives belong in the setting apache_rules.
"""

import json
import os
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from webha_node.site.apps import App
from webha_node.site.layout import RELEASE_MARKER_FILE

FILE_NAME = ".htaccess"
METADATA_KEY = "unread"  # JSON key in a release's metadata
DRUPAL_TEMPLATE = "core/assets/scaffold/files/htaccess"  # Drupal's template for the top-level .htaccess
_MAX_REPORTED_FILES = 20
# Access control directives: AllowOverride AuthConfig Limit (mod_authz_core, mod_auth_basic and similar modules).
_ACCESS_DIRECTIVE_PATTERN = re.compile(r"auth\w*|require|satisfy|order|allow|deny|sslrequire\w*", re.IGNORECASE)
# Directives that change no page, or whose effect the cluster's configuration already has.
_HARMLESS_DIRECTIVE_PATTERN = re.compile(
    r"options|rewriteengine|rewritebase|directoryindex|indexignore|addtype|adddefaultcharset|addcharset|fileetag|serversignature|expires\w*",
    re.IGNORECASE,
)
# An application's standard rules, which send requests for missing files to index.php.
_WORDPRESS_BLOCK_PATTERN = re.compile(r"# BEGIN WordPress.*?# END WordPress", re.DOTALL)
_FRONT_CONTROLLER_PATTERN = re.compile(
    r"RewriteCond +%\{REQUEST_FILENAME\} +!-[fdl]|RewriteRule +\S+ +/?index\.php\b", re.IGNORECASE
)


def find_ignored_directives(served_dir: Path, app: App) -> list[str]:
    """Return the .htaccess files with directives that Apache ignores, and the names of those.

    An entry looks like ``old/.htaccess (RedirectMatch)``.
    """
    entries = []
    for path in _find_htaccess_files(served_dir, app):
        is_top_level = path.parent == served_dir
        lines = _parse_directive_lines(path.read_text(encoding="utf-8", errors="replace"))
        if is_top_level and (served_dir / DRUPAL_TEMPLATE).is_file():
            standard_lines = set(
                _parse_directive_lines((served_dir / DRUPAL_TEMPLATE).read_text(encoding="utf-8", errors="replace"))
            )
            lines = [line for line in lines if line not in standard_lines]
        directives = [line.split()[0] for line in lines]
        ignored = dict.fromkeys(
            directive
            for directive in directives
            if not _HARMLESS_DIRECTIVE_PATTERN.fullmatch(directive)
            and (is_top_level or not _ACCESS_DIRECTIVE_PATTERN.fullmatch(directive))
        )
        if ignored:
            entries.append(f"{path.relative_to(served_dir)} ({', '.join(ignored)})")
    return entries[:_MAX_REPORTED_FILES]


def read_recorded_directives(root: Path) -> list[str]:
    """Return the ignored directives that were recorded for the current release.

    The list is empty for code that was unpacked by hand.
    """
    try:
        return list(json.loads((root / RELEASE_MARKER_FILE).read_text()).get(METADATA_KEY, ()))
    except FileNotFoundError:
        return []


def describe_ignored_directives(files: Iterable[str]) -> str:
    """Return a warning about the result of :func:`find_ignored_directives`, or an empty string."""
    file_list = ", ".join(files)
    return (
        f"Apache does not follow all of {file_list}: put those lines into apache_rules, "
        "and take them out there (docs/sites.md, .htaccess)"
        if file_list
        else ""
    )


def _find_htaccess_files(served_dir: Path, app: App) -> Iterator[Path]:
    """Yield the .htaccess files at the top of the served directory and in the owner's directories."""
    if (served_dir / FILE_NAME).is_file():
        yield served_dir / FILE_NAME
    for folder in sorted(entry for entry in served_dir.iterdir() if entry.is_dir() and not entry.is_symlink()):
        if folder.name not in app.top_level_dirs:
            for parent, folders, names in os.walk(folder):
                folders.sort()
                if FILE_NAME in names:
                    yield Path(parent, FILE_NAME)


def _parse_directive_lines(text: str) -> list[str]:
    """Return the directive lines, without comments, section tags and standard application rules."""
    joined_text = _WORDPRESS_BLOCK_PATTERN.sub("", text).replace("\\\n", " ")
    lines = (" ".join(line.split()) for line in joined_text.splitlines())
    return [line for line in lines if line and line[0] not in "#<" and not _FRONT_CONTROLLER_PATTERN.match(line)]
