"""Build a release from the application's Debian package, on the node that unpacks it.

This needs no archive from the user and installs no package.
"""

from pyinfra.api.command import StringCommand

from webha.ground import shell
from webha.site.source.archive import Release

# apt downloads and verifies the package, which is then extracted rather than installed. Otherwise its dependencies,
# including Apache, would remain after a reset. A release must be self-contained, so symlinks into other packages
# (scripts, a parser) become files, and the package's files in /etc are left out. The theme is only a recommended
# package, but the site cannot render a page without one.
_PACK_SCRIPT = """
package=$1 version=$2 archive=$3
others=$(LC_ALL=C apt-cache depends "$package" | sed -nE "s/^ *[|]?(Depends|Recommends): \
(libjs-[a-z0-9.+-]+|php-getid3|ca-certificates|$package-theme-[a-z0-9-]+)$/\\2/p" | sort -u)
whole=$(mktemp -d -p /var/tmp webha-package.XXXXXX); trap 'rm -rf "$whole" "$archive.part"' EXIT
mkdir "$whole/deb" "$whole/root"; cd "$whole/deb"
apt-get -q -o Acquire::Retries=3 -o APT::Sandbox::User=root download "$package=$version" $others >&2
for one in *.deb; do dpkg-deb -x "$one" "$whole/root"; done
code=$whole/root/usr/share/$package
bundle=$code/wp-includes/certificates/ca-bundle.crt
if [ -L "$bundle" ]; then rm "$bundle"; cat "$whole"/root/usr/share/ca-certificates/mozilla/*.crt > "$bundle"; fi
rm -f "$code/.htaccess"
tar -c -h --hard-dereference -C "$whole/root/usr/share" -f "$archive.part" "$package"
mv "$archive.part" "$archive"
"""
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
    return shell.build_script(_PACK_SCRIPT, release.app.package, release.package_version or "", archive)
