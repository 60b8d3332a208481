#!/bin/sh
# Write the file $1 with the mode $2 and the owner $3. Its content arrives on standard input as base64.
# The file gets its final name only when it is on disk and has its final mode, so an interrupted run leaves the old
# file, and a secret is never readable by others.
directory=$(dirname "$1")
mkdir -p "$directory"
rm -f "$directory"/.webha.??????
umask 077
new=$(mktemp "$directory/.webha.XXXXXX")
trap 'rm -f "$new"' EXIT
base64 -d > "$new"
chown "$3" "$new"
chmod "$2" "$new"
sync "$new"
mv -f "$new" "$1" || {
  case $(lsattr -d "$1" 2>/dev/null | cut -d' ' -f1) in *i*)
    echo "refused: $1 is immutable: chattr -i $1, then run this again" >&2;;
  esac
  exit 1
}
trap - EXIT
# Not every file system can sync a directory.
sync "$directory" || :
