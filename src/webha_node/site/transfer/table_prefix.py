"""WordPress's table prefix: find it among a database's tables, and make the site use it."""

import re
from collections.abc import Collection
from pathlib import Path

from webha_node.site.apps import App
from webha_node.site.transfer.local_settings import LOCAL_SETTINGS_FILE, append_lines
from webha_node.system.refusal import ChangeError

SETTINGS_FILES = (".env", ".env.local", LOCAL_SETTINGS_FILE)  # in the shared directory; a later one takes precedence
_DEFAULT_PREFIX = "wp_"
_ASSIGNMENT = re.compile(
    r"""^[ \t]*(?:<\?php\s+|export\s+)?(?:\$table_prefix|DB_PREFIX)\s*=\s*['"]?(\w*)""", re.MULTILINE
)


def find_prefixes(tables: Collection[str]) -> list[str]:
    """Return the prefix of each WordPress site that has its tables among these."""
    candidates = (match[1] for table in tables if (match := re.fullmatch(r"(\w*)options", table, re.ASCII)))
    return sorted(prefix for prefix in candidates if f"{prefix}posts" in tables)


def choose_prefix(prefixes: Collection[str], settings: str) -> str | None:
    """Return the prefix that must be added to the text of the ``settings``, or None if they need no change.

    Raises ChangeError if there are several ``prefixes``, and the settings name none of them.
    """
    configured = _parse_prefix(settings)
    if not prefixes or configured in prefixes:
        return None
    if len(prefixes) > 1:
        raise ChangeError(
            f"the dump has the tables of several sites ({', '.join(prefixes)}), but the site's table prefix is "
            f"{configured}: set $table_prefix = '{min(prefixes)}'; or another of them in {LOCAL_SETTINGS_FILE} on a "
            "node (docs/applications.md, WordPress)"
        )
    return min(prefixes)


def adopt_prefix(root: Path, app: App, tables: Collection[str]) -> list[str]:
    """Make the site use the prefix of these tables, and return a message if that is a change. Raises ChangeError."""
    prefixes = find_prefixes(tables)
    prefix = choose_prefix(prefixes, _read_settings(root, app))
    if prefix is None:
        note = (
            f"the dump has the tables of several sites ({', '.join(prefixes)}); the site uses those of $table_prefix "
            f"in {root / app.shared / LOCAL_SETTINGS_FILE}, by default {_DEFAULT_PREFIX}"
        )
        return [note] if len(prefixes) > 1 else []
    path = append_lines(root, app, [f"$table_prefix = '{prefix}'; // of the imported dump"])
    return [f"the dump's table prefix {prefix} is now set in {path}"]


def read_prefix(root: Path, app: App) -> str:
    return _parse_prefix(_read_settings(root, app))


def _read_settings(root: Path, app: App) -> str:
    paths = (root / app.shared / name for name in SETTINGS_FILES)
    return "\n".join(path.read_text(errors="surrogateescape") for path in paths if path.exists())


def _parse_prefix(settings: str) -> str:
    return str((_DEFAULT_PREFIX, *_ASSIGNMENT.findall(re.sub(r"(?ms)^\s*/\*.*?\*/", "", settings)))[-1])
