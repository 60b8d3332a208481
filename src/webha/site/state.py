"""State of the site as seen from one node: its application, database and releases."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from webha.ground.conversions import JsonSerializable
from webha_node.site import layout
from webha_node.site.apps import APPS
from webha_node.site.replacement import Replacement
from webha_node.site.transfer import importer
from webha_node.system.hints import TaskHint

INSTALLING_TABLE = importer.INSTALL_MARKER_TABLE  # marker table that exists while the installer runs
IMPORTING_TABLE = importer.IMPORT_MARKER_TABLE  # marker table that exists while a dump is imported
MARKER_TABLES = (INSTALLING_TABLE, IMPORTING_TABLE)
IMPORT_INTERRUPTED_MESSAGE = (
    f"an import of the site was interrupted: run {TaskHint('import_site')} again, with the same files"
)
NO_NATIVE_PASSWORD = "otherwise"  # replaces the hash if the account exists but has none


@dataclass(frozen=True)
class SiteState(JsonSerializable):
    """State of the site's code, settings and database, as seen from one node.

    A value of None means unknown. ``primary`` is true if the node is a Synced Galera member, ``database`` if the site's
    database exists, and ``privileges`` if the site's account has all privileges on it.
    """

    mounted: bool
    code: str | None  # none, partial (interrupted), complete or foreign (unmanaged files)
    release: str | None  # checksum recorded in the release marker on the volume
    primary: bool
    database: bool
    tables: int | None  # number of tables; None if no primary component can be queried
    installing: bool
    password_hash: str | None = field(repr=False)
    privileges: bool
    settings: str = "absent"  # settings.php: absent, ours (has the managed header) or foreign
    included: bool = False  # a foreign settings.php includes settings.webha.php
    made: bool = False  # the database has the comment that marks it as managed
    closed: bool = False  # settings.php answers with 503, as it does during installation
    unmarked: bool = False  # the release marker was on the volume and has disappeared
    writable: tuple[str, ...] = ()  # paths of code that the web server can write to
    other_hashes: tuple[str, ...] = field(default=(), repr=False)  # present during a password change
    version: str | None = None  # application version, if the release marker records one
    views: int = 0  # how many of the tables are views
    importing: bool = False  # a dump import is running or was interrupted
    app: str | None = None  # application that the settings file belongs to
    commit: str | None = None  # the git commit that the release was built from
    replacement: Replacement | None = None  # a restore or a copy that is running or was interrupted

    @property
    def interruption(self) -> str:
        """The reason why the site's data is incomplete, with the remedy; empty if it is complete."""
        if self.replacement:
            return self.replacement.describe()
        return IMPORT_INTERRUPTED_MESSAGE if self.importing else ""

    @property
    def is_installed(self) -> bool:
        """True if no installation is in progress and the tables exist, or the application needs none."""
        return (bool(self.tables) or not self.needs_tables) and not self.installing

    @property
    def needs_tables(self) -> bool:
        """True if the application cannot run without database tables."""
        return self.app is None or APPS[self.app].tables

    @property
    def is_managed(self) -> bool:
        """True if the database is known to be managed by this project.

        The proof is the database's marker comment. For clusters that predate the marker, it is a managed settings.php
        together with a managed release.
        """
        return self.made or (self.settings == "ours" and self.release is not None)

    @property
    def has_foreign_tables(self) -> bool:
        """True if the database has foreign tables, which a new managed settings.php would take over."""
        return (
            self.mounted
            and bool(self.tables)
            and not self.installing
            and not self.importing
            and not self.is_managed
            and self.settings == "absent"
        )

    @property
    def has_lost_tables(self) -> bool:
        """True if the volume holds a managed site that was once live, but its database has no tables."""
        was_live = self.settings == "ours" and not self.closed and (self.release is not None or self.unmarked)
        is_empty = self.tables == 0 and self.needs_tables and not self.installing and not self.replacement
        return self.mounted and self.code == "complete" and was_live and is_empty


CLUSTER_SETTINGS_FILE = "settings.webha.php"
# Entries allowed on an empty volume. The readiness check writes there until the release marker is gone.
EMPTY_VOLUME_PATTERN = r'"lost\+found|\.webha-.*"'
# settings.php contains this while the installer runs (templates/drupal/settings.php.j2).
MAINTENANCE_STATEMENT = "http_response_code(503)"


@dataclass(frozen=True)
class ReleaseState(JsonSerializable):
    """State of the releases on the volume, as seen from one node."""

    mounted: bool
    flat: bool  # the code is stored directly at the top of the volume
    running: str | None  # the active release; None if the layout is flat or there is no release
    placed: tuple[str, ...]  # completely unpacked releases, newest first
    dumped: tuple[str, ...]  # releases whose database was dumped when they were replaced
    before: str | None  # the release that the last change replaced
    schema: bool  # the last change modified the database
    unfinished: bool  # the last change was interrupted
    holds: bool  # this node has the virtual IP
    told: str | None  # the release that this node's Apache was last switched to
    here: tuple[str, ...] = ()  # complete releases on this node's local disk
    imported: tuple[str, ...] = ()  # checksums of the imported dump and uploads archive
    returned: bool = False  # the last change was a rollback that the user requested
    commands_due: bool = False  # the commands after the last update have not all succeeded
    same_program: tuple[str, ...] = ()  # releases that differ from the active one in static files at most
    same_schema: tuple[str, ...] = ()  # releases since which no update has changed the database
    undone: tuple[str, ...] = ()  # releases to which the last attempt to switch has failed
    edited: tuple[str, ...] = ()  # releases that the site's wp-admin has saved

    @property
    def is_local_copy_missing(self) -> bool:
        """True if the active release belongs on this node's local disk but is missing there."""
        return self.running is not None and self.running.endswith(layout.LOCAL_SUFFIX) and self.running not in self.here


def choose_active_node(volumes: Mapping[str, ReleaseState | None], default: str) -> str:
    """Return the node that has the virtual IP, or ``default`` if none is known to have it."""
    return next((name for name, volume in volumes.items() if volume is not None and volume.holds), default)
