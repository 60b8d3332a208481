"""Import an existing site: its dump into an empty database, and its uploads onto the volume.

This runs on the active node, where the site writes. The checksums of imported files are recorded on the volume, so that
nothing is imported twice. A marker table exists while the database is being imported; after an interruption, the
database is emptied and the import starts again.
"""

import json
import re
import subprocess
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path

from webha_node.site import apps, layout
from webha_node.site.application import Application
from webha_node.site.own_settings import has_managed_header, is_managed_file
from webha_node.site.transfer import local_settings, table_prefix, upload_staging
from webha_node.sql import database, import_checks, sequences, system_versioning
from webha_node.sql.collations import make_collation_mapper
from webha_node.sql.dump import rewrite_dump
from webha_node.sql.login import Login, open_temporary_login
from webha_node.sql.transactions import group_inserts
from webha_node.system.disk_space import require_free_space
from webha_node.system.files import read_text_or_empty, rewrite_keeping_permissions, write_atomically
from webha_node.system.hints import OptionHint, TaskHint
from webha_node.system.refusal import ChangeError, ChangeRefusedError
from webha_node.web import object_cache
from webha_node.web.account import find_account

IMPORT_RECORD_FILE = ".webha-releases/imported.json"
# The session settings that mysqldump writes first. Dumps without them (--compact, DBeaver) still rely on them: 0 stays
# 0 in an AUTO_INCREMENT column, and tables can come in any order.
SESSION_INIT_SQL = "SET SESSION sql_mode='NO_AUTO_VALUE_ON_ZERO', foreign_key_checks=0"
_UNSUPPORTED_SYNTAX_HINT = (
    "Only another server or version supports this: change it there, and dump again without a compatibility mode"
)
# Advice for a statement that MariaDB refuses, by error number.
HINTS_BY_ERROR = dict.fromkeys(import_checks.ACCESS_DENIED_ERRORS, import_checks.OTHER_DATABASE_HINT) | {
    "1146": (
        "The dump has only a part of the database, or a sequence behind its table, as phpMyAdmin writes it: "
        "dump all of it, with mariadb-dump"
    ),
    "4089": "phpMyAdmin writes sequences as tables: dump with mariadb-dump",
    "1305": "The dump lacks functions or procedures: dump again with --routines",
    "1064": _UNSUPPORTED_SYNTAX_HINT,
    "1901": _UNSUPPORTED_SYNTAX_HINT,
}
# phpMyAdmin drops columns that it does not know
_DEFAULT_HINT = "If another program than mysqldump made the dump, make it with that"
INSTALL_MARKER_TABLE = "webha_installing"  # marker table that exists while the installer is running
IMPORT_MARKER_TABLE = "webha_importing"  # marker table that exists until the import is complete
PRIVATE_DIR = "private"  # beside the uploads; Apache never serves it
SETTINGS_INCLUDE = """
// Added by pyinfra-webha (tasks/import_site.py): this cluster's database and addresses.
include $app_root . '/' . $site_path . '/settings.webha.php';
"""


def read_import_checksums(root: Path) -> dict[str, str]:
    """Return the checksums of completed imports, under the keys ``database`` and ``files``."""
    record = json.loads(read_text_or_empty(root / IMPORT_RECORD_FILE).strip("\0") or "{}")  # blank after a power cut
    return {str(key): str(value) for key, value in record.items()}


def record_import(root: Path, kind: str, checksum: str) -> None:
    """Record the checksum of a completed import of ``database``, ``files`` or ``private``."""
    (root / IMPORT_RECORD_FILE).parent.mkdir(mode=0o755, exist_ok=True)
    write_atomically(root / IMPORT_RECORD_FILE, json.dumps(read_import_checksums(root) | {kind: checksum}))


def forget_imports(root: Path, *kinds: str) -> None:
    """Let the same files be imported again, because what they brought has been replaced."""
    if checksums := read_import_checksums(root):
        remaining = {kind: checksum for kind, checksum in checksums.items() if kind not in kinds}
        write_atomically(root / IMPORT_RECORD_FILE, json.dumps(remaining))


