#!/bin/sh
# For each argument, print "absent" or three lines: the mode and owner, the checksum, and "ours", "blank" or "other".
# Each program starts only once, because a deploy checks hundreds of files.
# $HEADER: the text that a managed file has in its first five lines
nl='
'
kinds=
for path do
  shift
  if [ -f "$path" ]; then set -- "$@" "$path"; kinds="$kinds file"
  elif [ -e "$path" ]; then echo "$path is not a file"; exit 1
  else kinds="$kinds absent"
  fi
done
if [ $# -gt 0 ]; then
  modes=$(stat -L -c "%a %U:%G" -- "$@") || exit 1
  sums=$(sha256sum -- "$@") || exit 1
  headers=$(grep -m1 -HnoaF -- "$HEADER" "$@")
fi
for kind in $kinds; do
  if [ "$kind" = absent ]; then echo absent; continue; fi
  sum=${sums%% *}
  printf '%s\n' "${modes%%"$nl"*}" "${sum#[!0-9a-f]}  -"
  case $nl$headers in
    *"$nl$1":[1-5]:*) echo ours;;
    *) if LC_ALL=C grep -qaP '[^\x00]' -- "$1" || [ $? != 1 ]; then echo other; else echo blank; fi;;
  esac
  modes=${modes#*"$nl"} sums=${sums#*"$nl"}
  shift
done
