#!/bin/sh
# Refuse if a directory has too little free space.
# $1 names what needs the space. It is followed by pairs of a directory and the KiB needed there.
purpose=$1
shift
while [ $# -gt 0 ]; do
  free=$(df -Pk "$1" | awk 'NR == 2 { print $4 }')
  if [ "$free" -lt "$2" ]; then
    echo "refused: $1 has $((free / 1024)) MB free, $purpose needs $(($2 / 1024)) MB there: free some" >&2
    exit 1
  fi
  shift 2
done
