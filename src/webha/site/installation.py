"""Operations for the site's database, settings and installation (§2.5 of the how-to)."""

import re
from collections.abc import Iterable, Sequence

from pyinfra.api.exceptions import OperationError
from pyinfra.context import host

from webha.galera.datadir import MANAGED_DATABASE_COMMENT
from webha.galera.facts import SQL_COMMAND, SQL_STDIN_COMMAND
from webha.ground import shell
from webha.ground.conversions import to_tuple
from webha.ground.scripts import load_script
from webha.ground.verdict import Action, Verdict
from webha.machine.facts import Directories, Files
from webha.machine.operations import Commands, File, build_write_command, build_write_if_absent_command
from webha.run.fact_cache import operation, read_or_refuse
from webha.run.summary import add_final_note
from webha.site.decisions import FOREIGN_TABLES_MESSAGE, decide_install
from webha.site.facts import SiteInstallation
from webha.site.state import (
    CLUSTER_SETTINGS_FILE,
    IMPORT_INTERRUPTED_MESSAGE,
    IMPORTING_TABLE,
    INSTALLING_TABLE,
    NO_NATIVE_PASSWORD,
    SiteState,
)
from webha_node.site.state_folders import REPLACEMENT_MARKER
from webha_node.system.hints import TaskHint
from webha_node.system.sites import FIRST_SITE, get_further_name
from webha_node.system.sql import hash_native_password
from webha_node.web.account import Account

_IDENTIFIER_PATTERN = re.compile(r"[A-Za-z][A-Za-z0-9_]{0,31}")


def _validate_identifiers(*names: str) -> None:
    for name in names:
        if not _IDENTIFIER_PATTERN.fullmatch(name):
            raise OperationError(
                f"{name!r} cannot be the name of a database or its user: use letters, digits and _, a letter first"
            )


_NO_PRIMARY_MESSAGE = f"the database is not in a reachable primary component; run {TaskHint('galera')} first"


def _describe_database_obstacle(site: SiteState, database: str, user: str, password_hash: str) -> str:
    """Return the reason why the database and its account cannot be set up, or an empty string."""
    if not site.primary:
        return _NO_PRIMARY_MESSAGE
    if site.has_foreign_tables:
        return FOREIGN_TABLES_MESSAGE.format(site.tables)
    if site.password_hash == NO_NATIVE_PASSWORD:
        return (
            f"MariaDB's account {user}@localhost does not log in with a native password (SHOW CREATE USER): "
            "name another site_database_user, or give it mysql_native_password"
        )
    known_hashes = (None, site.password_hash, *site.other_hashes)
    if site.password_hash is not None and password_hash not in known_hashes and not site.is_managed:
        return (
            f"MariaDB's account {user}@localhost has another password, and the database {database} was not made by "
            "pyinfra-webha: write the password in use into secrets/drupal_db_password, "
            "or set another site_database_name and site_database_user"
        )
    return ""


@operation()
def database(database: str, user: str, password: str, root: str) -> Commands:
    """Manage the site's database, its local account and its privileges. Run this on one node only.

    The password is compared by hash and set only if it has changed. The old password stays valid until
    :func:`revoke_old_passwords` runs, because the site does not know the new one yet. The password reaches MariaDB on
    standard input.

    A managed database carries a marker comment, which is added to databases that predate it. Refuses while the node is
    not a Synced member. Also refuses if the account has a different password and the database is not known to be
    managed.

    + database: name of the database
    + user: name of the account, which gets all privileges on the database
    + password: password of the account
    + root: mount point of the volume

    Example::

        database(database="drupal", user="drupal", password="s3cret", root="/var/www/html/drupal")
    """
    _validate_identifiers(database, user)
    site = read_or_refuse(SiteInstallation, _NO_PRIMARY_MESSAGE, root=root, database=database, user=user)
    password_hash = hash_native_password(password)
    if obstacle := _describe_database_obstacle(site, database, user, password_hash):
        raise shell.RefusedError(obstacle)
    statements = []
    if not site.database:
        statements.append(
            f"CREATE DATABASE `{database}` CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci COMMENT "
            f"'{MANAGED_DATABASE_COMMENT}'"
        )
    elif site.is_managed and not site.made:
        statements.append(f"ALTER DATABASE `{database}` COMMENT '{MANAGED_DATABASE_COMMENT}'")
    if site.password_hash is None:
        statements.append(f"CREATE USER '{user}'@localhost IDENTIFIED BY PASSWORD '{password_hash}'")
    elif password_hash not in (site.password_hash, *site.other_hashes):
        all_hashes = (site.password_hash, *site.other_hashes, password_hash)
        auth_clause = " OR ".join(f"mysql_native_password USING '{accepted_hash}'" for accepted_hash in all_hashes)
        statements.append(f"ALTER USER '{user}'@localhost IDENTIFIED VIA {auth_clause}")
    if not site.privileges:
        statements.append(f"GRANT ALL PRIVILEGES ON `{database}`.* TO '{user}'@localhost")
    if not statements:
        host.noop(f"database {database} and its user exist")
        return
    yield shell.build_script(SQL_STDIN_COMMAND, stdin=";\n".join(statements) + ";")


SETTINGS_PROPAGATION_SECONDS = 6  # until every node's PHP uses a changed settings.php; opcache checks every 2 s


