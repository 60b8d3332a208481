#!/bin/sh
# On the active node, print "SITE NODE REASON" for each node that gets no pages, after waiting for all to be ready.
# $SOCKET: HAProxy's admin socket
# $ADDRESS: the address that marks the active node
ip -o address | grep -qF " $ADDRESS/" || exit 0
for _ in $(seq 20); do
    # The columns are pxname, svname, status and last_chk.
    idle=$(echo "show stat" | socat -t 2 - "UNIX-CONNECT:$SOCKET" |
        awk -F, '$1 ~ /^shared:/ && $2 ~ /^node:/ && $18 !~ /^UP/ { print substr($1, 8), substr($2, 6), $57 }')
    [ -n "$idle" ] || exit 0
    sleep 1
done
printf '%s\n' "$idle"
