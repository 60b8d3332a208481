#!/bin/sh
# List the site's upload directories that are neither on the volume nor on a network share, as KIND, SOURCE and PATH.
# $ROOT: the site's folder
# $UPLOADS: the applications' upload directories
# $SERVED: the served directory, to which Drupal's settings are relative
# $SETTINGS: Drupal's settings for upload directories
cd "$ROOT" || exit 1
report_if_local() {
  target=$(readlink -m -- "$3")
  case $target/ in "$ROOT"/*) return;; esac
  existing=$target
  while [ ! -e "$existing" ]; do existing=$(dirname -- "$existing"); done
  case $(findmnt -n -o FSTYPE -T "$existing" | tail -n 1) in
    nfs|nfs4|cifs|smb3|ceph|fuse.*|ocfs2|gfs2|lustre|glusterfs|9p|virtiofs) return;;
  esac
  # The site chooses these names, so they must not add fields or lines.
  printf '%s\0%s\0%s' "$1" "$2" "$target" | tr '\t\n\r\0' '???\t'
  echo
}
for folder in $UPLOADS sites/*/files sites/*/private sites/*/files/private; do
  [ ! -L "$folder" ] || report_if_local link "$folder" "$folder"
done
cd "$(readlink -m -- "$SERVED")" || exit 1
for file in "$ROOT"/sites/*/settings*.php; do
  for name in $SETTINGS; do
    path=$(sed -nE "s/^[[:space:]]*[$]settings\[.$name.\][[:space:]]*=[[:space:]]*.([A-Za-z0-9_.\/-]+).;.*/\1/p" \
      "$file" 2>/dev/null | tail -n 1)
    [ -z "$path" ] || report_if_local "$name" "$file" "$path"
  done
done
