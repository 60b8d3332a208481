#!/bin/sh
# Give the first site's files on the volume to the user and group $1, and then close its folders to other sites.
# $ROOT: the volume's mount point
# $FOLDERS: the folders to close
# $MODE: their mode
user=$1
hand_over() {
  # A file that the site deletes meanwhile is no error.
  errors=$({ chown -RP --from=www-data "$user:$user" "$1"; chown -RP --from=:www-data ":$user" "$1"; } 2>&1 |
    grep -v -e 'No such file or directory' -e 'Stale file handle') || :
  [ -z "$errors" ] || { printf '%s\n' "$errors" | head -n 3 >&2; exit 1; }
}
# The state comes first, because PHP refuses a session that belongs to another user.
for path in "$ROOT/.webha-state" "$ROOT/.webha-site" "$ROOT"/*; do
  [ ! -e "$path" ] || [ -L "$path" ] || hand_over "$path"
done
for folder in $FOLDERS; do
  [ ! -d "$folder" ] || { chown "www-data:$user" "$folder"; chmod "00$MODE" "$folder"; }
done
