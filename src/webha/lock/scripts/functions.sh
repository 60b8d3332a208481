#!/bin/sh
# Variables and functions that precede acquire.sh and release.sh.
# $LOCK_DIR: the directory of the lock and the journal
# $LOCK_FILE: the lock
# $MUTEX_DIR: a directory that only root can open, on which a script holds a flock until it exits
# $MAX_LOCK_BYTES: how much of the lock is read
enter_mutex() {
  (umask 077; mkdir -p "$MUTEX_DIR")
  exec 9< "$MUTEX_DIR"
  flock -w 8 9 || {
    echo "another program has been changing the cluster's lock for 8 s: run this again" >&2
    exit 1
  }
}
has_digest() { [ "$(head -c "$MAX_LOCK_BYTES" "$LOCK_FILE" | sha256sum | cut -d ' ' -f 1)" = "$1" ]; }
