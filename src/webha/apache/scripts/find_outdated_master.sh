#!/bin/sh
# Define find_due_action(), which prints what the PHP-FPM of the site $1 needs: "restart", "reload" or nothing.
# PHP-FPM rewrites its PID file on each reload. A reload cannot apply the file php-version, so that does not count.
# $CONFIG_DIR: the parent of the sites' configuration directories
# $UNIT_DIR: the directory of the units
# $UNIT: a site's unit, with NAME for its name
# $PID_FILE: a site's PID file, likewise
# $LOCAL_DIR: the first site's code, which a reset of one layer may have removed with its fence
find_due_action() {
  [ "$1" = main ] && code=$LOCAL_DIR || code=$LOCAL_DIR@$1
  service=${UNIT%%NAME*}$1${UNIT##*NAME} pid_path=${PID_FILE%%NAME*}$1${PID_FILE##*NAME}
  if [ ! -e "$UNIT_DIR/$service" ]; then
    return
  elif [ ! -e "$pid_path" ] || [ ! -L "/run/systemd/units/invocation:$service" ] ||
    [ ! -e "$UNIT_DIR/multi-user.target.wants/$service" ] || [ -n "$(find "$UNIT_DIR/$service" -newer "$pid_path")" ]; then
    echo restart
  elif [ "$(stat -c %a "$code" 2>/dev/null)" != 550 ] || [ -n "$(find "$CONFIG_DIR/$1" /etc/php/*/fpm/conf.d /etc/php/*/fpm/php.ini \
    /etc/php/*/mods-available ! -type d ! -name '*.json' ! -name php-version -newer "$pid_path" 2>/dev/null)" ]; then
    echo reload
  fi
}
