"""Build a release from the application's Debian package, on the node that unpacks it.

This needs no archive from the user and installs no package.
"""

from pyinfra.api.command import StringCommand

from webha.ground import shell
from webha.ground.scripts import load_script
from webha.site.source.archive import Release

MAX_PACKAGE_RELEASE_BYTES = 150 << 20  # upper bound for a release built from a package


def build_package_metadata(release: Release) -> dict[str, str | None]:
    """Return the metadata that the release marker records for a release built from a package."""
    return {
        "archive": release.archive,
        "checksum": release.archive,
        "version": release.package_version,
        "app": release.app.name,
    }


def build_pack_command(release: Release, archive: str) -> StringCommand:
    """Return the command that downloads the release's package version and archives it on the node."""
    return shell.build_script(
        load_script("site/pack_debian_package"),
        release.app.package,
        release.package_version or "",
        archive,
        release.language,
    )
