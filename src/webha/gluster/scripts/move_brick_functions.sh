#!/bin/sh
# Define is_moved() and move(), which take a lost node's brick out of the volume.
# Their $1 is the volume, $2 the lost brick, and $3 the new brick or the remaining replica count.
# $GLUSTER_CLI: the command for queries, with its timeout
#
# move() prints "committed" if it succeeds. Gluster commits on this node first and never rolls back, and only the new
# node marks its brick as needing a full heal (glusterd-mgmt.c, glusterd_mgmt_v3_commit). A brick can therefore be in
# the volume although the command failed.

is_moved() {
  info=$($GLUSTER_CLI volume info "$1") &&
    ! printf '%s\n' "$info" | sed -n 's/^Brick[0-9]*: //p' | grep -qxF -- "$2"
}
# shellcheck disable=SC2015  # a failed echo may count as a failure, too
move() {
  case $3 in
    *:*) timeout 120 gluster --mode=script volume replace-brick "$1" "$2" "$3" commit force;;
    *) timeout 120 gluster --mode=script volume remove-brick "$1" replica "$3" "$2" force;;
  esac && echo committed || { sleep 2; false; }
}
