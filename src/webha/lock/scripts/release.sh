#!/bin/sh
# Remove the lock if it has the digest $1, and print "given back". If $2 is "forget", remove the journal. Otherwise
# append the entry that arrives on standard input as base64, if there is one.
# The caller puts functions.sh in front.
# $JOURNAL_FILE: the journal
# $MAX_JOURNAL_LINES: how many entries the journal keeps
enter_mutex
line=$(base64 -d)
append_entry() {
  mkdir -p "$LOCK_DIR" && umask 027 && touch "$JOURNAL_FILE" || return
  # End the last line if an earlier write was interrupted.
  [ -z "$(tail -c 1 "$JOURNAL_FILE")" ] || echo >> "$JOURNAL_FILE"
  printf '%s\n' "$line" >> "$JOURNAL_FILE" || return
  [ "$(wc -l < "$JOURNAL_FILE")" -le "$MAX_JOURNAL_LINES" ] || sed -i 1d "$JOURNAL_FILE"
  sync "$JOURNAL_FILE"
}
# systemctl and a2enmod do not sync their links, which must be on disk before the run counts as finished.
[ -z "$line" ] || sync /etc/systemd/system /etc/systemd/system/*/ /etc/apache2/*-enabled 2>/dev/null || :
if [ "$2" = forget ]; then
  rm -f "$JOURNAL_FILE"
elif [ -n "$line" ]; then
  append_entry || : # A full disk must not prevent releasing the lock.
fi
if [ -f "$LOCK_FILE" ] && has_digest "$1"; then
  rm -f "$LOCK_FILE"
  sync "$LOCK_DIR" || :
fi
rmdir "$LOCK_DIR" 2>/dev/null || :
echo given back
