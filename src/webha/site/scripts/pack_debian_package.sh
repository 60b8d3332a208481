#!/bin/sh
# Write the code of the Debian package $1, version $2, to the tar archive $3. $4 is a language, or empty.
#
# apt downloads and verifies the package, which is then extracted rather than installed. Otherwise its dependencies,
# including Apache, would remain after a reset. A release must be self-contained, so symlinks into other packages
# (scripts, a parser) become files, and the package's files in /etc are left out. The theme is only a recommended
# package, but the site cannot render a page without one.
package=$1 version=$2 archive=$3 language=$4
bundled="libjs-[a-z0-9.+-]+|php-getid3|ca-certificates|$package-theme-[a-z0-9-]+"
others=$(LC_ALL=C apt-cache depends "$package" | sed -nE "s/^ *[|]?(Depends|Recommends): ($bundled)$/\2/p" | sort -u)
work=$(mktemp -d -p /var/tmp webha-package.XXXXXX)
trap 'rm -rf "$work" "$archive.part"' EXIT
mkdir "$work/deb" "$work/root"
cd "$work/deb" || exit
# shellcheck disable=SC2086  # one package per word
apt-get -q -o Acquire::Retries=3 -o APT::Sandbox::User=root download "$package=$version" $others >&2
for file in *.deb; do dpkg-deb -x "$file" "$work/root"; done
code=$work/root/usr/share/$package
bundle=$code/wp-includes/certificates/ca-bundle.crt
if [ -L "$bundle" ]; then
  rm "$bundle"
  cat "$work"/root/usr/share/ca-certificates/mozilla/*.crt > "$bundle"
fi
rm -f "$code/.htaccess"
if [ -n "$language" ] && [ "$language" != en_US ]; then
  apt-get -q -o Acquire::Retries=3 -o APT::Sandbox::User=root download "$package-l10n=$version" >&2
  dpkg-deb --fsys-tarfile "$package"-l10n_*.deb | tar -x -C "$work/root" --wildcards "*[/-]$language.mo" || {
    echo "Debian has no translation $language: set site_language to a code such as es_ES, or remove it and" \
      "add the language later (docs/plugins.md)" >&2
    exit 1
  }
fi
tar -c -h --hard-dereference -C "$work/root/usr/share" -f "$archive.part" "$package"
sync "$archive.part"
mv "$archive.part" "$archive"
