#!/bin/sh
# Set the arguments to the PHP packages to install, or refuse if apt lacks a required one.
# $VERSION: the PHP version
# $PREFIX: the preferred beginning of the packages' names, with or without that version
# $REQUIRED: the ends of their names
# $OPTIONAL: the same for packages that may be missing

# Only real extensions have a package with the version in its name. Libraries such as php-twig have none.
is_available() {
  apt-cache -o APT::Cmd::Pattern-Only=true policy "php$VERSION-$1" | grep -q 'Candidate: [^(]'
}
list_missing() {
  for suffix in $REQUIRED; do is_available "$suffix" || printf ' %s' "php$VERSION-$suffix"; done
}
[ -z "$(list_missing)" ] || timeout -k 10 300 apt-get -qq update >&2 || :
missing=$(list_missing)
case $missing in
  '') ;;
  *-cli*|*-fpm*)
    echo "refused: apt has no PHP $VERSION on this node: check php_version, and set php_repository to a" \
      "repository that has it for this Debian release (docs/php.md)" >&2
    exit 1;;
  *)
    echo "refused: apt has no$missing on this node: a name in php_extensions is wrong, or the repository lacks" \
      "that extension for PHP $VERSION (docs/php.md)" >&2
    exit 1;;
esac
# A name without a version brings the repository's default version, which may not be this one.
choose_name() {
  if apt-cache depends "$PREFIX-$1" 2> /dev/null | grep -qx "  Depends: php$VERSION-$1"; then
    echo "$PREFIX-$1"
  else
    echo "php$VERSION-$1"
  fi
}
set --
for suffix in $REQUIRED; do set -- "$@" "$(choose_name "$suffix")"; done
for suffix in $OPTIONAL; do
  if is_available "$suffix"; then set -- "$@" "$(choose_name "$suffix")"; fi
done
