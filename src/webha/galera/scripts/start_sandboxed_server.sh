#!/bin/sh
# Run a mariadbd that shuts down as soon as it has started. validate_config.sh runs this in a sandbox, with sh -eu.
# $1 is the sandbox's directory. The other arguments are the node's addresses, with their prefix lengths.
#
# Override any custom options that would write, listen or call out elsewhere, and keep the redo log and the first
# tablespace small. --skip-grant-tables lets the server start in an empty directory. If the kernel does not overcommit
# memory, the running database's memory counts too, so the configured buffer pool size is not tested.
folder=$1
shift
[ "$(readlink /proc/self/ns/net)" != "$(readlink /proc/1/ns/net)" ] || {
  echo '[ERROR] systemd gave it no network of its own'
  exit 1
}
ip link set lo up
for address do
  ip address add "$address" dev lo || :
done
pool=
[ "$(cat /proc/sys/vm/overcommit_memory)" != 2 ] || pool=--innodb-buffer-pool-size=32M
# shellcheck disable=SC2164  # runs with sh -e
cd "$folder/data"
exec setpriv --reuid mysql --regid mysql --init-groups mariadbd --datadir="$folder/data" --tmpdir="$folder/data" \
  --socket="$folder/data/socket" --pid-file="$folder/data/pid" --skip-log-error --skip-log-bin --skip-slave-start \
  --skip-grant-tables --innodb-data-home-dir= --innodb-data-file-path=ibdata1:12M:autoextend \
  --innodb-log-group-home-dir=. --innodb-undo-directory=. --aria-log-dir-path=. --innodb-log-file-size=8M \
  --wsrep-notify-cmd= --wsrep-new-cluster --init-file="$folder/end" $pool
