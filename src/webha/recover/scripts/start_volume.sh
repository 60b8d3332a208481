#!/bin/sh
# Restart all Gluster processes, turn the volume's quorum off, and mount it.
# $1 is the volume, $2 the mount unit and $3 the docroot. Without its peers, glusterd starts no brick by itself.
# The caller defines the functions change_gluster, wait_for_glusterd and wait_for_mount.
# $KEEPER_TIMER: the timer of the service that repairs the mount
# $KEEPER_SERVICE: that service
systemctl stop "$KEEPER_TIMER" "$KEEPER_SERVICE"
trap 'systemctl start "$KEEPER_TIMER"' EXIT
while findmnt -n --mountpoint "$3" >/dev/null; do
  umount -lc "$3"
done
systemctl stop "$2" glusterd.service
pkill -KILL --ns 1 --nslist pid -x 'glusterfsd?' || :
systemctl reset-failed "$2" glusterd.service || :
systemctl start glusterd.service
wait_for_glusterd "$1"
change_gluster volume set "$1" cluster.server-quorum-type none
change_gluster volume set "$1" cluster.quorum-type none
change_gluster volume start "$1" force
wait_for_mount "$2"
