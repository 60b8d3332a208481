#!/bin/sh
# Copy the repository $1 from the volume to the new folder $2 on this node's disk.
set -eu
trap 'rm -rf "$2.new"' EXIT
install -d -m 700 "${2%/*}"
cp -R "$1" "$2.new"
sync -f "$2.new"
mv "$2.new" "$2"
sync "${2%/*}"