def is_importing(database_name: str) -> bool:
    return _count_tables(database_name, IMPORT_MARKER_TABLE) > 0


def begin_import(database_name: str) -> None:
    """Empty the database, and mark it as being imported into."""
    database.drop_all_objects(database_name)
    # USE: binary logs are filtered by database
    database.run_sql(f"USE `{database_name}`; CREATE TABLE `{IMPORT_MARKER_TABLE}` (id INT PRIMARY KEY)")


def import_database(
    application: Application,
    path: Path,
    checksum: str,
    adapt: Callable[[], None] | None = None,
    *,
    salts: Mapping[str, str] | None = None,
    accepts_damage: bool = False,
) -> None:
    """Import a plain or gzipped dump into the empty database, run pending updates, and print a summary.

    The client logs in with the site's own account. A foreign dump therefore cannot change anything outside that
    database, and its views, triggers and routines later run with that account's privileges. ``adapt`` may change the
    data before the site's code works with it. ``salts`` are WordPress's on the old server. Raises ChangeError.
    """
    database_name = application.site.database
    if _count_tables(database_name, INSTALL_MARKER_TABLE) > 0:
        raise ChangeRefusedError(
            f"the installation of a site into the database {database_name} has not finished: run {TaskHint('drupal')}"
        )
    if _count_tables(database_name) > 0 and not is_importing(database_name):
        raise ChangeRefusedError(
            f"the database {database_name} is not empty any more, and a dump can only be imported into an empty one"
        )
    begin_import(database_name)
    with open_temporary_login(application.site.user, find_account(application.root)) as login:
        database.unlock_account(application.site.user)  # an interrupted restore leaves it locked
        value_warnings = _load_foreign_dump(database_name, path, login)
        sequences.convert_tables_to_sequences(database_name, login)
        damage = [*value_warnings, *import_checks.find_view_and_trigger_problems(database_name, login)]
        if damage and not accepts_damage:
            begin_import(database_name)
            raise ChangeError(
                f"the dump was not imported: {'; '.join(damage)}. To accept that, add {OptionHint('force', True)}"
            )
        messages = [*import_checks.describe_imported_objects(database_name, IMPORT_MARKER_TABLE), *damage]
        if detect_current_app(application.root).family == apps.WORDPRESS.name:
            messages += _adopt_wordpress_settings(application.root, database_name, login, salts)
    _add_settings_include(application.root)
    object_cache.empty_cache(application.root)
    if adapt:
        adapt()
        object_cache.empty_cache(application.root)
    release = layout.get_current_release(application.root) or ""
    check = application.check_database(release)
    if check.wrong:
        raise ChangeError("the code does not run with this database: " + "; ".join(check.wrong))
    if check.updates:
        print(f"{len(check.updates)} updates of the database")
        application.run_database_updates(release)
    application.rebuild_caches(release)
    database.run_sql(f"USE `{database_name}`; DROP TABLE `{IMPORT_MARKER_TABLE}`")
    record_import(application.root, "database", checksum)
    print("\n".join(messages))


def _adopt_wordpress_settings(
    root: Path, database_name: str, login: Login, salts: Mapping[str, str] | None
) -> list[str]:
    """Make the site use the dump's table prefix and its old server's salts, and return messages."""
    app, tables = detect_current_app(root), database.run_sql(f"SHOW TABLES FROM `{database_name}`").splitlines()
    messages = table_prefix.adopt_prefix(root, app, tables)
    if salts:
        query = f"SELECT option_value FROM `{table_prefix.read_prefix(root, app)}options` WHERE option_name='siteurl'"
        messages.append(local_settings.keep_salts(root, app, salts, login.run_sql(query, database_name).strip()))
    return messages


def get_uploads_dir(root: Path, *, private: bool) -> Path:
    uploads_dir = root / detect_current_app(root).uploads
    return uploads_dir.with_name(PRIVATE_DIR) if private else uploads_dir


