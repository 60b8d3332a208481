#!/bin/sh
# Run on a Debian 13 node. Build a signed apt repository in the directory $1 with Debian 12's PHP 8.2, which is a real
# second version that stays available. Print the fingerprint of the key, which is in $1/key.asc.
set -eu
apt-get -qy install --no-install-recommends apt-utils gpg gpg-agent >&2
rm -rf "$1"
mkdir -p "$1/pool" "$1/dists/trixie/main/binary-$(dpkg --print-architecture)"
work=$(mktemp -d)
mkdir -p "$work/lists/partial"
echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main' > "$work/sources.list"
run_apt() {
  apt-get -q -o "Dir::Etc::SourceList=$work/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$work/lists" \
    -o "Dir::Cache=$work" -o Dir::State::Status=/dev/null -o APT::Sandbox::User=root "$@" >&2
}
run_apt update
cd "$1/pool"
set -- libicu72 libzip4
for suffix in cli common curl fpm gd intl mbstring mysql opcache readline soap xml zip; do set -- "$@" "php8.2-$suffix"; done
run_apt download "$@"
# Debian 13's php-common breaks older versions. Repositories with several versions have their own, without that field.
(cd "$work" && apt-get -q download php-common >&2 && dpkg-deb -R php-common_*.deb common)
sed -i '/^Breaks:/d; /^Version:/s/$/+1/' "$work/common/DEBIAN/control"
dpkg-deb -b "$work/common" . >&2
cd ..
apt-ftparchive packages pool > "dists/trixie/main/binary-$(dpkg --print-architecture)/Packages"
export GNUPGHOME="$work"
gpg -q --batch --passphrase '' --quick-generate-key 'PHP for tests' ed25519 sign never
apt-ftparchive -o APT::FTPArchive::Release::Codename=trixie release dists/trixie > "$work/Release"
gpg -q --clearsign -o dists/trixie/InRelease "$work/Release"
gpg -q --armor --export > key.asc
gpg -q --with-colons --list-keys | sed -n 's/^fpr:*\([0-9A-F]*\):$/\1/p'
gpgconf --kill all
rm -rf "$work"
