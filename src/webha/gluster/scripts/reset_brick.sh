#!/bin/sh
# Reset this node's empty brick, so that the other bricks heal it.
# $1 is the volume, $2 this node's name and $3 the brick directory.
# $MOUNT_TIMER: the timer of the service that restores mounts and bricks
# $MOUNT_SERVICE: that service
# The caller defines change_gluster(), record_joined_brick(), and retry_reset_brick(), which repeats reset_brick().
#
# Before reset-brick starts this brick, it records on the other bricks that this one needs a full heal
# (glusterd-replace-brick.c). Without that record, clients would trust an empty brick. The service is stopped, because
# it would start the brick too early. A commit that fails has already given the directory the volume's id, so glusterd
# may start the brick, and each attempt must stop it first. A disk's lost+found has no gfid and would keep the top
# directory from ever being healed (afr-self-heal-entry.c, afr_selfheal_recreate_entry), so it is removed. e2fsck
# recreates it when needed.

if systemctl is-active -q "$MOUNT_TIMER"; then
  systemctl stop "$MOUNT_TIMER" "$MOUNT_SERVICE"
  trap 'systemctl start "$MOUNT_TIMER"' EXIT
fi
[ ! -d "$3/lost+found" ] || rmdir "$3/lost+found"
# The healed files inherit the attribute. The status reports a file system that lacks it.
chattr +S "$3/." 2>/dev/null || :
reset_brick() {
  change_gluster volume reset-brick "$1" "$2:$3" start &&
    timeout 120 gluster --mode=script volume reset-brick "$1" "$2:$3" "$2:$3" commit force >&2
}
retry_reset_brick "$@"
record_joined_brick
# Start healing now instead of at the next scan of the self-heal daemon (cluster.heal-timeout).
change_gluster volume heal "$1" || :
