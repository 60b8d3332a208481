#!/bin/sh
# Print a line for each of the arguments that is a file: its path, a space, and its content as base64.
for path do
  [ -f "$path" ] || continue
  printf '%s ' "$path"
  base64 -w0 "$path" || exit 1
  echo
done
