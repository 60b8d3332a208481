#!/bin/sh
# Move the virtual IP away from this node, and mount the volume again.
# $1 is the mount unit, $2 the mount point and $3 the virtual IP.
# $NODE_ARCHIVE: the archive with the nodes' programs
# $STATUS_COMMAND: the command that shows the status
# The caller defines drain_vip() and release_vip(), which run those programs.

is_serving() { ip -4 -o address show | grep -qF " $3/" && timeout 5 stat -t "$2" >/dev/null 2>&1; }
# A request that is running when the address moves never gets its answer.
if is_serving "$@"; then drain_vip >/dev/null 2>&1 || :; fi
[ ! -e "$NODE_ARCHIVE" ] || release_vip || :
if is_serving "$@"; then
  echo "the virtual IP does not leave this node (maintenance mode, or no other one is ready)," \
    "so the volume cannot be remounted here: check the other nodes with $STATUS_COMMAND" >&2
  exit 1
fi
while findmnt -n --mountpoint "$2" >/dev/null; do
  umount -l "$2" || break
done
systemctl reset-failed "$1" 2>/dev/null || :
systemctl start "$1"
timeout 20 stat -t "$2" >/dev/null
