"""The site's database, settings and installation (the document's §2.5)."""

import re
from collections.abc import Iterable, Sequence

from pyinfra.api.exceptions import OperationError
from pyinfra.context import host

from webha.galera.datadir import MARK
from webha.galera.facts import SQL, STATEMENTS
from webha.ground import shell
from webha.ground.forms import all_of
from webha.machine.facts import Directories, Files
from webha.machine.operations import Commands, File, place, place_new
from webha.run.ending import say_at_end
from webha.run.looks import operation, read_or_refuse
from webha.site.decisions import IMPORT_CUT, TAKEN, to_install
from webha.site.facts import Drupal
from webha.site.state import IMPORTING, INSTALLING, OTHERWISE, VALUES, Site
from webha_node.sql import native_password

_NAME = re.compile(r"[A-Za-z][A-Za-z0-9_]{0,31}")


def _check_names(*names: str) -> None:
    for name in names:
        if not _NAME.fullmatch(name):
            raise OperationError(
                f"{name!r} cannot be the name of a database or its user: use letters, digits and _, a letter first"
            )


_NO_PRIMARY = "the database is not in a reachable primary component; run tasks/galera.py first"


def _not_given(site: Site, database: str, user: str, hashed: str) -> str:
    """Say what keeps the site's database and account from being made; empty where nothing does."""
    if not site.primary:
        return _NO_PRIMARY
    if site.taken:
        return TAKEN.format(site.tables)
    if site.password_hash == OTHERWISE:
        return (
            f"MariaDB's account {user}@localhost does not log in with a native password (SHOW CREATE USER): name another "
            "drupal_db_user, or give it mysql_native_password"
        )
    known = (None, site.password_hash, *site.other_hashes)
    if site.password_hash is not None and hashed not in known and not site.ours:
        return (
            f"MariaDB's account {user}@localhost has another password, and the database {database} was not made by pyinfra-webha: "
            "write the password in use into secrets/drupal_db_password, or set another drupal_db and drupal_db_user"
        )
    return ""


@operation()
def database(database: str, user: str, password: str, root: str) -> Commands:
    """Own the database, the local account with this password, and its privileges on that database; for one node only.

    Compares hashes, so a changed password is set and an unchanged one is not; the former one stays beside it until
    :func:`password_alone`, for the site knows no other one yet. The password goes to MariaDB over its
    standard input. A database of ours carries a mark; one of a cluster of before the mark is given it. Refuses while the node
    is no Synced member, and where the account of a database that is not proved ours has another password.
    """
    _check_names(database, user)
    site = host.get_fact(Drupal, root=root, database=database, user=user)
    hashed = native_password(password)
    if site is None or (words := _not_given(site, database, user, hashed)):
        raise shell.RefusedError(_NO_PRIMARY if site is None else words)
    statements = []
    if not site.database:
        statements.append(
            f"CREATE DATABASE `{database}` CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci COMMENT '{MARK}'"
        )
    elif site.ours and not site.made:
        statements.append(f"ALTER DATABASE `{database}` COMMENT '{MARK}'")
    if site.password_hash is None:
        statements.append(f"CREATE USER '{user}'@localhost IDENTIFIED BY PASSWORD '{hashed}'")
    elif hashed not in (site.password_hash, *site.other_hashes):
        all_of_them = (site.password_hash, *site.other_hashes, hashed)
        both = " OR ".join(f"mysql_native_password USING '{one}'" for one in all_of_them)
        statements.append(f"ALTER USER '{user}'@localhost IDENTIFIED VIA {both}")
    if not site.privileges:
        statements.append(f"GRANT ALL PRIVILEGES ON `{database}`.* TO '{user}'@localhost")
    if not statements:
        host.noop(f"database {database} and its user exist")
        return
    yield shell.script(STATEMENTS, stdin=";\n".join(statements) + ";")


SEEN = 6  # seconds after which every node's PHP runs another settings.php: opcache looks every two


@operation()
def password_alone(database: str, user: str, password: str, root: str) -> Commands:
    """Own that the account has no other password than this one, once every node's settings have it. Does nothing where it has none."""
    site = host.get_fact(Drupal, root=root, database=database, user=user)
    if site is None or not site.primary:
        yield shell.refusal(_NO_PRIMARY)
    elif not site.other_hashes or not site.ours:
        host.noop("the account has one password")
    else:
        statement = f"ALTER USER '{user}'@localhost IDENTIFIED BY PASSWORD '{native_password(password)}';"
        yield shell.script(f"sleep {SEEN}; {STATEMENTS}", stdin=statement)


