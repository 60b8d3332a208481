"""The supported applications, and where each keeps its code, settings and uploads.

The cluster needs to know nothing else about an application. A release's application is detected from its files.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path

SCRIPTS_DIR = "/usr/local/lib/webha"


@dataclass(frozen=True)
class App:
    """The file layout of a supported application.

    Paths of code are relative to the served directory. Paths that all releases share are relative to the docroot.
    """

    name: str
    title: str
    sign: str  # file that identifies the application's code and contains its version
    version: str  # regular expression with one group that extracts the version; empty if there is no version
    shared: str  # top-level directory of the docroot that belongs to no release
    # Symlinks in a release, each mapped to its target in the shared directory (empty: that directory itself).
    links: Mapping[str, str] = field(hash=False)
    settings: str  # settings file that a deploy writes
    uploads: str
    writable: tuple[str, ...]  # directories that the web server may write to
    docroots: tuple[str, ...] = ("", "web", "docroot")  # candidates for a project's served directory
    needs: tuple[str, ...] = ()  # other paths that a complete release has in its served directory
    beside: tuple[str, ...] = ()  # paths that a complete release has at the top of the project
    left: tuple[str, ...] = ()  # files of an archive that are specific to its origin and are dropped
    made: tuple[str, ...] = ()  # upload subdirectories that the application regenerates
    login: str = ""  # path of the login page
    admin_page: str = ""  # a path that loads the administration's code without a login
    added: tuple[str, ...] = ()  # code directories where administrators add extensions
    core: str = ""  # regular expression for the names in the "added" directories that belong to core
    bare: str = ""  # regular expression for the names of archives that contain only core
    own: tuple[str, ...] = ()  # the links to the owner's own settings files in the shared directory
    # Script that updates the database and toggles maintenance mode (JSON on standard input); empty if there is none.
    program: str = ""
    package: str = ""  # Debian package used if no archive is configured; its code is in /usr/share/PACKAGE
    tables: bool = True  # true if the application cannot run without a database
    made_of: tuple[str, ...] = ()  # other top-level directories of the application's code
    entry_points: str = ""  # regular expression for the application's own top-level scripts; empty: all are the owner's
    # Folders that well-known extensions write to, each with its kind (webha_node.site.writable).
    extension_folders: Mapping[str, str] = field(default_factory=dict, hash=False)
    variant_of: str = ""  # the application whose scripts and Apache rules this layout uses
    core_dir: str = ""  # where a variant keeps that application's code, with a trailing slash
    # An empty file at the top of each release, for a layout that may also be deployed as plain PHP.
    marker: str = ""

    @property
    def family(self) -> str:
        """The name of the application, whatever its layout."""
        return self.variant_of or self.name

    @property
    def uploads_url(self) -> str:
        """The path of the uploads, relative to the served directory."""
        return next(
            (link for link, target in self.links.items() if f"{self.shared}/{target}" == self.uploads), self.uploads
        )


DRUPAL = App(
    name="drupal",
    title="Drupal",
    sign="core/lib/Drupal.php",
    version=r"const VERSION = '([0-9A-Za-z][0-9A-Za-z.+~-]{0,31})'",
    shared="sites",
    links={"sites": ""},
    settings="sites/default/settings.php",
    uploads="sites/default/files",
    writable=("sites/default/files", "sites/default/config_sync"),
    needs=("core",),
    beside=("vendor",),
    made=("php", "css", "js", "styles"),
    added=("modules", "profiles", "themes", "libraries"),
    login="user/login",
    program=f"{SCRIPTS_DIR}/drupal-update.php",
    made_of=("recipes",),
    entry_points=r"(index|update|autoload|autoload_runtime)\.php",
)
# The shared directory of the next two starts with a dot, so its files are served only through the symlinks.
WORDPRESS = App(
    name="wordpress",
    title="WordPress",
    sign="wp-includes/version.php",
    version=r"\$wp_version = '([0-9A-Za-z][0-9A-Za-z.+~-]{0,31})'",
    shared=".webha-site",
    links={
        "wp-config.php": "wp-config.php",
        "wp-config.local.php": "wp-config.local.php",
        "wp-content/uploads": "uploads",
    },
    own=("wp-config.local.php",),
    settings=".webha-site/wp-config.php",
    uploads=".webha-site/uploads",
    writable=(".webha-site/uploads",),
    docroots=("", "web", "docroot", "public"),
    needs=("wp-admin", "wp-includes", "wp-settings.php"),
    left=("wp-config.php",),
    added=("wp-content/plugins", "wp-content/mu-plugins", "wp-content/themes", "wp-content/languages"),
    core=r"akismet|hello\.php|index\.php|twenty[a-z]+",
    bare=r"debian:.*|wordpress-\d[\d.]*\.tar\.gz",
    login="wp-login.php",
    admin_page="wp-admin/admin-ajax.php?action=webha",
    program=f"{SCRIPTS_DIR}/wordpress-update.php",
    package="wordpress",
    entry_points=(
        r"(index|xmlrpc|wp-(activate|blog-header|comments-post|config[^/]*|cron|links-opml|load|login|mail|settings"
        r"|signup|trackback))\.php"
    ),
    extension_folders={
        f"wp-content/{name}": kind
        for kind, names in {
            "public": ("gallery", "uploads-webpc", "webp-express", "ewww"),
            "private": ("wflogs", "nfwlog"),
            "cache": ("cache", "et-cache", "litespeed"),
            "backups": (
                *("updraft", "ai1wm-backups", "backups-dup-lite", "backups-dup-pro", "wpvividbackups"),
                *("upgrade", "upgrade-temp-backup"),  # WordPress's own folders for unpacking archives
            ),
        }.items()
        for name in names
    },
)
# WordPress as a Composer project (roots.io/bedrock).
BEDROCK = replace(
    WORDPRESS,
    name="bedrock",
    title="Bedrock",
    variant_of=WORDPRESS.name,
    core_dir="wp/",
    marker=".webha-bedrock",
    sign=f"wp/{WORDPRESS.sign}",
    links={
        "wp-config.php": "bedrock-config.php",
        "wp-config.local.php": "wp-config.local.php",
        "../.env": ".env",
        "../.env.local": ".env.local",
        "app/uploads": "uploads",
    },
    own=("wp-config.local.php", "../.env", "../.env.local"),
    settings=".webha-site/bedrock-config.php",
    docroots=("web",),
    needs=("wp",),
    beside=("vendor", "config/application.php"),
    left=("wp-config.php", "wp/wp-config.php"),
    added=tuple(path.replace("wp-content", "app") for path in WORDPRESS.added),
    bare=r"(?!)",  # every release is a complete project
    login=f"wp/{WORDPRESS.login}",
    admin_page=f"wp/{WORDPRESS.admin_page}",
    package="",
    extension_folders={path.replace("wp-content", "app"): kind for path, kind in WORDPRESS.extension_folders.items()},
)
PHP = App(
    name="php",
    title="PHP",
    sign="index.php",
    version="",
    shared=".webha-site",
    links={"webha.php": "webha.php", "files": "files"},
    settings=".webha-site/webha.php",
    uploads=".webha-site/files",
    writable=(".webha-site/files",),
    docroots=("", "web", "docroot", "public"),
    left=("webha.php",),
    tables=False,
)
APPS: Mapping[str, App] = {app.name: app for app in (DRUPAL, WORDPRESS, BEDROCK, PHP)}


def detect_app_from_paths(paths: Iterable[str], expected: App | None = None) -> tuple[App, str] | None:
    """Detect the application and its served directory from the file paths of a project.

    An application with a marker is detected only if the project has that file, or if it is the ``expected`` one.
    Return None if there is no index.php.
    """
    existing_paths = frozenset(paths)
    return _detect_app(lambda path: path in existing_paths, expected)


def detect_app_in_directory(directory: Path, expected: App | None = None) -> tuple[App, str] | None:
    """Detect the application in a directory; return it with its served subdirectory, or None."""
    return _detect_app(cache(lambda path: (directory / path).is_file()), expected)


def _detect_app(has_file: Callable[[str], bool], expected: App | None) -> tuple[App, str] | None:
    for app in APPS.values():
        if app.marker and not has_file(app.marker) and app is not expected:
            continue
        for docroot in app.docroots:
            if has_file(join_docroot_path(docroot, "index.php")) and has_file(join_docroot_path(docroot, app.sign)):
                return app, docroot
    return None


def join_docroot_path(docroot: str, name: str) -> str:
    """Return the project-relative path of a file in the served directory ``docroot``."""
    return "/".join(filter(None, (docroot, name)))