@operation()
def revoke_old_passwords(database: str, user: str, password: str, root: str) -> Commands:
    """Remove all passwords but the current one from the site's database account.

    Run this once the site's settings contain the current password. Does nothing if the account has only one.

    + database: name of the site's database
    + user: name of the account
    + password: the password to keep
    + root: mount point of the volume
    """
    site = host.get_fact(SiteInstallation, root=root, database=database, user=user)
    if site is None or not site.primary:
        yield shell.build_refusal(_NO_PRIMARY_MESSAGE)
    elif not site.other_hashes or not site.is_managed:
        host.noop("the account has one password")
    else:
        statement = f"ALTER USER '{user}'@localhost IDENTIFIED BY PASSWORD '{hash_native_password(password)}';"
        yield shell.build_script(f"sleep {SETTINGS_PROPAGATION_SECONDS}; {SQL_STDIN_COMMAND}", stdin=statement)


@operation()
def writable_directories(paths: Iterable[str], owner: str = "www-data") -> Commands:
    """Ensure that directories exist with mode 2775 and belong to the web server.

    Their contents are left unchanged.

    + paths: absolute paths of the directories
    + owner: user and group that own them

    Example::

        writable_directories(paths=["/var/www/html/drupal/sites/default/files"])
    """
    directories = to_tuple(paths)
    state = read_or_refuse(Directories, paths=directories)
    to_fix = [path for path in directories if state[path] != f"2775 {owner}:{owner}"]
    if not to_fix:
        host.noop("the folders exist and are writable")
        return
    for path in to_fix:
        yield shell.build_script('mkdir -p "$1"; chown "$2:$2" "$1"; chmod 2775 "$1"', path, owner)


_FIRST_ACCOUNT = Account(FIRST_SITE)
_INSTALL_SCRIPT = f'run_sql() {{ {SQL_COMMAND} "$1"; }}\n' + load_script(
    "site/install_site",
    INSTALLING=INSTALLING_TABLE,
    IMPORTING=IMPORTING_TABLE,
    REFUSAL=IMPORT_INTERRUPTED_MESSAGE,
    COMMENT=MANAGED_DATABASE_COMMENT,
)


@operation()
def site(
    *,
    root: str,
    database: str,
    user: str,
    settings: File,
    closed_settings: File,
    values: File | None,
    installer: str,
    configuration: str,
    install: bool,
    confirm: str | None = None,
    looked_for: Sequence[File] = (),
    account: Account = _FIRST_ACCOUNT,
) -> Commands:
    """Manage the site's settings.php and optionally install the site. Run this on one node only.

    A settings.php without the managed header is left alone. In that case ``values`` is written beside it, the run ends
    by printing the line that includes it, and nothing is installed.

    While the installer runs, settings.php answers every web request with 503, because a page served at that time would
    leave a cached 404 behind.

    Never installs over existing tables. Refuses if no primary component can be queried. Also refuses, until confirmed,
    if the volume holds a site whose database is gone.

    + root: mount point of the volume
    + database: name of the site's database
    + user: name of the site's database account
    + settings: the managed settings file
    + closed_settings: the settings file that answers with 503, used during the installation
    + values: the file for a foreign settings.php to include, or None if the application has no such file
    + installer: path of the installer script on the node
    + configuration: JSON with the administrator's password, passed to the installer on standard input
    + install: whether to install the site if the database is empty
    + confirm: the value that ``--data confirm=`` must have, or None if the user has confirmed
    + looked_for: files created beside managed settings if they are missing; they are never overwritten
    + account: the Unix account that runs the installer

    Example::

        site(
            root="/var/www/html/drupal",
            database="drupal",
            user="drupal",
            settings=File("/var/www/html/drupal/sites/default/settings.php", settings_text),
            closed_settings=File("/var/www/html/drupal/sites/default/settings.php", maintenance_text),
            values=None,
            installer="/usr/local/lib/webha/drupal-install.php",
            configuration=json.dumps(installer_options),
            install=True,
        )
    """
    _validate_identifiers(database, user)
    state = host.get_fact(SiteInstallation, root=root, database=database, user=user)
    verdict = decide_install(state, confirm if install else None)
    if state is not None and state.interruption and get_further_name(root) and state.settings != "absent":
        # The other sites go on. This one still gets its settings, because the repair needs the current password.
        add_final_note(f"site {get_further_name(root)}: {state.interruption}")
        verdict = Verdict(Action.NOTHING, state.interruption)
    is_foreign = state is not None and state.settings == "foreign"
    if is_foreign and values is not None and state is not None and not state.included:
        add_final_note(
            f"{settings.path} is your own and stays. For this cluster's database and addresses put at its end:\n"
            f"    include $app_root . '/' . $site_path . '/{CLUSTER_SETTINGS_FILE}';"
        )
    desired_file = (values or settings) if is_foreign else settings
    extra_files = (File(f"{root}/{REPLACEMENT_MARKER}", ""), *(() if is_foreign else looked_for))
    if verdict.action == Action.REFUSE:
        raise shell.RefusedError(verdict.reason)
    files = read_or_refuse(Files, paths=(desired_file.path, *(file.path for file in extra_files)))
    missing = [file for file in extra_files if not files[file.path].exists]
    yield from map(build_write_if_absent_command, missing)
    if verdict.action == Action.INSTALL and install:
        yield build_write_command(closed_settings)
        yield shell.build_script(
            _INSTALL_SCRIPT, database, installer, str(account.bin_dir), *account.run_as, stdin=configuration
        )
        yield build_write_command(settings)
    elif is_foreign and values is None:
        host.noop(verdict.reason)
    elif desired_file.needs_update(files[desired_file.path]):
        yield build_write_command(desired_file)
    elif not missing:
        host.noop(
            verdict.reason
            if verdict.action == Action.NOTHING
            else "settings are in place; the web installer is left to you"
        )