@operation()
def writable_directories(paths: Iterable[str], owner: str = "www-data") -> Commands:
    """Own that the directories exist and belong to the web server (mode 2775); what is in them is left alone."""
    wanted = all_of(paths)
    state = read_or_refuse(Directories, "cannot read the state of " + ", ".join(wanted), paths=wanted)
    different = [path for path in wanted if state[path] != f"2775 {owner}:{owner}"]
    if not different:
        host.noop("the folders exist and are writable")
        return
    for path in different:
        yield shell.script('mkdir -p "$1"; chown "$2:$2" "$1"; chmod 2775 "$1"', path, owner)


@operation()
def local_cache(path: str) -> Commands:
    """Own the directory of Drupal's compiled templates on this node, made from its tmpfiles.d entry. Does nothing where it is."""
    state = read_or_refuse(Directories, f"cannot read the state of {path}", paths=(path,))
    if state[path] != "750 www-data:www-data":
        yield shell.run("systemd-tmpfiles", "--create", "/etc/tmpfiles.d/webha-drupal.conf")
    else:
        host.noop(f"{path} is as it should be")


# Under a lock and with a table of ours as mark: the installer of a killed run is waited for, what it finished is not
# done again, and only a database that our own installer left half filled is emptied.
_INSTALL = f"""
database=$1 installer=$2
configuration=$(cat)
exec 9>/run/webha-install.lock; flock -w 3600 9
tables=$({SQL} "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='$database'")
mark=$({SQL} "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='$database' AND table_name='{INSTALLING}'")
importing=$({SQL} "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema='$database' AND table_name='{IMPORTING}'")
if [ "$importing" = 1 ]; then echo "refused: {IMPORT_CUT}" >&2; exit 1; fi
if [ "$tables" -gt 0 ] && [ "$mark" = 0 ]; then exit 0; fi
if [ "$mark" = 1 ]; then {SQL} "DROP DATABASE $database; CREATE DATABASE $database CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci COMMENT '{MARK}'"; fi
{SQL} "CREATE TABLE $database.{INSTALLING} (id INT PRIMARY KEY)"
printf '%s' "$configuration" | timeout 3600 runuser -u www-data -- php -d memory_limit=512M "$installer" >&2
{SQL} "DROP TABLE $database.{INSTALLING}"
"""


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
) -> Commands:
    """Own settings.php, unless it is somebody's own, and with ``install`` that a site is installed; for one node only.

    Beside a settings.php that does not say that it is ours ``values`` are put, and the run ends with the line that includes
    them; the site is its owner's then, and nothing is installed (None: the application has no such line). While the installer works settings.php answers every web
    request with 503 (``closed_settings``): a page served meanwhile would leave a cached 404 behind. ``configuration``, JSON
    with the administrator's password, reaches the installer on standard input. Never installs over tables; refuses where
    a reachable Primary cannot tell, and where the volume holds a site whose database is gone, until ``confirm`` was said (None: it was).

    Beside settings of ours each of ``looked_for`` is made where there is none; it is the owner's from then on.
    """
    _check_names(database, user)
    state = host.get_fact(Drupal, root=root, database=database, user=user)
    verdict = to_install(state, confirm if install else None)
    foreign = state is not None and state.settings == "foreign"
    if foreign and values is not None and state is not None and not state.included:
        say_at_end(
            f"{settings.path} is your own and stays. For this cluster's database and addresses put at its end:\n"
            f"    include $app_root . '/' . $site_path . '/{VALUES}';"
        )
    wanted = (values or settings) if foreign else settings
    beside = () if foreign else looked_for
    files = host.get_fact(Files, paths=(wanted.path, *(one.path for one in beside)))
    if files is None or verdict.action == "refuse":
        raise shell.RefusedError(verdict.reason if verdict.action == "refuse" else f"cannot read {wanted.path}")
    missing = [one for one in beside if not files[one.path].exists]
    yield from map(place_new, missing)
    if verdict.action == "install" and install:
        yield place(closed_settings)
        yield shell.script(_INSTALL, database, installer, stdin=configuration)
        yield place(settings)
    elif foreign and values is None:
        host.noop(verdict.reason)
    elif wanted.differs(files[wanted.path]):
        yield place(wanted)
    elif not missing:
        host.noop(
            verdict.reason if verdict.action == "nothing" else "settings are in place; the web installer is left to you"
        )
