#!/bin/sh
# Erase MariaDB's data if $1 is "all", or only Galera's state files if it is "state".
#
# If MariaDB stays installed, removing Galera's state files turns it into a standalone server instead of a member of a
# cluster that no longer exists. The marker for a purged MariaDB is removed with the data: it must not be there when the
# administrator later installs MariaDB for another purpose.
# $DATADIR: the data directory
# $PURGED_MARKER: that marker
if [ "$1" = all ]; then
  cd "$DATADIR" || exit
  find . -mindepth 1 -maxdepth 1 ! -name lost+found -exec rm -rf --one-file-system {} +
  cd /
  mountpoint -q "$DATADIR" || [ -L "$DATADIR" ] || rmdir "$DATADIR"
  # Remove what the package leaves behind.
  rm -f /etc/mysql/debian.cnf
  rmdir /etc/mysql 2>/dev/null || :
elif [ "$1" = state ]; then
  rm -f "$DATADIR/grastate.dat" "$DATADIR/gvwstate.dat" "$DATADIR/galera.cache"
fi
rm -f "$PURGED_MARKER"
rmdir "$(dirname "$PURGED_MARKER")" 2>/dev/null || :
