#!/bin/sh
# Print a daemon's digest, or nothing if it cannot be computed. Computing it imports the daemon's program, so the result
# is kept for as long as the files that it depends on have the same content.
# $COMMAND: the command that computes the digest
# $INPUTS: the files that it depends on
# $CACHE: the file that keeps the result
identify_inputs() { sh -c "cat $INPUTS" 2>&1 | sha256sum | cut -c 1-64; }
key=$(identify_inputs)
if [ -e "$CACHE" ] && read -r cached_key digest < "$CACHE" && [ "$cached_key" = "$key" ]; then
  echo "$digest"
elif digest=$(sh -c "$COMMAND" 2>/dev/null); then
  echo "$digest"
  [ "$(identify_inputs)" != "$key" ] || { echo "$key $digest" > "$CACHE"; } 2>/dev/null || :
fi
