#!/bin/sh
# Report which application's settings file exists and whether it is managed. A symlink, a directory or an unreadable
# file counts as foreign. If the volume does not respond, the state is unknown. The readiness check writes its file only
# while the release marker exists. Symlinks to the active release's code are followed.
# $ROOT: the site's folder
# $KNOWN: the applications' settings files, as APPLICATION:PATH
# $HEADER: the first comment of a managed settings file
# $INCLUDED: the name of the file that a foreign settings file should include
# $CLOSED: the statement that closes the site during its installation
# $MARKER: the name of the release marker
# $REPLACING: the marker of an unfinished restore or copy
# $OWN_USER: the site's user, if it has one of its own
timeout 10 ls "$ROOT/sites/default" >/dev/null 2>&1
[ $? != 124 ] || exit 1
app='' file=$ROOT/sites/default/settings.php
for entry in $KNOWN; do
  [ -e "$ROOT/${entry#*:}" ] || [ -L "$ROOT/${entry#*:}" ] || continue
  app=${entry%%:*} file=$ROOT/${entry#*:}
  break
done
if [ -z "$app" ]; then
  echo absent
elif [ -f "$file" ] && [ ! -L "$file" ] && head -n 3 "$file" | grep -qF "$HEADER"; then
  echo ours
else
  echo foreign
fi
! grep -qsE "^[^#*]*(include|require).*$INCLUDED" "$file" || echo included
! grep -qsF "$CLOSED" "$file" || echo closed
[ -z "$app" ] || echo "app $app"
[ -e "$ROOT/$MARKER" ] || ! ls "$ROOT"/.webha-ready.* >/dev/null 2>&1 || echo unmarked
[ ! -s "$ROOT/$REPLACING" ] || printf 'replacing %s\n' "$(head -n 1 "$ROOT/$REPLACING")"
cd "$ROOT" 2>/dev/null || exit 0
user=www-data
! getent passwd "$OWN_USER" >/dev/null || user=$OWN_USER
find -H index.php core wp wp-admin wp-includes "$file" -maxdepth 0 ! -type l \
  '(' -user "$user" -o -group "$user" -perm -g+w -o -perm -o+w ')' -printf 'writable %p\n' 2>/dev/null |
  sed "s,$ROOT/,," || :