def prepare_uploads_dir(root: Path, *, private: bool) -> Path:
    """Return the folder of the public or the private files. The latter is created, and Drupal is told about it."""
    uploads_dir = get_uploads_dir(root, private=private)
    if private:
        uploads_dir.mkdir(mode=0o750, exist_ok=True)
        # The first release may have brought some of them, owned by root.
        subprocess.run(["chown", "-RP", f"{find_account(root).user}:", uploads_dir], check=True)
        _set_private_path(root, str(uploads_dir.relative_to(root)))
    return uploads_dir


def _set_private_path(root: Path, folder: str) -> None:
    path, line = root / apps.DRUPAL.settings, f"$settings['file_private_path'] = '{folder}';"
    if is_managed_file(path):
        path = path.with_name("settings.local.php")
    if not path.exists() or line not in path.read_text(errors="surrogateescape").splitlines():
        local_settings.append_php(path, find_account(root).user, [line])
        print(f"file_private_path is set in {path}")


def import_uploads(
    root: Path,
    archive: Path,
    checksum: str,
    files: int | None = None,
    *,
    private: bool = False,
    unpacked_bytes: int = 0,
) -> None:
    """Unpack an archive of uploads, owned by the web server, without overwriting files that have content.

    ``files`` is the expected number of files. If a different number arrives on the volume, none is imported and
    ChangeError is raised. Raises LayoutError if a member of the archive points outside its directory.
    """
    uploads_dir, owner = root / detect_current_app(root).uploads, find_account(root).user
    is_repeated = checksum in read_import_checksums(root).values()
    if not is_repeated and not (uploads_dir.parent / upload_staging.get_staging_name(checksum)).is_dir():
        require_free_space({root: unpacked_bytes}, "the import")  # the archive may be on the disk of a brick
    uploads_dir = prepare_uploads_dir(root, private=private)
    print(upload_staging.import_archive(archive, checksum, uploads_dir, owner, files, only_repairs=is_repeated))
    record_import(root, "private" if private else "files", checksum)


def _load_foreign_dump(database_name: str, path: Path, login: Login) -> list[str]:
    """Rewrite and load the dump, and return messages about the values that MariaDB altered."""
    with tempfile.TemporaryFile() as warnings, database.open_dump(path) as lines:
        rewritten_lines = system_versioning.rewrite_row_end_timestamps(
            rewrite_dump(lines, make_collation_mapper()), system_versioning.query_max_timestamp()
        )
        command = (*login.words, "--show-warnings", f"--init-command={SESSION_INIT_SQL}", database_name)
        problem = database.load_dump(
            rewritten_lines, command, login.environment, warnings, set_transactions=group_inserts
        )
        if problem:
            error_match = re.match(r"ERROR (\d+) ", problem)
            hint = f". {HINTS_BY_ERROR.get(error_match[1], _DEFAULT_HINT)}" if error_match else ""
            raise ChangeError(f"the dump could not be imported: {problem}{hint}")
        warnings.seek(0)
        return import_checks.describe_changed_values(warnings)


def _add_settings_include(root: Path) -> None:
    """Append an include of the cluster's settings to a foreign settings.php (Drupal only).

    The rest of the file is left unchanged.
    """
    if detect_current_app(root) is not apps.DRUPAL:
        return
    path = root / apps.DRUPAL.settings
    text = path.read_text(errors="surrogateescape")
    if has_managed_header(text) or any(_is_settings_include(line) for line in text.splitlines()):
        return
    has_closing_tag = text.rstrip().endswith("?>")
    rewrite_keeping_permissions(path, text.rstrip() + ("\n<?php" if has_closing_tag else "") + "\n" + SETTINGS_INCLUDE)


def _is_settings_include(line: str) -> bool:
    return "settings.webha.php" in line and not line.lstrip().startswith(("#", "*", "//"))


def _count_tables(database_name: str, table: str = "") -> int:
    table_filter = f" AND table_name='{table}'" if table else ""
    query = f"SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='{database_name}'{table_filter}"
    return int(database.run_sql(query))


def detect_current_app(root: Path) -> apps.App:
    release = layout.get_current_release(root)
    return apps.DRUPAL if release is None else layout.detect_app(layout.get_release_dir(root, release))
