"""Add an imported WordPress site's settings to the owner's wp-config.local.php."""

import hashlib
import re
import shutil
from collections.abc import Iterable, Mapping
from pathlib import Path

from webha_node.site.apps import BEDROCK, App
from webha_node.system.files import read_text_or_empty, rewrite_keeping_permissions
from webha_node.web.account import find_account

LOCAL_SETTINGS_FILE = "wp-config.local.php"
_SALT_COMMENT = "// of the imported site"


def append_lines(root: Path, app: App, lines: Iterable[str], replaced_ending: str = "") -> Path:
    return append_php(root / app.shared / LOCAL_SETTINGS_FILE, find_account(root).user, lines, replaced_ending)


def append_php(path: Path, group: str, lines: Iterable[str], replaced_ending: str = "") -> Path:
    """Add lines of PHP to a settings file, in place of the lines with ``replaced_ending``, and return its path."""
    text = read_text_or_empty(path)
    if replaced_ending:
        text = re.sub(rf"(?m)^.*{re.escape(replaced_ending)}\r?\n", "", text)
    if not (text := text.rstrip()):
        path.touch()
        path.chmod(0o640)
        shutil.chown(path, group=group)
    opening_tag = "<?php\n" if not text or text.endswith("?>") else "\n"
    rewrite_keeping_permissions(path, text + opening_tag + "".join(f"{line}\n" for line in lines))
    return path


def keep_salts(root: Path, app: App, salts: Mapping[str, str], site_url: str) -> str:
    """Define the old server's salts and cookie names, unless the owner has defined others. Return a message."""
    # WordPress names its cookies after its address (wp_cookie_constants in default-constants.php).
    cookie_hash = hashlib.md5(site_url.rstrip("/").encode(errors="replace"), usedforsecurity=False).hexdigest()
    # Bedrock refuses constants that exist already, so templates/wordpress/bedrock.part passes these on.
    template = "$webha_salts['{0}'] ??= {1};" if app is BEDROCK else "defined('{0}') || define('{0}', {1});"
    lines = [
        f"{template.format(name, _quote_for_php(value))} {_SALT_COMMENT}"
        for name, value in {"COOKIEHASH": cookie_hash, **salts}.items()
    ]
    return f"the old server's salts are kept in {append_lines(root, app, lines, _SALT_COMMENT)}"


def copy_charset(source: Path, root: Path, app: App) -> None:
    """Make a copy read its database in the character set in which the original has written it."""
    texts = [read_text_or_empty(top / app.shared / LOCAL_SETTINGS_FILE) for top in (source, root)]
    lines = [line for line in texts[0].splitlines() if re.match(r"defined\('DB_(CHARSET|COLLATE)'\)", line)]
    if missing := [line for line in lines if line not in texts[1]]:
        append_lines(root, app, missing)


def _quote_for_php(value: str) -> str:
    escaped = value.replace("\\", "\\\\").replace("'", "\\'")
    return "'" + escaped.replace("\n", "' . \"\\n\" . '") + "'"
