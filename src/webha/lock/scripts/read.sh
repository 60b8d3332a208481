#!/bin/sh
# Print the lock as base64. Another run can take or release the lock at any moment, so the file is opened only once.
# $LOCK_DIR: the directory of the lock
# $LOCK_FILE: the lock
# $MAX_LOCK_BYTES: how much of the lock is read
# $NO_LOCK: the exit status if the node is free, or if a node program died with the lock and so lost its flock
print_lock() {
  lock=$(head -c "$MAX_LOCK_BYTES" | base64 -w0)
  if echo "$lock" | base64 -d | grep -q '"flock": true' && flock -n -s 0; then
    exit "$NO_LOCK"
  fi
  printf %s "$lock"
  exit 0
}
for _ in 1 2 3; do
  if [ -f "$LOCK_FILE" ]; then
    # Only root can open a node program's lock, which may be stale. A run that is not root yet leaves it to acquire.sh.
    [ -r "$LOCK_FILE" ] || [ "$(stat -c %a "$LOCK_FILE" 2>/dev/null)" != 600 ] || exit "$NO_LOCK"
    print_lock 2>/dev/null < "$LOCK_FILE"
  elif [ ! -e "$LOCK_FILE" ] && [ ! -L "$LOCK_FILE" ] && { [ -x "$LOCK_DIR" ] || [ ! -e "$LOCK_DIR" ]; }; then
    exit "$NO_LOCK"
  fi
done
exit 1
