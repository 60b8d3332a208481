#!/bin/sh
# Write files that only root can read. Each line of standard input has a name, a space, and the content as base64.
# No file is replaced until all are complete, so that a full disk leaves the old ones.
# $FOLDER: the directory of the files
umask 077
cd "$FOLDER" || exit 1
trap 'rm -f .deployment*.new' EXIT
while read -r name content; do
  [ -n "$name" ] || continue
  printf %s "$content" | base64 -d > ".$name.new"
  sync ".$name.new"
  set -- "$@" "$name"
done
for name do
  mv -f ".$name.new" "$name"
done
# Not every file system can sync a directory.
sync . || :
