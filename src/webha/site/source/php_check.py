"""Refuse a release whose code declares that it needs a newer PHP than the nodes have."""

from pathlib import Path

from webha.formats.errors import ReleaseError
from webha.formats.php_requirements import COMPOSER_CHECK
from webha.ground.php_versions import PHP_BY_DEBIAN, PHP_VERSIONS
from webha.site.source.archive import find_application_root
from webha_node.site.apps import App, join_docroot_path


def require_compatible_php(archive: Path, app: App, debian: int) -> None:
    """Raise ReleaseError if the application or its Composer packages need a newer PHP than this Debian has.

    Only files that every page loads count: an extension may be inactive, and its vendor/ unused.
    """
    contents = find_application_root(archive, app)
    declared = {
        path: contents.minimum_php[index] for index, path in enumerate(contents.paths) if index in contents.minimum_php
    }
    available = PHP_VERSIONS[debian]
    # The application comes first, because no choice of packages lowers its own minimum.
    core_files = (join_docroot_path(docroot, app.sign) for docroot in app.docroots)
    core_file = next((path for path in core_files if path in contents.names), app.sign)
    remedies = {core_file: f"use a {app.title} release that runs on PHP {available}"}
    if "vendor" in app.beside:
        remedies[COMPOSER_CHECK] = (
            f"run `composer config platform.php {available}` and `composer update --no-dev` in the project"
        )
    for path, remedy in remedies.items():
        if (needed := declared.get(path, (0, 0))) > PHP_BY_DEBIAN[debian]:
            newer = next((release for release, php in PHP_BY_DEBIAN.items() if php >= needed), None)
            raise ReleaseError(
                f"the site's code needs PHP {needed[0]}.{needed[1]} or newer (see its {path}), but Debian {debian} has "
                f"PHP {available}: {remedy}" + (f", or move the nodes to Debian {newer}" if newer else "")
            )
