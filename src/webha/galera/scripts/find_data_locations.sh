#!/bin/sh
# List the directories outside the standard one in which mariadbd keeps data, and other MariaDB instances. Each line
# starts with its kind: data, other, option or instance.
#
# A running server's working directory is its data directory, whatever its option files say by now. (Until the unit is
# active, its main process may be the shell of ExecStart=, which runs in /.) For the next start, use mariadbd's own
# reading of its option files, or grep them as a fallback, plus the options in its unit. The directories of InnoDB, Aria
# and the binary log are listed too, because a state transfer also empties them.
# $DATADIR: the standard data directory
standard=$(readlink -m "$DATADIR")
report() {
  while read -r path; do
    case $path in /*)
      path=$(readlink -m "$path")
      [ "$path" = "$standard" ] || echo "$1 $path";;
    esac
  done
}
! systemctl is-active -q mariadb.service ||
  readlink "/proc/$(systemctl show -p MainPID --value mariadb.service)/cwd" | report data
if options=$(timeout 5 mariadbd --verbose --help 2>/dev/null); then
  value() { printf '%s\n' "$options" | sed -n "s/^$1  *//p"; }
else
  value() {
    grep -rhsiE "^[[:space:]]*(loose[-_])?${1}[[:space:]]*=" /etc/my.cnf /etc/mysql |
      sed 's/^[^=]*=[[:space:]]*//; s/[[:space:]]*$//; s/"//g'
  }
fi
value datadir | report data
for name in innodb[-_]data[-_]home[-_]dir innodb[-_]log[-_]group[-_]home[-_]dir innodb[-_]undo[-_]directory \
  aria[-_]log[-_]dir[-_]path; do
  value "$name" | report other
done
value 'log[-_]bin' | sed -n 's#/[^/]*$##p' | report other
systemctl show -p ExecStart -p Environment mariadb.service |
  grep -oE -e '--(datadir|defaults-file|defaults-extra-file)=[^ ;]+' | sed 's/^/option /'
systemctl list-units --all --plain --no-legend 'mariadb@*' 'mysql@*' | sed 's/ .*//; s/^/instance /'
:
