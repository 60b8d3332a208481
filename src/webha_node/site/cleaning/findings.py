"""List the accounts, database objects and files through which an intruder could return. Nothing is changed."""

import os
import re
import stat
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path

from webha_node.bricks.listing import open_file
from webha_node.gluster import healing
from webha_node.site import own_settings
from webha_node.site.apps import App
from webha_node.site.state_folders import STATE_DIR
from webha_node.site.transfer.table_prefix import find_prefixes
from webha_node.trees.paths import join_path, scan_folder
from webha_node.values import load_values
from webha_node.web.account import FENCE_MODE

FILE_NAME, MAX_SHOWN = "findings.txt", 20
_OBJECTS_QUERY = """SELECT HEX(CONCAT('trigger ', trigger_name, ' on ', event_object_table))
FROM information_schema.triggers WHERE trigger_schema=DATABASE();
SELECT HEX(CONCAT(LOWER(routine_type), ' ', routine_name)) FROM information_schema.routines
WHERE routine_schema=DATABASE();
SELECT HEX(CONCAT('event ', event_name, ' (now disabled)')) FROM information_schema.events
WHERE event_schema=DATABASE()"""
# User 1, and the users whose role has all permissions or can get them.
_DRUPAL_ROLES_QUERY = """SELECT HEX(SUBSTRING(name, 11)) FROM config WHERE name LIKE 'user.role.%'
AND data RLIKE '"is_admin";b:1|"administer (permissions|users|modules)"'"""
_DRUPAL_ADMINS_QUERY = f"""SELECT HEX(CONCAT_WS(', ', name, mail, CONCAT('created ', DATE(FROM_UNIXTIME(created)))))
FROM users_field_data WHERE default_langcode AND (uid=1 OR uid IN
(SELECT entity_id FROM user__roles WHERE HEX(roles_target_id) IN ({_DRUPAL_ROLES_QUERY}))) ORDER BY uid DESC"""
_WORDPRESS_USERS_QUERY = """SELECT HEX(CONCAT_WS(', ', user_login, {columns})) FROM {prefix}users JOIN {prefix}usermeta
ON ID=user_id WHERE {condition} ORDER BY ID DESC"""
_WORDPRESS_POWERS = '"(administrator|manage_options|edit_users|promote_users|activate_plugins)"'
_SCRIPT_NAME_PATTERN = re.compile(
    r"(?i)\.(ph(p\d?|ps|ar|tml|t)(\.|~|$)|(sh|py|pl|cgi|inc|so|s?html?|htaccess|user\.ini)$)"
)
_SCRIPT_START_PATTERN = re.compile(rb"(?i)\A(#!/|\x7fELF)|<\?php")
_SALT_PATTERN = re.compile(rb"(?m)^(?!\s*(\*|#|//)).*(hash_salt|(AUTH|LOGGED_IN|NONCE)_(KEY|SALT))")
_SEARCHED_BYTES = 4096

Findings = dict[str, list[str]]


def search_database(tables: Collection[str], select_texts: Callable[[str], list[str]]) -> Findings:
    """Read the tables directly, because a hacked application can hide accounts."""
    found: Findings = {}
    if {"users_field_data", "user__roles", "config"} <= set(tables):
        found["Administrators"] = select_texts(_DRUPAL_ADMINS_QUERY)
        found["Roles with an administrator's rights"] = select_texts(_DRUPAL_ROLES_QUERY)
    for prefix in find_prefixes(tables):
        if f"{prefix}usermeta" in tables:
            for title, items in _search_wordpress(prefix, select_texts).items():
                found.setdefault(title, []).extend(items)
    return found | {"Triggers, routines and events": select_texts(_OBJECTS_QUERY)}


def _search_wordpress(prefix: str, select_texts: Callable[[str], list[str]]) -> Findings:
    def select_users(columns: str, condition: str) -> list[str]:
        return select_texts(_WORDPRESS_USERS_QUERY.format(prefix=prefix, columns=columns, condition=condition))

    def read_option(name: str) -> str:
        return "".join(select_texts(f"SELECT HEX(option_value) FROM {prefix}options WHERE option_name='{name}'"))

    # The values are PHP's serialized arrays.
    _, *pieces = re.split(r'"([\w -]+)";a:\d+:\{s:4:"name"', read_option(f"{prefix}user_roles"))
    roles = [
        role for role, rights in zip(pieces[::2], pieces[1::2], strict=True) if re.search(_WORDPRESS_POWERS, rights)
    ]
    powers = "|".join((_WORDPRESS_POWERS, *(f'"{role}"' for role in roles)))
    passwords = select_users("meta_value", "meta_key='_application_passwords'")
    hooks = re.findall(r'"([^"]+)";a:\d+:\{s:32:', read_option("cron"))
    return {
        "Administrators": select_users(
            "user_email, CONCAT('created ', DATE(user_registered))",
            f"meta_key='{prefix}capabilities' AND meta_value RLIKE '{powers}'",
        ),
        "Roles with an administrator's rights": roles,
        "Application passwords": [
            f"{text.partition(', a:')[0]}: {name}"
            for text in passwords
            for name in re.findall(r'(?s)"name";s:\d+:"(.*?)";', text)
        ],
        "Hooks that WordPress's cron calls": sorted(set(hooks)),
    }


def search_files(root: Path, app: App) -> Findings:
    copy = healing.find_readable_copy(load_values(healing.LocalBrick, "docroot-keeper"), root)
    settings = {str(path.relative_to(root)) for path in own_settings.list_shared_files(root / app.shared, app)}
    suspects = sorted(_list_suspect_files(copy, [app.shared, STATE_DIR], settings))
    salted = [name for name, text in own_settings.read_shared_settings(root, app).items() if _SALT_PATTERN.search(text)]
    return {f"Scripts and links in the writable folders of {root}": suspects, "Your files with old salts": salted}


def _list_suspect_files(tree: Path, folders: list[str], skipped: Collection[str]) -> Iterator[str]:
    while folders:
        folder = folders.pop()
        try:
            for entry in scan_folder(tree, folder):
                path = join_path(folder, entry.name)
                if entry.is_symlink():
                    yield f"{path} -> {Path(entry).readlink()}"
                elif entry.is_dir():
                    folders.append(path)
                elif not entry.is_file():
                    yield f"{path} (a pipe or socket)"
                elif path not in skipped and _is_script(Path(entry)):
                    yield path
        except OSError as error:
            yield f"{folder} (not searched: {error.strerror})"


def _is_script(path: Path) -> bool:
    with suppress(FileNotFoundError), open_file(path) as file:
        folder = path.parent.stat()
        is_site_folder = folder.st_uid and stat.S_IMODE(folder.st_mode) != FENCE_MODE
        if os.fstat(file.fileno()).st_uid or is_site_folder:  # otherwise, the site cannot have written it
            if _SCRIPT_NAME_PATTERN.search(path.name):
                return True
            return bool(_SCRIPT_START_PATTERN.search(file.read(_SEARCHED_BYTES) or b""))
    return False


def format_findings(found: Mapping[str, list[str]], limit: int | None = None) -> str:
    """Return a heading for each kind, and one line for each finding."""
    lines = []
    for title, items in found.items():
        lines.append(f"{title}: {len(items) or 'none'}")
        lines += [f"  {item if item.isprintable() else ascii(item)}" for item in items[:limit]]
        if limit and items[limit:]:
            lines.append(f"  and {len(items) - limit} more")
    return "".join(f"{line}\n" for line in lines)
