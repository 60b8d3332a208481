#!/bin/sh
# Suspend fencing, end the standby of this node ($1), change the Corosync key, and give this node quorum by itself.
# Fencing comes first: with quorum and fencing, Pacemaker would reboot the lost nodes, which switches them on.
# The caller defines the function disable_fencing, which waits until Pacemaker answers.
# $MAINTENANCE_ATTRIBUTE: the node attribute that marks planned maintenance
# $AUTHKEY_PATH: Corosync's key
# $RUNNING_KEY_DIGEST_PATH: the file that records which key Corosync has loaded
systemctl start corosync.service pacemaker.service
disable_fencing
for name in standby "$MAINTENANCE_ATTRIBUTE"; do
  crm_attribute --type nodes --node "$1" --name "$name" --delete
done
(
  umask 077
  corosync-keygen -k "$AUTHKEY_PATH.new" >/dev/null
)
chmod 400 "$AUTHKEY_PATH.new"
sync "$AUTHKEY_PATH.new"
mv "$AUTHKEY_PATH.new" "$AUTHKEY_PATH"
sync "${AUTHKEY_PATH%/*}"
corosync-cfgtool -R
sha256sum < "$AUTHKEY_PATH" > "$RUNNING_KEY_DIGEST_PATH"
corosync-quorumtool -e 1
