#!/bin/sh
# Start or reload the PHP-FPM of the sites in the arguments, and wait for it. Needs the function find_due_action.
# A reload with an invalid configuration would terminate the master.
# $CONFIG_DIR: the parent of the sites' configuration directories
# $UNIT: a site's unit, with NAME for its name
# $LAUNCHER: the script in a site's directory that runs its PHP-FPM
for name do
  service=${UNIT%%NAME*}$name${UNIT##*NAME} action=$(find_due_action "$name")
  output=$("$CONFIG_DIR/$name/$LAUNCHER" -t 2>&1) || { printf '%s\n' "$output" >&2; exit 1; }
  systemctl --no-reload -q enable "$service"
  [ -z "$action" ] || systemctl "$action" "$service" || { journalctl -q -n 15 --no-pager -o cat -u "$service" >&2; exit 1; }
done
systemctl daemon-reload
for name do
  tries=200
  until [ -z "$(find_due_action "$name")" ]; do
    tries=$((tries - 1))
    [ $tries -gt 0 ] || { echo "PHP-FPM of the site $name did not read its configuration within a minute" >&2; exit 1; }
    sleep 0.3
  done
done
