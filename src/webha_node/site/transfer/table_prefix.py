"""WordPress's table prefix: find it among a database's tables, and make the site use it."""

import re
import shutil
from collections.abc import Collection
from pathlib import Path

from webha_node.site.apps import App
from webha_node.system.files import rewrite_keeping_permissions
from webha_node.system.refusal import ChangeError
from webha_node.web.account import find_account

LOCAL_SETTINGS_FILE = "wp-config.local.php"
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
    configured = (_DEFAULT_PREFIX, *_ASSIGNMENT.findall(re.sub(r"(?ms)^\s*/\*.*?\*/", "", settings)))[-1]
    if not prefixes or configured in prefixes:
        return None
    if len(prefixes) > 1:
        raise ChangeError(
            f"the dump has the tables of several sites ({', '.join(prefixes)}), but the site's table prefix is "
            f"{configured}: set $table_prefix = '{min(prefixes)}'; or another of them in {LOCAL_SETTINGS_FILE} on a "
            "node (docs/sites.md, WordPress)"
        )
    return min(prefixes)


def adopt_prefix(root: Path, app: App, tables: Collection[str]) -> list[str]:
    """Make the site use the prefix of these tables, and return a message if that is a change. Raises ChangeError."""
    paths = [root / app.shared / name for name in SETTINGS_FILES]
    texts = [path.read_text(errors="surrogateescape") if path.exists() else "" for path in paths]
    prefixes = find_prefixes(tables)
    prefix = choose_prefix(prefixes, "\n".join(texts))
    if prefix is None:
        note = (
            f"the dump has the tables of several sites ({', '.join(prefixes)}); the site uses those of $table_prefix "
            f"in {paths[-1]}, by default {_DEFAULT_PREFIX}"
        )
        return [note] if len(prefixes) > 1 else []
    path, text = paths[-1], texts[-1].rstrip()
    if not text:
        path.touch()
        path.chmod(0o640)
        shutil.chown(path, group=find_account(root).user)
    opening_tag = "<?php\n" if not text or text.endswith("?>") else "\n"
    rewrite_keeping_permissions(path, f"{text}{opening_tag}$table_prefix = '{prefix}'; // of the imported dump\n")
    return [f"the dump's table prefix {prefix} is now set in {path}"]
