"""What an application is to the cluster: where its code, its settings and its uploads lie. All else of it is its own.

A release is known by what lies in it, so that nothing has to be told which application it is.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

PROGRAMS = "/usr/local/lib/webha"


@dataclass(frozen=True)
class App:
    """An application. Paths are relative: of code to the folder that is served, of what all releases share to the docroot."""

    name: str
    title: str
    sign: str  # the file by which code is known to be its, which says its version
    version: str  # regular expression with one group; empty: it says none
    shared: str  # the folder at the docroot's top that belongs to no release
    # Places in a release that lead to it, each with the place there (empty: itself).
    links: Mapping[str, str] = field(hash=False)
    settings: str  # what a deploy writes
    uploads: str
    writable: tuple[str, ...]  # what the web server may write
    docroots: tuple[str, ...] = ("", "web", "docroot")  # where a project may have what is served
    needs: tuple[str, ...] = ()  # what else is there in a whole one
    beside: tuple[str, ...] = ()  # the same beside the served folder
    left: tuple[str, ...] = ()  # files of an archive that are the place's where it comes from
    made: tuple[str, ...] = ()  # uploads that it makes again by itself
    login: str = ""  # the page where somebody logs in
    added: tuple[str, ...] = ()  # folders of code where an administrator puts what is not the core's
    core: str = ""  # names there that are: a regular expression
    bare: str = ""  # the archives that have no others: the same
    own: tuple[str, ...] = ()  # settings of somebody's beside ours, in the shared folder
    # Brings its database to its code, closes and opens it (JSON on standard input); empty: nothing does.
    program: str = ""
    package: str = ""  # Debian's, which it is made of where no archive is named, in a folder of that name in /usr/share
    tables: bool = True  # it is not there without a database
    made_of: tuple[str, ...] = ()  # further folders of its code

    @property
    def uploads_url(self) -> str:
        """The path of the uploads below the served folder."""
        return next(
            (link for link, target in self.links.items() if f"{self.shared}/{target}" == self.uploads), self.uploads
        )

    @property
    def folders(self) -> tuple[str, ...]:
        """The folders at the top of what is served that are its own, and no owner's."""
        named = (self.shared, *self.links, *self.needs, *self.beside, *self.added, *self.made_of)
        return tuple(sorted({one.partition("/")[0] for one in named if not one.endswith(".php")}))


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
    program=f"{PROGRAMS}/drupal-update.php",
    made_of=("recipes",),
)
# Their shared folder begins with a dot, so that nobody gets anything of it but through the links.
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
    program=f"{PROGRAMS}/wordpress-update.php",
    package="wordpress",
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
APPS: Mapping[str, App] = {one.name: one for one in (DRUPAL, WORDPRESS, PHP)}


def recognised(names: Iterable[str]) -> tuple[App, str] | None:
    """Return the application whose code these paths of a project are, and its served folder; None: there is no index.php."""
    there = frozenset(names)
    for one in APPS.values():
        for docroot in one.docroots:
            if {inner(docroot, "index.php"), inner(docroot, one.sign)} <= there:
                return one, docroot
    return None


def of(release: Path) -> tuple[App, str] | None:
    """Return the same of a folder."""
    signs = {
        inner(docroot, name) for one in APPS.values() for docroot in one.docroots for name in ("index.php", one.sign)
    }
    return recognised(name for name in signs if (release / name).is_file())


def inner(docroot: str, name: str) -> str:
    """Return where a file of a served folder lies in its project."""
    return "/".join(filter(None, (docroot, name)))
