#!/bin/sh
# Stop glusterd, and give it the UUID and the peers of the machine that this one replaces.
# $1 is the UUID, $2 the pool's operating-version and $3 the brick directory. Each line of standard input holds a peer's
# UUID and name.
# $INFO_PATH: glusterd's file with its own UUID
# $PEERS_DIR: glusterd's directory with one file per peer
# $REPLACING_MARKER: the file that exists until this node's brick is marked for healing
#
# The peer files have glusterd's own format (glusterd-store.c, glusterd_store_peer_write); state 3 is "Peer in Cluster".
# glusterd learns the volumes from its peers when it connects. The brick directory must exist by then, or glusterd
# cannot resolve its path and fails to start again (glusterd-store.c, glusterd_store_retrieve_bricks). The marker is
# written first and the UUID last, so that an interrupted run is repeated.

systemctl stop glusterd.service
mkdir -p "${REPLACING_MARKER%/*}" "$3"
: > "$REPLACING_MARKER"
umask 077
mkdir -p "$PEERS_DIR"
rm -f "${PEERS_DIR:?}"/*
while read -r uuid name; do
  printf 'uuid=%s\nstate=3\nhostname1=%s\n' "$uuid" "$name" > "$PEERS_DIR/$uuid"
done
printf 'UUID=%s\noperating-version=%s\n' "$1" "$2" > "$INFO_PATH.new"
sync --file-system "$REPLACING_MARKER" "$3" "$INFO_PATH.new"
mv "$INFO_PATH.new" "$INFO_PATH"
sync "${INFO_PATH%/*}"
