#!/bin/sh
# Succeed if no brick has pending heals. Counting a long backlog slows the heal down and holds glusterd's lock, so this
# pauses for a second for every 500 files, up to a minute.
# $VOLUME: the volume's name
counts=$(timeout 60 gluster --mode=script volume heal "$VOLUME" statistics heal-count 2>/dev/null) || exit 1
bricks=$(printf '%s\n' "$counts" | grep -c '^Brick ') || exit 1
[ "$(printf '%s\n' "$counts" | grep -c '^Number of entries: 0$')" != "$bricks" ] || exit 0
backlog=$(printf '%s\n' "$counts" | sed -n 's/^Number of entries: \([0-9]*\)$/\1/p' | sort -n | tail -n 1)
pause=$((${backlog:-0} / 500))
sleep $((pause < 60 ? pause : 60))
exit 1
