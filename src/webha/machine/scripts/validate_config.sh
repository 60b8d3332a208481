#!/bin/sh
# Run a daemon's validator on a candidate configuration file, which arrives on standard input as base64.
# $1 is the daemon's name, $2 the file's name and $3 the validator's shell code. That code gets the candidate's path,
# followed by the remaining arguments.
daemon=$1 name=$2 validator=$3
shift 3
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
base64 -d > "$folder/$name"
if ! output=$(sh -euc "$validator" "$daemon" "$folder/$name" "$@" 2>&1 < /dev/null); then
  printf 'refused: %s refuses this configuration, nothing was changed:\n%s\n' "$daemon" "$output" >&2
  exit 1
fi
