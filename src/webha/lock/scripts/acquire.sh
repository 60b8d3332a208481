#!/bin/sh
# Write the lock that arrives on standard input as base64, if the node is free, or its lock is stale or has the
# digest $1. Print "taken", "no root", or the existing lock as base64.
# The lock file is world-readable, because a run may check it before it has root privileges. It contains no secret.
# The caller puts functions.sh in front, and defines the function is_stale.
[ "$(id -u)" = 0 ] || {
  echo no root
  exit
}
enter_mutex
mkdir -p "$LOCK_DIR"
if [ -e "$LOCK_FILE" ] || [ -L "$LOCK_FILE" ]; then
  has_digest "$1" || is_stale || {
    head -c "$MAX_LOCK_BYTES" "$LOCK_FILE" | base64 -w0
    exit
  }
fi
base64 -d > "$LOCK_DIR/.lock"
chmod 644 "$LOCK_DIR/.lock"
sync "$LOCK_DIR/.lock"
mv -fT "$LOCK_DIR/.lock" "$LOCK_FILE"
# Not every file system can sync a directory.
sync "$LOCK_DIR" || :
echo taken
