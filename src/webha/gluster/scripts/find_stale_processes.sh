#!/bin/sh
# Print the Gluster processes ("glusterd", "brick", "client") that were started before the newest TLS file was written,
# with one second of tolerance. If the clock was set back, the times cannot be compared, so nothing is printed.
# $CERTIFICATE_PATH: the node's certificate
# $KEY_PATH: the node's key
# $CA_PATH: the trusted CAs
# $BRICK_PATTERN: the brick directory, as a Perl regular expression
# $MOUNT_PATTERN: the mount point, as a Perl regular expression

[ -e "$KEY_PATH" ] || exit 0
newest=$(stat -c %Y "$CERTIFICATE_PATH" "$KEY_PATH" "$CA_PATH") || exit 1
newest=$(printf '%s\n' "$newest" | sort -n | tail -n 1)
now=$(date +%s)
[ "$newest" -le "$now" ] || exit 0
processes=$(ps -ww -U 0 -o etimes=,args= --sort=-start_time | sed 's/^ *//')
print_if_older() {
  newest_process=$(printf '%s\n' "$processes" | grep -m 1 -P "^[0-9]+ +$2") || return 0
  [ $((now - ${newest_process%% *} + 1)) -ge "$newest" ] || echo "$1"
}
print_if_older glusterd '/usr/sbin/glusterd( |$)'
print_if_older brick "/usr/sbin/glusterfsd .*--brick-name $BRICK_PATTERN "
print_if_older client "/usr/sbin/glusterfs .* $MOUNT_PATTERN$"
print_if_older client '/usr/sbin/glusterfs .*glustershd'
