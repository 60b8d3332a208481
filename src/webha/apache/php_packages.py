"""The packages for the settings php_version and php_extensions, and the repository that supplies them."""

from collections.abc import Iterable, Iterator
from urllib.parse import urlsplit

from pyinfra.context import host

from webha.ground import render, shell
from webha.ground.conversions import to_tuple
from webha.ground.scripts import load_script
from webha.machine import apt
from webha.machine.operations import Commands, File, disable_package_service, read_package_state
from webha.run.fact_cache import operation
from webha.settings.schema import Settings

REPOSITORY_SLUG = "webha-php"
_PIN_PATH = f"/etc/apt/preferences.d/{REPOSITORY_SLUG}.pref"
REPOSITORY_FILES = (
    f"/etc/apt/sources.list.d/{REPOSITORY_SLUG}.sources",
    _PIN_PATH,
    f"/etc/apt/keyrings/{REPOSITORY_SLUG}.asc",
)
_NEEDED_EXTENSIONS = ("curl", "gd", "intl", "mbstring", "mysql", "xml", "zip")  # by Drupal, WordPress or their updates
# The extensions that have no package of their own name, by the suffix of the package that has them. Those of "common"
# are always installed, or are part of PHP itself.
_EXTENSIONS_BY_PACKAGE = {
    "common": "calendar core ctype date exif ffi fileinfo filter ftp gettext hash iconv json libxml opcache openssl "
    "pcntl pcre pdo phar posix random reflection session shmop sockets sodium spl standard sysvmsg sysvsem sysvshm "
    "tokenizer zlib",
    "interbase": "pdo_firebird",
    "mysql": "mysqli mysqlnd pdo_mysql",
    "odbc": "pdo_odbc",
    "pgsql": "pdo_pgsql",
    "sqlite3": "pdo_sqlite",
    "sybase": "pdo_dblib",
    "xml": "dom simplexml xmlreader xmlwriter xsl",
}


def list_extension_suffixes(extensions: Iterable[str]) -> list[str]:
    """Return what follows "php-" in the names of the packages that these extensions need."""
    suffix_by_name = {name: suffix for suffix, names in _EXTENSIONS_BY_PACKAGE.items() for name in names.split()}
    suffixes = (suffix_by_name.get(name, name.replace("_", "-")) for name in map(str.lower, extensions))
    return [suffix for suffix in dict.fromkeys(suffixes) if suffix != "common"]


def list_required_suffixes(data: Settings) -> list[str]:
    """Return the suffixes of the packages without which a site must not get another PHP version."""
    cache = ["redis"] * data.object_cache
    return list_extension_suffixes(["cli", "fpm", *_NEEDED_EXTENSIONS, *cache, *data.php_extensions])


def list_removable_packages(data: Settings) -> tuple[str, ...]:
    """Return the packages that a reset removes. The pattern, for dpkg-query, also covers versions no longer in use."""
    extensions = (name for settings in data.by_site.values() for name in settings.php_extensions)
    return *(f"php-{suffix}" for suffix in list_extension_suffixes(extensions)), "php[0-9].[0-9]*-*"


def find_package_list_warnings(data: Settings) -> Iterator[str]:
    """Yield a warning if the owner's apache_packages lacks packages that the default list has for a reason."""
    extensions = (*_NEEDED_EXTENSIONS, "cli")
    needed = ["apache2", "curl", "openssl", *(f"php-{name}" for name in extensions)]
    given = {*data.apache_packages, *(f"php-{suffix}" for suffix in list_extension_suffixes(data.php_extensions))}
    if missing := [name for name in needed if name not in given]:
        yield (
            f"apache_packages replaces the default list, and lacks {', '.join(missing)}, which a new node needs: "
            "add them, or remove apache_packages and name further extensions in php_extensions"
        )


def render_repository_pin(uri: str) -> File:
    return File(_PIN_PATH, render.render("apache/php-repository.pref.j2", origin=urlsplit(uri).hostname or ""))


@operation()
def php_packages(
    version: str, required: Iterable[str], optional: Iterable[str] = (), *, is_default: bool = False
) -> Commands:
    """Install a PHP version or its extensions. Refuses, before it installs anything, if apt lacks a required package.

    + version: the PHP version
    + required: the packages, by what follows the version in their names
    + optional: packages to install together with the required ones, if apt has them
    + is_default: true for Debian's version, whose packages without a version number follow an upgrade of Debian
    """
    prefix = "php" if is_default else f"php{version}"
    suffix_by_name = {f"php{version}-{suffix}": suffix for suffix in to_tuple(required)}
    state = read_package_state(tuple(suffix_by_name))
    if missing := [suffix for name, suffix in suffix_by_name.items() if name not in state.installed]:
        selection = load_script(
            "apache/select_php_packages",
            VERSION=version,
            PREFIX=prefix,
            REQUIRED=" ".join(missing),
            OPTIONAL=" ".join(to_tuple(optional)),
        )
        yield shell.build_script(f"{selection}\n{apt.INSTALL_SCRIPT}")
    else:
        host.noop("installed: " + " ".join(suffix_by_name))
    if not is_default:  # each site runs its own PHP-FPM
        yield from disable_package_service(f"{prefix}-fpm")
