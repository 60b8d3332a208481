#!/bin/sh
# Restart Corosync and Pacemaker, so that SBD starts or stops with them.
# $1 is "yes" if SBD is to run afterwards.
# If SBD cannot start, Corosync cannot either. The node then rejoins without SBD, while fencing is still suspended.

[ "$1" = yes ] || systemctl -q disable sbd.service
systemctl stop pacemaker.service corosync.service
systemctl start corosync.service pacemaker.service && exit 0
systemctl -q disable sbd.service
systemctl start corosync.service pacemaker.service
echo "SBD does not start, so fencing stays suspended: journalctl -u sbd" >&2
exit 1
