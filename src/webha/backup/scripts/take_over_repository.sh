#!/bin/sh
# Create the repository's folder $1. Fill it from the first further argument that the password on standard input opens,
# and print that argument.
set -eu
folder=$1; shift
RESTIC_PASSWORD=$(cat); export RESTIC_PASSWORD
install -d -m 700 "${folder%/*}" "$folder"
for kept in "$@"; do
    restic --no-cache --no-lock -r "$kept" cat config > /dev/null 2>&1 || continue
    rsync -r --exclude /config "$kept/" "$folder/"
    rsync "$kept/config" "$folder/"
    echo "$kept"
    break
done
