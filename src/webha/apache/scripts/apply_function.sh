#!/bin/sh
# Define apply(), which writes and enables Apache's sites and configuration files, and switches its modules.
# Its $1 is Apache's configuration directory, $2 the modules to enable and $3 the modules to disable.
# Each line of its standard input holds a kind ("site" or "conf"), its directory, a name and the base64-encoded content.

apply() {
  export APACHE_CONFDIR="$1"
  for other in $3; do
    ! [ -e "$1/mods-enabled/$other.load" ] || a2dismod -q -f "$other" >/dev/null
  done
  # shellcheck disable=SC2086  # one word per module
  a2enmod -q $2 >/dev/null </dev/null
  while read -r kind folder name content; do
    printf '%s' "$content" | base64 -d > "$1/$folder-available/.webha-new"
    sync "$1/$folder-available/.webha-new"
    mv "$1/$folder-available/.webha-new" "$1/$folder-available/$name.conf"
    "a2en$kind" -q "$name" >/dev/null
  done
  ! [ -e "$1/sites-enabled/000-default.conf" ] || a2dissite -q 000-default >/dev/null
}
