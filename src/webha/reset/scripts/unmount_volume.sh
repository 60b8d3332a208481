#!/bin/sh
# Remove the managed mount unit $1, unmount the source $3 from $2, and stop Gluster's processes.
# $HEADER: the header of a managed file
# $DROP_IN: the path of the unit's managed drop-in
unit=$1 root=$2 source=$3
if grep -qs "^# $HEADER" "/etc/systemd/system/$unit"; then
  systemctl -q disable --now "$unit" || :
  rm -f "/etc/systemd/system/$unit" "$DROP_IN"
  systemctl daemon-reload
  rmdir "/etc/systemd/system/$unit.d" 2>/dev/null || :
fi
while [ "$(findmnt -n -o SOURCE --mountpoint "$root" | tail -n 1)" = "$source" ]; do umount -l "$root"; done
# Brick and self-heal processes outlive glusterd (KillMode=process), but systemd still tracks them in its unit.
systemctl kill --kill-whom=all -s KILL glusterd.service 2>/dev/null || :
systemctl stop glusterd.service 2>/dev/null || :
if [ -d "$root" ] && ! mountpoint -q "$root"; then
  case $(lsattr -d "$root" 2>/dev/null) in *i*" $root") chattr -i "$root"; rmdir "$root";; esac
fi
