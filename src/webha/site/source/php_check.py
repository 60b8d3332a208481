"""Refuse a release whose code declares that it needs a newer PHP than the nodes have."""

from pathlib import Path

from webha.formats.errors import ReleaseError
from webha.formats.php_requirements import COMPOSER_CHECK
from webha.ground.php_versions import PHP_BY_DEBIAN, PHP_VERSIONS, parse_php_version
from webha.site.source.archive import find_application_root
from webha_node.site.apps import App, join_docroot_path


def require_compatible_php(archive: Path, app: App, debian: int, chosen: str | None = None) -> None:
    """Raise ReleaseError if the application or its Composer packages need a newer PHP than the site has.

    That is the ``chosen`` version, or else this Debian's.
    Only files that every page loads count: an extension may be inactive, and its vendor/ unused.
    """
    contents = find_application_root(archive, app)
    minimums = contents.found.minimum_php
    declared = {path: minimums[index] for index, path in enumerate(contents.paths) if index in minimums}
    available = chosen or PHP_VERSIONS[debian]
    # The application comes first, because no choice of packages lowers its own minimum.
    core_files = (join_docroot_path(docroot, app.sign) for docroot in app.docroots)
    core_file = next((path for path in core_files if path in contents.names), app.sign)
    remedies = {core_file: f"use a {app.title} release that runs on PHP {available}"}
    if "vendor" in app.beside:
        remedies[COMPOSER_CHECK] = (
            f"run `composer config platform.php {available}` and `composer update --no-dev` in the project"
        )
    for path, remedy in remedies.items():
        if (needed := declared.get(path, (0, 0))) > parse_php_version(available):
            newer = next((release for release, php in PHP_BY_DEBIAN.items() if php >= needed), None)
            source = "php_version is" if chosen else f"Debian {debian} has PHP"
            upgrade = f"move the nodes to Debian {newer}" if newer and not chosen else "set php_version (docs/php.md)"
            raise ReleaseError(
                f"the site's code needs PHP {needed[0]}.{needed[1]} or newer (see its {path}), but {source} "
                f"{available}: {remedy}, or {upgrade}"
            )
