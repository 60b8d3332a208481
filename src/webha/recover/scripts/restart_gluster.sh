#!/bin/sh
# Unmount the volume, and restart all of Gluster's processes. Apache answers 503 while the volume is not mounted.
# $ROOT: the volume's mount point
systemctl stop webha-docroot.service glusterd.service
while findmnt -n --mountpoint "$ROOT" >/dev/null; do umount -l "$ROOT"; done
pattern='^/usr/sbin/glusterfsd? '
for _ in 1 2 3 4 5; do pkill --ns 1 --nslist pid -f "$pattern" || break; sleep 0.5; done
pkill -KILL --ns 1 --nslist pid -f "$pattern" || :
systemctl start glusterd.service
