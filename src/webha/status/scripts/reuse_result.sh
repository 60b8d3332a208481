#!/bin/sh
# Print the age in seconds and the output of a slow check. It runs only if its stored output is old, or if a command
# has changed the cluster since.
# $CHECK: the check's script
# $FILE: the file that stores its output
# $JOURNAL: the journal of the runs that changed something
# $MAX_AGE: the seconds for which the output is reused
if [ -e "$FILE" ] && [ -z "$(find "$JOURNAL" -newer "$FILE" 2>/dev/null)" ]; then
  age=$(($(date +%s) - $(stat -c %Y "$FILE")))
  if [ "$age" -ge 0 ] && [ "$age" -lt "$MAX_AGE" ]; then
    echo "@age $age"
    exec cat "$FILE"
  fi
fi
output=$(sh -c "$CHECK" 2>&1) || exit
printf '@age 0\n%s\n' "$output"
umask 077
# The parent directory is not created, because others must be able to read it.
mkdir "${FILE%/*}" 2>/dev/null
{ printf '%s\n' "$output" > "$FILE.$$" && mv "$FILE.$$" "$FILE"; } 2>/dev/null || rm -f "$FILE.$$"
